//! Manual failovers in a cluster whose nodes are on different timelines.
