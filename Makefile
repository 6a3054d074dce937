# What can be done here: `make`.
.NOTPARALLEL:
.PHONY: help setup build lint unit root quick test test-full demo bench clean-lab
export PATH := $(HOME)/.cargo/bin:$(PATH)

help:
	@echo 'make build      the release binaries: quorate, and quorate-lab for `quorate lab`, in target/release'
	@echo 'make quick      between two commits: lint, unit but for the longest, one install with its proof (root on Debian)'
	@echo 'make test       everything, the lab included (root on Debian): setup, lint, unit, the lab suite'
	@echo 'make test-full  that, more of it, bundles, destroy, package archives, other Debian releases, RHEL 8, five nodes, the pools of applications, and the lab itself'
	@echo 'make demo       from nothing to a verified cluster of three hosts on this machine (root on Debian)'
	@echo 'make lint       format, clippy, documentation, shell scripts, Python, dependencies'
	@echo 'make unit       the tests that need neither root nor hosts'
	@echo 'make bench      how long installs, checks and changes take, how large the program is (root on Debian)'
	@echo 'make setup      what building and testing needs; installs what is missing (Debian)'
	@echo 'make clean-lab  removes the labs that tests, demo and benches made (root)'

setup:
	@scripts/setup.sh test
	@scripts/compiled.sh take

build:
	@scripts/setup.sh build
	cargo build --release --locked

lint:
	@scripts/stage.sh lint scripts/lint.sh

unit:
	@scripts/stage.sh unit scripts/unit.sh $(SKIP)
	@scripts/compiled.sh keep

# Told at the start, not after the other tests.
root:
	@[ "$$(id -u)" = 0 ] || { echo 'the lab boots systemd containers: run this as root' >&2; exit 1; }

# These two break whole runs at each of their commands, which takes two thirds of the offline tests' time.
FAKES = apply_fake:: change_fake::
quick test: SKIP = $(FAKES:%=--skip %)

quick: root setup lint unit
	@scripts/stage.sh install scripts/lab.sh base::current

test: root setup lint unit
	@scripts/lab-and-fakes.sh $(FAKES)

test-full: root setup lint unit
	@scripts/setup.sh full
	@scripts/stage.sh unit-full cargo test --locked --test offline -- --ignored
	@scripts/stage.sh lab scripts/lab.sh --include-ignored

demo:
	@scripts/demo.sh

bench: root
	@scripts/setup.sh build
	benches/install.sh
	benches/noop.sh
	benches/redeploy.sh
	benches/rolling.sh
	benches/clients.sh
	benches/scale.sh
	benches/size.sh
	@scripts/labs.sh

clean-lab: root
	@scripts/labs.sh demo
