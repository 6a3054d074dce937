//! quorate's own packages, and upgrades from the previous release.

#[test]
fn deb() {
    crate::dist::deb();
}

#[test]
fn rpm() {
    crate::dist::rpm();
}

#[test]
fn cargo_install() {
    crate::dist::cargo_install();
}

#[test]
fn cluster_of_the_previous_release() {
    crate::change::previous::gets_the_new_defaults();
}

#[test]
fn backups_of_the_previous_release() {
    crate::change::previous_backups::run();
}

#[test]
fn update_under_a_writer() {
    crate::change::previous::updates_without_an_interruption();
}

#[test]
fn update_to_patroni_5_and_back() {
    crate::change::previous::updates_to_patroni_5_and_back();
}

#[test]
fn update_for_admitted_clients() {
    crate::change::previous::updates_without_rejecting_admitted_clients();
}

#[test]
fn update_of_a_pooled_cluster() {
    crate::change::previous::updates_a_pooled_cluster();
}

#[test]
fn update_of_a_cluster_with_unfinished_jobs() {
    crate::change::previous::updates_a_cluster_with_unfinished_jobs();
}

#[test]
fn update_of_a_cluster_without_tls() {
    crate::change::previous::updates_a_cluster_without_tls();
}

#[test]
fn unfinished_restore_of_the_previous_release() {
    crate::change::previous_workflows::restore();
}

#[test]
fn unfinished_reboot_of_the_previous_release() {
    crate::change::previous_workflows::reboot();
}
