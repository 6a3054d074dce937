# Prints a new folder, which is gone as soon as whoever asked for it is: `keep` returns then.
folder=$(mktemp -d /var/tmp/quorate-bundle-XXXXXXXX) || exit 1
printf %s "$folder"
keep
rm -rf "$folder"
