# Passwords of one cluster, read by quorate. Keep mode 0600, and do not commit this file.
# Write one secret per line. A change takes effect with the next `quorate apply`.
