//! Whether an ordinary client can log in and commit.
