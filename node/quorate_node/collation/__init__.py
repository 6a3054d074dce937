"""The objects that depend on collations, and the rebuild of their indexes."""
