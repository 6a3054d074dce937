# Packages the files that scripts/dist.sh has staged. That script defines staged, package_version and glibc.

# The rpm of RHEL 8 must be able to read the package, whatever the defaults of this machine are.
%global _rpmformat 4
%global _binary_payload w6.xzdio
%global _binary_filedigest_algorithm 8
# The programs may be for another architecture, and must be identical in all three package formats.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# The same input gives the same package.
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: quorate
Version: %{package_version}
Release: 1
Summary: Install and operate a highly available PostgreSQL cluster
License: MIT AND Apache-2.0 AND BSD-3-Clause AND ISC AND CDLA-Permissive-2.0 AND Unicode-3.0
# packaging/check-glibc.sh has verified that the programs need no other library.
AutoReqProv: no
Requires: glibc >= %{glibc}
Requires: openssh-clients
Requires: ca-certificates

%description
quorate sets up etcd, Patroni, PostgreSQL, HAProxy and keepalived over SSH
from one inventory file, and verifies the cluster. Install this package on the
control machine. The database hosts do not need it.

%install
mkdir -p "%{buildroot}"
cp -a "%{staged}" "%{buildroot}/usr"
cd "%{buildroot}/usr/share"
mkdir -p licenses/quorate
cp -a doc/quorate/LICENSE doc/quorate/THIRD-PARTY-LICENSES licenses/quorate/

%files
%defattr(-,root,root,-)
/usr/bin/quorate
/usr/bin/quorate-lab
/usr/share/quorate
# The package also owns these directories, because the shells may not be installed.
/usr/share/bash-completion
/usr/share/fish
/usr/share/zsh
%doc /usr/share/man/man1/*
%doc /usr/share/doc/quorate
%license /usr/share/licenses/quorate
