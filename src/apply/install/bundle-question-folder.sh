# A folder for a question: nothing of it stays.
folder=$(mktemp -d /var/tmp/quorate-bundle-XXXXXXXX) || exit 1
trap 'rm -rf "$folder"' EXIT
trap 'exit 1' HUP INT PIPE TERM
