//! The rows of the table for downloads.

use super::Word;
use super::kind::{Field, Kind, choice, keys, optional, required};
use super::secrets::SOURCE;
use crate::cluster::{Arch, Artifacts, Daemon, PinKind, Via};
use crate::message::phrase;

keys!(Artifacts {
    via: optional(
        choice!(Via),
        "operator",
        "host",
        "The machine that downloads sources and release archives. `operator`: the control machine, which uploads them over SSH. `host`: the build host. The checksums are verified in both cases.",
    ),
    debian_archive: optional(
        Kind::Text(Word::Url),
        "(none)",
        "http://archive.example/debian",
        "The URL of a Debian package repository, from which quorate can also download upstream source archives.",
    ),
    go_proxy: optional(
        Kind::Text(Word::Url),
        "(`https://proxy.golang.org`, as in Go)",
        "https://mirror.example/go",
        "The Go module proxy (`GOPROXY`) from which the build host downloads the etcd source and the Go toolchain.",
    ),
    mirror: optional(
        Kind::Text(Word::Url),
        "(none)",
        "https://mirror.example/quorate",
        "The base URL of a mirror. quorate tries `<mirror>/<file name>` before the upstream URL.",
    ),
    folder: optional(
        Kind::Text(Word::Path),
        "(none)",
        "downloads",
        "A directory with downloaded files on the control machine. quorate searches it before it uses the network.",
    ),
    proxy: optional(
        Kind::Text(Word::Proxy),
        "(`https_proxy` and `http_proxy` on the control machine; none on the hosts)",
        "http://proxy.example:3128",
        "The HTTP proxy for downloads, on the control machine and on the hosts (packages and builds).",
    ),
    proxy_login: optional(
        Kind::Section(SOURCE),
        "(none)",
        "{file: proxy.login}",
        "The source of the proxy credentials, as `user:password`.",
    ),
    ca: optional(
        Kind::Text(Word::Path),
        "(only the system's CA certificates)",
        "company-ca.pem",
        "A PEM file with additional CA certificates that the control machine and the hosts trust for downloads, such as the CA of a company proxy or mirror.",
    ),
    pins: optional(
        Kind::List(&Kind::Section(PIN)),
        "[]",
        "[{component: keepalived, version: 2.3.2, kind: source, file: keepalived-2.3.2.tar.gz, sha256: 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef}]",
        "Component versions that are not in quorate's built-in catalog, with their checksums. An entry of `artifacts.pins` replaces the catalog entry with the same component, version, kind and architecture. quorate has not been tested with versions outside its catalog.",
    ),
});

const PIN: &[Field] = &[
    required(
        "component",
        choice!(Daemon),
        "keepalived",
        phrase!("The component that this entry of `artifacts.pins` applies to."),
    ),
    required("version", Kind::Text(Word::Version), "2.3.2", phrase!("The version of the component.")),
    required(
        "kind",
        choice!(PinKind),
        "source",
        phrase!(
            "The type of the pinned file. `source`: an upstream source archive (HAProxy, keepalived). `release`: upstream binaries (etcd). `requirements`: a pip requirements file with hashes (Patroni). `modules`: a directory created by `quorate etcd pin` (etcd)."
        ),
    ),
    optional("arch", choice!(Arch), "(none)", "arm64", "The CPU architecture. Only for `kind: release`."),
    required(
        "file",
        Kind::Text(Word::Path),
        "keepalived-2.3.2.tar.gz",
        phrase!(
            "The file name of the download, as in `artifacts.folder` and on `artifacts.mirror`. For `requirements` and `modules`, a path on the control machine."
        ),
    ),
    optional(
        "sha256",
        Kind::Text(Word::Sha256),
        "(none)",
        "fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210",
        "The expected SHA-256 checksum of the download. Take the checksum from the publisher. Not used for `requirements` and `modules`, which contain their own checksums.",
    ),
    optional(
        "url",
        Kind::Text(Word::Url),
        "(none)",
        "https://downloads.example/keepalived-2.3.2.tar.gz",
        "The download URL. Not needed if the file is in `artifacts.folder` or on `artifacts.mirror`.",
    ),
];
