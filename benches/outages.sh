#!/bin/sh
# Measures write outages with an independent client. benches/outages.rs has the benchmarks.
#
#   benches/outages.sh [clients|drivers|presets|durability|tls|reported_outages|major_upgrade|site_switchover|extraction|search]…
set -eu
cd "$(dirname "$0")/.."
scripts/setup.sh full
scripts/run-tests.sh bench "$@"
