"""The node program: all of quorate's Python on a host. `main` lists its subcommands."""
