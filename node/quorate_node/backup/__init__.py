"""Backups, WAL archiving and restores with pgBackRest. This code runs as the postgres user, unless a function says otherwise."""
