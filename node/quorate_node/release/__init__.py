"""The steps of a change of the operating system."""
