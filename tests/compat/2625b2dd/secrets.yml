# Passwords of one cluster, read by quorate. Keep mode 0600, and do not commit this file.
# Write one secret per line. A change takes effect with the next `quorate apply`.
superuser: "a-S1CYKy6RTd7du3Z-J_tLweT8X_YLsg1NXr6kKQ454"
replication: "gLN2ZLd9L9M2_g7f2qwOd8xX1ELjxF8zZu5cMJq_jWw"
rewind: "fa2tcnvBn82qCH6f6i-amBvc3-fVdyg7m0Uusd3YOds"
restapi: "6ByPzbY2tiS4Hzatw4ppuqWl8bcPwNO9j23fCsMAk6I"
haproxy_stats: "TTncsNFv9p9OPOXqv4X5NE_Tgf0B2rSobad4BUZaViA"
probe: "iZSqdnV_wfNT9Wo8iNHuBq7QvFWQv4LGkK88LyQTumo"
certificates: "C9qrNg1IviLt5JW8vwRh0GuHoiLzZw7nhbKAjIdSs5U"
role_app: "iJK9Z74FlDKqiAX6tXh0X8ycFhDV6EbfU9BAiVRYq00"
