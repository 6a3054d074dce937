//! Node roles, networks, storage, host replacement and reboots. Debian 13.

#[test]
fn dedicated_hosts() {
    crate::topology::dedicated();
}

#[test]
fn move_proxies() {
    crate::topology::move_proxies();
}

#[test]
fn storage() {
    crate::topology::storage::run();
}

#[test]
fn ipv6() {
    crate::topology::ipv6::run();
}

#[test]
fn two_subnets() {
    crate::topology::two_subnets();
}

#[test]
fn witness() {
    crate::topology::witness();
}

#[test]
fn replace_host() {
    crate::topology::replace_host();
}

#[test]
fn reboot() {
    crate::topology::reboot::killed_and_resumed();
}

#[test]
fn reboot_with_updates() {
    crate::topology::reboot::with_updates();
}
