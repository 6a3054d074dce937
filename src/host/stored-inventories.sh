# Prints the number of the current generation, then the size and path of each stored record and inventory. Prints nothing on a host
# that does not belong to the cluster $1.
{ read -r cluster </var/lib/quorate/cluster && cd /var/lib/quorate/generations; } 2>/dev/null || exit 0
[ "$cluster" = "$1" ] && readlink current || exit 0
stat -c '%s %n' earlier/[0-9]*/record.json earlier/[0-9]*/inventory.yml [0-9]*/record.json [0-9]*/inventory.yml 2>/dev/null
exit 0
