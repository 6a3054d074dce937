#!/usr/bin/env bash
# Prints a hash of the inputs of the tests: the files, including uncommitted and untracked ones, and the compiler's version.
#
#   scripts/sources.sh all       for lint and the offline tests, which also read the documentation
#   scripts/sources.sh lab       for the lab tests, including the variables that change what they test
#   scripts/sources.sh shared    the same without the Rust code of the lab tests, which has a fingerprint for each test
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C

# The lists name what is left out, so that a new directory counts by default.
paths=(. ':!*/__pycache__/*')
case ${1:-} in
all) ;;
lab | shared) paths+=(':!docs' ':!book.toml' ':(exclude,glob)*.md' ':!benches' ':!node/tests' ':!tests') ;;
*)
    echo "usage: scripts/sources.sh all|lab|shared" >&2
    exit 2
    ;;
esac

# Prints the names, permissions and checksums of the files that standard input names. Git also lists files that were deleted.
describe() {
    local file files=()
    while IFS= read -r -d '' file; do
        [[ ! -f $file ]] || files+=("$file")
    done < <(sort -zu)
    ((${#files[@]})) || return 0
    stat --format '%a %n' -- "${files[@]}"
    sha256sum -- "${files[@]}"
}

{
    rustc -vV
    git ls-files -z --cached --others --exclude-standard -- "${paths[@]}" | describe
    if [[ $1 != all ]]; then
        # Git can apply an exclusion to the wrong files unless it starts with the same directory.
        paths=(tests/lab ':!tests/lab/*/__pycache__/*')
        [[ $1 == lab ]] || paths+=(':!tests/lab/*.rs')
        git ls-files -z --cached --others --exclude-standard -- "${paths[@]}" | describe
        for name in QUORATE_LAB_{PART,KEEP} QUORATE_ROWS; do echo "$name${!name+=${!name}}"; done
        for name in QUORATE_LAB_{BINARY,PREVIOUS,DIST,INSTALLED}; do
            [[ -z ${!name:-} ]] || { echo "$name"; find -L "${!name}" -type f -print0 | describe; }
        done
    fi
} | sha256sum | cut -c 1-16
