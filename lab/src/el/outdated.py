"""Stand-ins for the system packages of a host that is not up to date, and for their current releases.

The libraries on a host are always Debian's. The outdated packages reproduce two failures of the real ones: an sshd that was built against
OpenSSL 3.0 exits when it finds a later OpenSSL, and Python cannot import pyexpat with an outdated expat."""

import os
import shutil

from postgresql import put
from rpms import Package

# The minor release of EL 9 that the outdated packages belong to.
MINOR = "9.2"
# Only the current openssl-libs provides this.
NEW_SYMBOLS = "libcrypto.so.3(OPENSSL_3.4.0)(64bit)"
OPENSSL = ("openssl-libs", "openssl", "openssl-devel")
OPENSSH = ("openssh", "openssh-server", "openssh-clients")

OLD_OPENSSL = "/usr/lib64/libcrypto.so.3.0.7"
REAL_SSHD = "/usr/libexec/openssh/sshd.debian"
# The listening sshd executes /usr/sbin/sshd for each connection, so a failure here rejects new logins and leaves open ones alone.
OLD_SSHD = f"""\
#!/bin/bash
[ -e {OLD_OPENSSL} ] || {{ echo 'OpenSSL version mismatch. Built against 30000070, you have 30500010' >&2; exit 255; }}
exec -a /usr/sbin/sshd {REAL_SSHD} "$@"
"""
RESTART_SSHD = '[ "$1" -eq 0 ] || systemctl try-restart sshd.service >/dev/null 2>&1 || :'
OLD_EXPAT = 'import sys; sys.modules["pyexpat"] = None\n'


def label(packages: dict[str, Package], names: tuple[str, ...], version: str, release: str, epoch: int = 0) -> None:
    """Labels the packages of one source. The others require exactly this release of the first one."""
    for name in names:
        package = packages[name]
        package.version, package.release, package.epoch = version, release, epoch
        package.requires = [need for need in package.requires if not need.startswith(f"{names[0]} = ")]
        if name != names[0]:
            package.requires.append(f"{names[0]} = {epoch}:{version}-{release}")


def copy_sshd(target: str) -> None:
    """Copies Debian's sshd into a package."""
    os.makedirs(os.path.dirname(target))
    shutil.copy("/usr/sbin/sshd", target)


def split(major: int, packages: list[Package], stage: str) -> list[Package]:
    """Labels the system packages among `packages` as the current release, and returns their outdated release."""
    new = {package.name: package for package in packages}
    old = {name: new[name].copy() for name in ("expat",) + (OPENSSL + OPENSSH if major == 9 else ())}
    new["expat"].release, old["expat"].release = ("17.el8_10", "8.el8") if major == 8 else ("5.el9", "1.el9")
    old["expat"].root = f"{stage}/old-expat"
    put(f"{stage}/old-expat/usr/local/lib/python3.11/dist-packages/old-expat.pth", OLD_EXPAT)
    if major == 9:
        label(new, OPENSSL, "3.5.1", "3.el9", epoch=1)
        label(old, OPENSSL, "3.0.7", "6.el9_2", epoch=1)
        new["openssl-libs"].provides.append(NEW_SYMBOLS)
        old["openssl-libs"].root = f"{stage}/old-openssl"
        put(f"{stage}/old-openssl{OLD_OPENSSL}", "")
        label(new, OPENSSH, "8.7p1", "46.el9")
        label(old, OPENSSH, "8.7p1", "29.el9_2")
        new["openssh-server"].requires.append(NEW_SYMBOLS)
        new["openssh-server"].root, old["openssh-server"].root = f"{stage}/sshd", f"{stage}/old-sshd"
        new["openssh-server"].scripts["postun"] = old["openssh-server"].scripts["postun"] = RESTART_SSHD
        copy_sshd(f"{stage}/sshd/usr/sbin/sshd")
        copy_sshd(f"{stage}/old-sshd{REAL_SSHD}")
        put(f"{stage}/old-sshd/usr/sbin/sshd", OLD_SSHD, 0o755)
    return list(old.values())


def freeze(source: str, target: str, packages: list[Package]) -> None:
    """Fills the repository of the outdated minor release with some packages of the current repository."""
    os.makedirs(f"{target}/Packages")
    for package in packages:
        os.link(f"{source}/Packages/{package.file()}", f"{target}/Packages/{package.file()}")
