# Passwords of one cluster, read by quorate. Keep mode 0600, and do not commit this file.
# Write one secret per line. A change takes effect with the next `quorate apply`.
superuser: "zoVCYY_gvNXFKURofToeNuR_ix8Y3nN9J1BJjZcqt78"
replication: "OYHUItlli47KWIXz5IeJv3hTlT7rDRbUGx2F7zL8aC4"
rewind: "Mb0XxD_r2z2WTlTAdTIbfSUrX9AMVT1poxvT_H96yCE"
restapi: "V1jU2_Ajiqs1TsfWdxup-LVesuT2p7wBHb9uvGF1qh8"
haproxy_stats: "fAjhxMe5uLZdrwr83sGRKZKlsL9Lfcw0ScMxZ9WrLks"
probe: "Kglsp4VvE-ay9mnHjT7Rc7QUBGYx3G6tP3jXI5vhuyA"
certificates: "aoDnWScp9W-6rE1onFh5pIb2jn7XOnXY5o7B2nTaNng"
role_app: "E1r6efPm5fZbKqKyM2ZA7LGXa-7U-v1YHCrsfa7CYa0"
