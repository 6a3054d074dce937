# Secrets of a cluster, read by quorate: mode 0600, never committed.
# One in a line. A changed line is not yet taken over by a running cluster.
superuser: "a4vngcHQF8Q44VLuxEDz1DA_iD9QM9zE61pnV8qKzMY"
replication: "FXofV-0ynQUsbMfmg_FN-q8WSyxJwxJtOfmc-LOa6F0"
rewind: "pW5qA3c-a6TkNpKkQjlYMLzkUmqCCiaz-Ubc86kZByk"
restapi: "xSEw8lu5RMfejqZCEGwr4aszRpTHAfCw2FcwGGJnGRQ"
haproxy_stats: "NEZb4kmCgjsA8c6LZgbA7Q6nKuykDnWK-qaMki--y4M"
probe: "jKHSsOwDVXvZd2j0h5b6LKSCGpS6zC7wHHadOgBzAHI"
role_app: "a54R22akfnrmp3cIaaiZW6JBzedoBKDebnqFVbAk"
