# yaml-language-server: $schema=quorate.schema.json
# Written by `quorate adopt inspect`. It describes the cluster as it runs now. Passwords are in the secrets file.
# Enable TLS, backups and `firewall: close` after `quorate adopt --finish`. docs/reference/inventory.md lists all keys.
