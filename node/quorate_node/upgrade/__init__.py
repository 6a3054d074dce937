"""The steps of a major upgrade on one node. `design/major-upgrade.md` explains the method."""
