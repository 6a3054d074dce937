# Argument: a folder. Prints sum, size and path of each file below it.
cd "$1" || exit 1
find . -type f -printf '%P\n' | sort | while IFS= read -r file; do
    printf '%s %s %s\n' "$(sha256sum <"$file" | cut -d ' ' -f 1)" "$(stat -c %s "$file")" "$file"
done
