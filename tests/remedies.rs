//! Every printed remedy can be pasted.
