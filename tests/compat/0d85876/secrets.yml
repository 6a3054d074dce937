# Secrets of a cluster, read by quorate: mode 0600, never committed.
# One in a line. A changed line is not yet taken over by a running cluster.
superuser: "kDrDaOIQFiC9Nurv6_mMPNaqhYz9ELcaJS-r1mT1tRI"
replication: "ZXN4PdYAjS7HBmePSqYENU-N0hA-LF_94Jdp8F8B8mc"
rewind: "vdcwAWhqrZ_bu9tlLNRtReu1m93RR1h4K0AkncZcG4w"
restapi: "sO9PS5Hc4IYveu48raJOg6h6teVomHmZrAR_hJQ1rJ8"
haproxy_stats: "TDwkT7-IhluJoU4LNMd0qIr0XRxukPrCE5pZR0VvRyc"
probe: "7c87LPxY9C5PKNlpMd6PYjXr2_k0n-Z59akAUI_t6xM"
certificates: "eesrC6gRhim0_G2sWSiiS_SxhhTI2FoOPY2gH90yo9w"
role_app: "sZ2Z1uBbP2O1H04yf8foR36U6aC7UypdLqCyHoKBrfw"
