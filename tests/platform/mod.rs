//! The scripts and data that are specific to an operating system.

mod apt_scripts;
mod rhel8;
mod selinux;
