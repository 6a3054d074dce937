//! Installations that fail or work offline, `destroy`, the self-test, and the lab itself. Bare Debian 13 hosts.

#[test]
fn self_test() {
    crate::self_test::whole_command();
}

#[test]
fn self_test_on_hosts_in_use() {
    crate::install::the_self_test_refuses_hosts_in_use();
}

#[test]
fn destroy() {
    crate::destroy::a_cluster_is_gone_and_comes_again();
}

#[test]
fn refused_installations() {
    crate::faults::bare_hosts_are_left_as_they_were();
}

#[test]
fn invalid_archives() {
    crate::faults::what_is_wrong_with_archives_and_programs_activates_nothing();
}

#[test]
fn failed_build() {
    crate::faults::a_failed_build_and_refused_files_activate_nothing();
}

#[test]
fn killed_build() {
    crate::faults::a_build_continues_when_quorate_is_killed();
}

#[test]
fn bundle() {
    crate::bundle::debian_is_installed_with_everything_cut_off();
}

#[test]
fn distribution_packages() {
    crate::variants::packages();
}

#[test]
fn twelve_hosts() {
    crate::topology::lab_hosts();
}

#[test]
fn two_labs() {
    crate::smoke::two_labs_live_side_by_side_survive_reboots_and_leave_nothing();
}
