# Marks the pause as ours, and ends it by itself if nobody does. Arguments: seconds, interpreter, length of the program that asks. Standard
# input: that program and its request.
folder=/var/lib/quorate/undo/pause
mkdir -p "$folder" && head -c "$3" >"$folder/call.py" && cat >"$folder/request.json" || exit 1
systemctl stop quorate-undo-pause.timer 2>/dev/null
systemd-run --quiet --collect --unit=quorate-undo-pause --on-active="$1" --timer-property=AccuracySec=500ms \
    /bin/sh -c 'for try in 1 2 3 4 5 6 7 8 9 10; do "$1" -I "$2/call.py" <"$2/request.json" && rm -rf "$2" && exit 0; sleep 2; done; exit 1' sh "$2" "$folder"
