#!/bin/sh
# Measures write outages with an independent client. benches/outages.rs and at_size.rs have the benchmarks.
#
#   benches/outages.sh [clients|drivers|presets|strict_modes|released_default|released_pooler|tls|reported_outages|major_upgrade|site_switchover|extraction|search|restore_at_size|life]…
set -eu
cd "$(dirname "$0")/.."
scripts/setup.sh full
scripts/run-tests.sh bench "$@"
