//! The state of the daemons that was set by hand.
