"""A part of `runtime.py`."""
