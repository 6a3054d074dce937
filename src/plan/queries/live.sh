# Arguments: paths of files. Asked only of those that differ.
for path; do
    section "$path" cat "$path"
done
