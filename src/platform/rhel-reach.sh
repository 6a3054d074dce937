# Arguments: addresses of archives that are still to be set up. Tries them and those of the host's own repositories, as dnf reaches them, and
# prints each that gives no list of packages, a tab, and why. What dnf knows stays as it is.
python=$(sed -n '1s/^#![[:space:]]*\([^[:space:]]*\).*/\1/p' "$(command -v dnf)")
"$python" - "$@" <<'END'
import contextlib
import multiprocessing
import os
import platform
import sys

import dnf

base = dnf.Base()
base.conf.read()
base.conf.substitutions.update_from_etc("/")
if os.environ.get("QUORATE_CA"):
    base.conf.sslcacert = os.environ["QUORATE_CA"]
base.conf.timeout = 10
base.conf.retries = 1


def with_plugins(step):
    """Cloud images complete the addresses of their repositories in a plugin. A plugin that fails or prints must not spoil the answer."""
    with contextlib.suppress(Exception), contextlib.redirect_stdout(sys.stderr):
        step()


# These plugins rewrite files of the host or report to a server.
with_plugins(lambda: base.init_plugins(["subscription-manager", "product-id", "upload-profile"]))
with_plugins(base.pre_configure_plugins)
base.read_all_repos()
with_plugins(base.configure_plugins)
ways = []
for repo in base.repos.iter_enabled():
    lists = [url.rstrip("/") + "/repodata/repomd.xml" for url in repo.baseurl]
    ways.append((repo, [url for url in [repo.metalink, repo.mirrorlist] if url] or lists))
major = base.conf.substitutions["releasever"].split(".")[0]
# What sets an archive up is at a place of its own in each.
epel, postgresql = "%s/epel-release-latest-{}.noarch.rpm".format(major), "%s/reporpms/EL-{}-{}/".format(major, platform.machine())
ways += [(None, [(epel if url.endswith("/epel") else postgresql) % url]) for url in sys.argv[1:]]


def problem(number):
    repo, addresses = ways[number]
    said = None
    for address in addresses:
        if not address.startswith("http"):
            return None
        try:
            base.urlopen(address, repo).close()
            return None
        except Exception as error:  # noqa: BLE001 - the library has many
            said = said or "%s\t%s" % (address, " ".join(str(error).split()))
    return said


# The library can't do two things at once in one process.
with multiprocessing.get_context("fork").Pool(8) as pool:
    for said in pool.map(problem, range(len(ways))):
        if said:
            print(said)
END
