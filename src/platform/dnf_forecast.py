"""Simulates an installation with dnf's library, and prints the lines that forecast.sh describes.

Usage: SCRATCH BUNDLE FALLBACKS COUNT [URL PACKAGE MARKER]... PACKAGE...

BUNDLE is a directory with the package index of an offline bundle, or empty. FALLBACKS are the disabled repositories that the
installation enables if a package is missing, separated by commas. This program runs under dnf's Python, which is 3.6 on RHEL 8.
"""

import contextlib
import os
import platform
import re
import sys
from typing import Any

import dnf  # type: ignore[import-not-found]
import rpm  # type: ignore[import-not-found]

SCRATCH, BUNDLE, FALLBACKS = sys.argv[1:4]
END = 5 + 3 * int(sys.argv[4])
PENDING, PACKAGES = sys.argv[5:END], sys.argv[END:]
PGDG = "https://download.postgresql.org/pub/repos/yum"
ANSWER = sys.stdout
# Plugins print messages.
sys.stdout = sys.stderr


def say(*words: object) -> None:
    """Prints one line of the answer."""
    print(*" ".join(str(word) for word in words).split(), file=ANSWER, flush=True)


def configure(fallbacks: bool) -> Any:
    """Returns a dnf.Base with the repositories that the installation uses."""
    base = dnf.Base()
    conf = base.conf
    conf.read()
    conf.substitutions.update_from_etc("/")
    conf.releasever = conf.releasever or "none"
    conf.cachedir, conf.logdir = SCRATCH + "/cache", SCRATCH
    conf.install_weak_deps = False
    conf.timeout, conf.retries = 10, 1
    if os.environ.get("QUORATE_CA"):
        conf.sslcacert = os.environ["QUORATE_CA"]
    # Cloud images complete their URLs in a plugin. The plugins named here rewrite files of the host or report to a server.
    with contextlib.suppress(Exception):
        base.init_plugins(["subscription-manager", "product-id", "upload-profile", "generate_completion_cache", "local"])
        base.pre_configure_plugins()
    if BUNDLE:
        conf.disable_excludes = ["all"]
        base.repos.add_new_repo("quorate-bundle", conf, baseurl=["file://" + BUNDLE], module_hotfixes=True)
    else:
        # Of two definitions with the same id, dnf keeps the first.
        conf.reposdir = [SCRATCH + "/repos", *conf.reposdir]
        base.read_all_repos()
    needs_extras = "etcd" in PACKAGES or "patroni-etcd" in PACKAGES
    for repo in base.repos.values():
        if fallbacks and repo.id in FALLBACKS.split(","):
            repo.enable()
        if needs_extras and not repo.enabled and re.fullmatch(r"pgdg-rhel\d+-extras", repo.id):
            # The installation enables it only for etcd, so it takes these two from the distribution.
            repo.excludepkgs = [*repo.excludepkgs, "haproxy*", "keepalived*"]
            repo.enable()
        # Checking a signature may import a key. Only names and versions are read from the metadata.
        repo.repo_gpgcheck = False
        repo.skip_if_unavailable = True
        if repo.id.startswith("pgdg"):
            # The installation disables the distribution's PostgreSQL module, which hides these packages.
            repo.priority, repo.module_hotfixes = 10, True
    with contextlib.suppress(Exception):
        base.configure_plugins()
    return base


def load(fallbacks: bool = False) -> Any:
    """Returns a dnf.Base with the metadata of all repositories that are reachable."""
    base = configure(fallbacks)
    enabled = list(base.repos.iter_enabled())
    base.fill_sack()
    for repo in enabled:
        if not repo.enabled:
            say("unreachable", repo.id)
    return base


def is_offered(base: Any, package: str) -> bool:
    """Returns whether a repository provides a package. Only PGDG's PostgreSQL counts: its files are in a directory of their own."""
    available = base.sack.query().available()
    server = re.fullmatch(r"postgresql(\d+)-server", package)
    return bool(available.filter(file=f"/usr/pgsql-{server.group(1)}/bin/postgres") if server else available.filter(provides=package))


def definitions(path: str) -> "list[str]":
    """Returns the contents of the .repo files in an RPM package."""
    transaction = rpm.TransactionSet()
    transaction.setVSFlags(rpm._RPMVSF_NOSIGNATURES)
    package = rpm.fd(path)
    header = transaction.hdrFromFdno(package)
    archive = rpm.files(header).archive(rpm.fd(package, flags=header.format("%{PAYLOADCOMPRESSOR}")))
    return [archive.read().decode() for file in archive if file.name.endswith(".repo")]


def add_repository(base: Any, url: str, name: str) -> None:
    """Copies the definition of a repository from its release package into the temporary directory."""
    with open("/etc/os-release") as release:
        version = re.findall(r'^VERSION_ID="?([\d.]+)', release.read(), re.MULTILINE)[0]
    major = version.split(".")[0]
    package = f"reporpms/EL-{major}-{platform.machine()}/pgdg-redhat-repo-latest.noarch.rpm"
    if url.endswith("/epel"):
        package = f"epel-release-latest-{major}.noarch.rpm"
    try:
        with base.urlopen(f"{url}/{package}", None) as download:
            text = "\n".join(definitions(download.name))
    except (OSError, RuntimeError, dnf.exceptions.Error, rpm.error) as error:
        say("unreachable", f"{url}/{package}:", error)
        return
    # Like rhel-archive.sh: the directory of the host's minor release, or else that of the major release.
    directories = r"^baseurl *= *(\S*)\$releasever_major\.\$releasever_minor(\S*)"
    text = re.sub(directories, rf"baseurl=\g<1>{version}\g<2> \g<1>{major}\g<2>", text, flags=re.MULTILINE)
    with open(f"{SCRATCH}/repos/{name}.repo", "w") as file:
        file.write(text.replace(PGDG, url))


def resolve(base: Any) -> "list[str]":
    """Resolves the transaction. Returns the lines that report why there is none."""
    absent = []
    for package in PACKAGES:
        try:
            base.install(package)
        except dnf.exceptions.MarkingError:
            absent.append("absent " + package)
    if absent:
        return absent
    try:
        base.resolve()
        # Like rhel-transaction.sh: OpenSSH is upgraded together with OpenSSL.
        if any(package.name == "openssl-libs" for package in base.transaction.install_set):
            for package in base.sack.query().upgrades().latest().filter(name__glob="openssh*"):
                base.package_upgrade(package)
            base.resolve()
    except dnf.exceptions.DepsolveError as error:
        return [f"unresolved {error}"]
    return []


def main() -> None:
    base = load()
    pending = [(url, package) for url, package in zip(PENDING[::3], PENDING[1::3]) if not is_offered(base, package)]
    for url, package in pending:
        add_repository(base, url, package)
    if pending:
        base = load()
    problems = resolve(base)
    if problems and FALLBACKS:
        base = load(fallbacks=True)
        problems = resolve(base)
    for problem in problems:
        say(problem)
    if problems:
        return
    old = {package.name: f"{package.version}-{package.release}" for package in base.transaction.remove_set}
    for package in base.transaction.install_set:
        say("install", package.name, f"{package.version}-{package.release}", old.get(package.name, ""))
    say("done")


main()
