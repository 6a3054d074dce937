//! Drills that fail or are interrupted, and the outages that they report.
