"""The program that quorate runs on each host, as root, for the duration of one command. `serve` is its entry point."""
