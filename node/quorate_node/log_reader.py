"""A part of `logs.py`."""
