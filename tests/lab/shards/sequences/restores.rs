//! Restores of a cluster that has abandoned timelines or logical subscribers.
