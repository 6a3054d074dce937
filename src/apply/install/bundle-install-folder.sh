# A folder for an installation, which goes on to its end if the line breaks: what it took is removed all the same.
trap '' HUP INT PIPE TERM
folder=/var/lib/quorate/bundle
rm -rf "$folder" && mkdir -p "$folder" || exit 1
trap 'rm -rf "$folder"' EXIT
