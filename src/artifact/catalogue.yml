# The catalogue of pinned downloads: component → version → file, addresses, sum, and where that sum is from.
# Addresses: upstream's own first; `debian:` is a path below a Debian archive that serves the same bytes (artifacts.debian_archive).
# `debian-security:` is a path below that address with `-security` appended.
# A version is added by its whole record; tests/… hold that every sum is one.
etcd-linux-amd64:
  "3.4.15":
    file: "etcd-v3.4.15-linux-amd64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.4.15/etcd-v3.4.15-linux-amd64.tar.gz"
    sha256: "3bd00836ea328db89ecba3ed2155293934c0d09e64b53d6c9dfc0a256e724b81"
    source_of_sum: "jupyterhub/traefik-proxy:jupyterhub_traefik_proxy/install.py@8d2f169ec0a8bf4056299b8215b8acfcf8eb1c22"
  "3.4.23":
    file: "etcd-v3.4.23-linux-amd64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.4.23/etcd-v3.4.23-linux-amd64.tar.gz"
    sha256: "f0c53075564c1b98f5e6b1c009dd5c55b911fae1fe4993913246e8d2c8976651"
    source_of_sum: "andrewrothstein/ansible-etcd:defaults/main.yml@339bd1774926a8d8860041d957fe2d32055419fa"
  "3.5.16":
    file: "etcd-v3.5.16-linux-amd64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.5.16/etcd-v3.5.16-linux-amd64.tar.gz"
    sha256: "b414b27a5ad05f7cb01395c447c85d3227e3fb1c176e51757a283b817f645ccc"
    source_of_sum: "kubernetes-sigs/kubespray:roles/kubespray_defaults/vars/main/checksums.yml@46dbdd3994b32640bcd806b0097f50e8fdf1d514"
  "3.5.33":
    file: "etcd-v3.5.33-linux-amd64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.5.33/etcd-v3.5.33-linux-amd64.tar.gz"
    sha256: "5025b5b24d81a9616b6e284ccd439b9a3df055ef8fdcdc142af3ec8f6a3b3c95"
    source_of_sum: "kubernetes-sigs/kubespray:roles/kubespray_defaults/vars/main/checksums.yml@46dbdd3994b32640bcd806b0097f50e8fdf1d514"
  "3.6.14":
    file: "etcd-v3.6.14-linux-amd64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.6.14/etcd-v3.6.14-linux-amd64.tar.gz"
    sha256: "ffe840ff9295808e88cce2794a18a5ac87f12a5203c8314d0bf6aa119b41bac5"
    source_of_sum: "kubernetes-sigs/kubespray:roles/kubespray_defaults/vars/main/checksums.yml@46dbdd3994b32640bcd806b0097f50e8fdf1d514"
  "3.6.16":
    file: "etcd-v3.6.16-linux-amd64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.6.16/etcd-v3.6.16-linux-amd64.tar.gz"
    sha256: "c8c0d96d8292ef085deabbf735e9561d3d396768e4d606df005aa25964f21911"
    source_of_sum: "upstream's SHA256SUMS, as several public projects quote it"
etcd-linux-arm64:
  "3.4.15":
    file: "etcd-v3.4.15-linux-arm64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.4.15/etcd-v3.4.15-linux-arm64.tar.gz"
    sha256: "fcc522275300cf90d42377106d47a2e384d1d2083af205cbb7833a79ef5a49d1"
    source_of_sum: "jupyterhub/traefik-proxy:jupyterhub_traefik_proxy/install.py@8d2f169ec0a8bf4056299b8215b8acfcf8eb1c22"
  "3.4.23":
    file: "etcd-v3.4.23-linux-arm64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.4.23/etcd-v3.4.23-linux-arm64.tar.gz"
    sha256: "3f590d7aceb7e28aa4125a09a6021fe05d102349b3bc7afafe1cc981b06b70cd"
    source_of_sum: "andrewrothstein/ansible-etcd:defaults/main.yml@339bd1774926a8d8860041d957fe2d32055419fa"
  "3.5.16":
    file: "etcd-v3.5.16-linux-arm64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.5.16/etcd-v3.5.16-linux-arm64.tar.gz"
    sha256: "8e68c55e6d72b791a9e98591c755af36f6f55aa9eca63767822cd8a3817fdb23"
    source_of_sum: "kubernetes-sigs/kubespray:roles/kubespray_defaults/vars/main/checksums.yml@46dbdd3994b32640bcd806b0097f50e8fdf1d514"
  "3.5.33":
    file: "etcd-v3.5.33-linux-arm64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.5.33/etcd-v3.5.33-linux-arm64.tar.gz"
    sha256: "0764c5c0acef155f4bfa0487791cc5776adef66315bf16ec0653883bfd463a90"
    source_of_sum: "kubernetes-sigs/kubespray:roles/kubespray_defaults/vars/main/checksums.yml@46dbdd3994b32640bcd806b0097f50e8fdf1d514"
  "3.6.14":
    file: "etcd-v3.6.14-linux-arm64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.6.14/etcd-v3.6.14-linux-arm64.tar.gz"
    sha256: "fa1b80565ee6fc2df1ae6f57a508b221f3ecc7d591c317c581cd8281b0842b3e"
    source_of_sum: "kubernetes-sigs/kubespray:roles/kubespray_defaults/vars/main/checksums.yml@46dbdd3994b32640bcd806b0097f50e8fdf1d514"
  "3.6.16":
    file: "etcd-v3.6.16-linux-arm64.tar.gz"
    urls:
      - "https://github.com/etcd-io/etcd/releases/download/v3.6.16/etcd-v3.6.16-linux-arm64.tar.gz"
    sha256: "ad756ff27ba21e3488cfb84d00f3f4ad8d9b60a93e20f5be5b230a4aab1dc053"
    source_of_sum: "upstream's SHA256SUMS, as several public projects quote it"
haproxy:
  "2.2.9":
    file: "haproxy-2.2.9.tar.gz"
    urls:
      - "https://www.haproxy.org/download/2.2/src/haproxy-2.2.9.tar.gz"
      - "debian:pool/main/h/haproxy/haproxy_2.2.9.orig.tar.gz"
    sha256: "21680459b08b9ba21c8cc9f5dbd0ee6e1842f57a3a67f87179871e1c13ebd4e3"
    source_of_sum: "docker-library/haproxy:2.2/Dockerfile@8c970f81306cfaf1c554bf41f63c0835da7839f3"
  "2.2.12":
    file: "haproxy-2.2.12.tar.gz"
    urls:
      - "https://www.haproxy.org/download/2.2/src/haproxy-2.2.12.tar.gz"
    sha256: "6f30a3d70ec3993dd8a14bc1ab0d8043ec473aa8383c1185373c331f8883c61c"
    source_of_sum: "docker-library/haproxy:versions.json@60c1496ccf8a646e10ec45a5fc1f2e9ff14ac16c"
  "2.6.12":
    file: "haproxy-2.6.12.tar.gz"
    urls:
      - "https://www.haproxy.org/download/2.6/src/haproxy-2.6.12.tar.gz"
      - "debian:pool/main/h/haproxy/haproxy_2.6.12.orig.tar.gz"
    sha256: "58f9edb26bf3288f4b502658399281cc5d6478468bd178eafe579c8f41895854"
    source_of_sum: "docker-library/haproxy:versions.json@791843a38289bd3b5238715cbe6ed993214b2d73"
  "2.8.26":
    file: "haproxy-2.8.26.tar.gz"
    urls:
      - "https://www.haproxy.org/download/2.8/src/haproxy-2.8.26.tar.gz"
    sha256: "88c28dae25ea46672e66f8db0dadd1fb5920e06ee2415ceb9f281c256b537727"
    source_of_sum: "docker-library/haproxy:versions.json@b034a68f85424edf4133c9c6b3c7eef4c12f03a8"
  "3.0.11":
    file: "haproxy-3.0.11.tar.gz"
    urls:
      - "https://www.haproxy.org/download/3.0/src/haproxy-3.0.11.tar.gz"
      - "debian:pool/main/h/haproxy/haproxy_3.0.11.orig.tar.gz"
    sha256: "a133e2d550c5fd9a849b5c7ab17bb945bcdad209ca140d41f45ebf31943ae783"
    source_of_sum: "docker-library/haproxy:versions.json@6fa540dd7d9d82634605e727a8e1c726a23d8b0d"
  "3.0.29":
    file: "haproxy-3.0.29.tar.gz"
    urls:
      - "https://www.haproxy.org/download/3.0/src/haproxy-3.0.29.tar.gz"
    sha256: "225dbddbab9eb0abc0ff3db39ded1e07f20028105a36f4c36fc2f85bf86835d1"
    source_of_sum: "public files, repositories not named (repositories not named)"
  "3.2.25":
    file: "haproxy-3.2.25.tar.gz"
    urls:
      - "https://www.haproxy.org/download/3.2/src/haproxy-3.2.25.tar.gz"
    sha256: "d59a68d0daef7b5c596b019b742089788ff1748513ef96e71fe7b3943577866e"
    source_of_sum: "public files, repositories not named"
  "3.2.26":
    file: "haproxy-3.2.26.tar.gz"
    urls:
      - "https://www.haproxy.org/download/3.2/src/haproxy-3.2.26.tar.gz"
      - "debian:pool/main/h/haproxy/haproxy_3.2.26.orig.tar.gz"
    sha256: "760ef35fafc1e05844e73ad07e138e9e96fddbf5de02f606249c027f754827da"
    source_of_sum: "Debian's signed index of sources; the same in public files that quote upstream's .sha256"
  "3.4.6":
    file: "haproxy-3.4.6.tar.gz"
    urls:
      - "https://www.haproxy.org/download/3.4/src/haproxy-3.4.6.tar.gz"
    sha256: "791e1815f8af6e8b850a227a9a0a190f3d3478c9e8d38a0f51c98b7f4bfe368b"
    source_of_sum: "public files, repositories not named (Homebrew formula), 70197391406, 71190655144"
  "3.4.7":
    file: "haproxy-3.4.7.tar.gz"
    urls:
      - "https://www.haproxy.org/download/3.4/src/haproxy-3.4.7.tar.gz"
      - "debian:pool/main/h/haproxy/haproxy_3.4.7.orig.tar.gz"
    sha256: "ccfd342f3724c2cd659574044d788f44e20b212467c6bd5edbbfc517a2775dca"
    source_of_sum: "Debian's signed index of sources; the same in Homebrew's formula"
# Debian's security fixes. Its archives keep only the current revision, and its snapshots keep all. `WITH_PATCHES` names the revision.
haproxy-patches:
  "3.0.11":
    file: "haproxy_3.0.11-1+deb13u6.debian.tar.xz"
    urls:
      - "https://snapshot.debian.org/file/4e0f66c239fe2af38ac0e8401bff3053e6fd0696"
      - "debian-security:pool/updates/main/h/haproxy/haproxy_3.0.11-1+deb13u6.debian.tar.xz"
      - "debian:pool/main/h/haproxy/haproxy_3.0.11-1+deb13u6.debian.tar.xz"
      - "https://security.debian.org/debian-security/pool/updates/main/h/haproxy/haproxy_3.0.11-1+deb13u6.debian.tar.xz"
    sha256: "1a0cc9211b1786cdc89743ff2b39a62c6494a8509511784dae69d8a1b3324314"
    source_of_sum: "Debian's index of sources for trixie-security"
keepalived:
  "2.2.2":
    file: "keepalived-2.2.2.tar.gz"
    urls:
      - "https://www.keepalived.org/software/keepalived-2.2.2.tar.gz"
    sha256: "103692bd5345a4ed9f4581632ea636214fdf53e45682e200aab122c4fa674ece"
    source_of_sum: "openwrt/packages:net/keepalived/Makefile@bdcb3d590587e6cc77c231025b5ea485e134e8ad"
  "2.2.7":
    file: "keepalived-2.2.7.tar.gz"
    urls:
      - "https://www.keepalived.org/software/keepalived-2.2.7.tar.gz"
      - "debian:pool/main/k/keepalived/keepalived_2.2.7.orig.tar.gz"
    sha256: "c61940d874154a560a54627ecf7ef47adebdf832164368d10bf242a4d9b7d49d"
    source_of_sum: "openwrt/packages:net/keepalived/Makefile@792d745a5926a5e62b59257341f9250dd75d5453"
  "2.2.8":
    file: "keepalived-2.2.8.tar.gz"
    urls:
      - "https://www.keepalived.org/software/keepalived-2.2.8.tar.gz"
    sha256: "85882eb62974f395d4c631be990a41a839594a7e62fbfebcb5649a937a7a1bb6"
    source_of_sum: "openwrt/packages:net/keepalived/Makefile@5bfbc5898389c969c03938238db880d6dd3fe81f"
  "2.3.3":
    file: "keepalived-2.3.3.tar.gz"
    urls:
      - "https://www.keepalived.org/software/keepalived-2.3.3.tar.gz"
      - "debian:pool/main/k/keepalived/keepalived_2.3.3.orig.tar.gz"
    sha256: "2288c5c7609fa452782b7acefa19acce742d0204dc17f54d36da46b10f8b590c"
    source_of_sum: "openwrt/packages:net/keepalived/Makefile@a21eb339b307739b5418b0d3d31632180f0ba439"
  "2.3.4":
    file: "keepalived-2.3.4.tar.gz"
    urls:
      - "https://www.keepalived.org/software/keepalived-2.3.4.tar.gz"
      - "debian:pool/main/k/keepalived/keepalived_2.3.4.orig.tar.gz"
    sha256: "6afd95ddb7d3e0d3b8b8e5b3a489144131b61a01b06d29e883d0c44acc8a36bf"
    source_of_sum: "openwrt/packages:net/keepalived/Makefile; the same bytes come from Debian's pool"
