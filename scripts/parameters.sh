#!/bin/sh
# What PostgreSQL itself takes for its parameters. Asks one server of each major version; BIN is a folder with its `initdb` and `postgres`.
#
#   scripts/parameters.sh table BIN...          what src/inventory/rules/parameters.tsv holds
#   scripts/parameters.sh answers FILE BIN...   each line of FILE (parameter, tab, value), and the major versions that take it
#
# Not as root, since PostgreSQL refuses that. No server listens on anything, and their folders are removed at the end.
set -eu
export LC_ALL=C
verb=${1:?table or answers}
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [ "$verb" = answers ]; then
    cut -f 1,2 "${1:?a file of parameters and values}" >"$work/asked"
    shift
fi

# One session of the server, which reads SQL from standard input, one statement a line.
server() { "$bin/postgres" --single -D "$work/$major" -c fsync=off -c log_line_prefix= postgres; }

for bin; do
    major=$("$bin/postgres" --version | sed 's/.*(PostgreSQL) \([0-9]*\).*/\1/')
    "$bin/initdb" -N -U postgres --locale=C -E UTF8 --auth=trust -D "$work/$major" >/dev/null
    if [ "$verb" = answers ]; then
        # ALTER SYSTEM judges a value as the reader of the configuration file does; what it refuses is in the log.
        awk -F '\t' -v q="'" '{ gsub(q, q q, $2); print "ALTER SYSTEM SET " $1 " = " q $2 q " /* line " NR " */;" }' "$work/asked" |
            server >/dev/null 2>"$work/log"
        sed -n 's/^STATEMENT:.* line \([0-9]*\) .*/\1/p' "$work/log" |
            awk -v major="$major" 'NR == FNR { refused[$1]; next } !(FNR in refused) { print FNR, major }' - "$work/asked" >>"$work/taken"
        continue
    fi
    # What is `internal` can be read and not set.
    echo "COPY (SELECT lower(name), CASE context WHEN 'internal' THEN context ELSE vartype END, unit, min_val, max_val, array_to_string(enumvals, ',')," \
        "CASE WHEN context = 'postmaster' THEN 'start' WHEN context IN ('internal', 'sighup') THEN 'server' ELSE 'session' END" \
        "FROM pg_settings WHERE name !~ '[.]') TO '$work/$major.settings' (NULL '');" | server >/dev/null 2>&1
    awk -F '\t' -v OFS='\t' -v major="$major" '
        # A server that was built without these libraries does not list their words.
        $2 == "enum" && $1 ~ /^(default_toast|wal)_compression$/ && $6 !~ /lz4/ { $6 = $6 ",lz4" }
        $2 == "enum" && $1 == "wal_compression" && $6 !~ /zstd/ { $6 = $6 ",zstd" }
        $1 == "io_method" && $6 !~ /io_uring/ { $6 = $6 ",io_uring" }
        $2 == "enum" { print major, $1, $7, $2, $6; next }
        $2 == "integer" || $2 == "real" { print major, $1, $7, $2, $3, $4, $5; next }
        { print major, $1, $7, $2 }' "$work/$major.settings" >>"$work/rows"
done

if [ "$verb" = answers ]; then
    awk -v OFS='\t' 'NR == FNR { majors[$1] = majors[$1] " " $2; next } { print $0, substr(majors[FNR], 2) }' "$work/taken" "$work/asked"
    exit
fi
echo "# Made by scripts/parameters.sh from PostgreSQL itself: name, first and last major version, when a value is read (start, server or session), type; then the words, or unit, least and most."
# One row for all versions that agree.
sort -t '	' -k 2,2 -k 1,1n "$work/rows" | awk -F '\t' -v OFS='\t' '
    function finish() { if (name != "") print name, first, last, rest }
    {
        same = $0
        sub(/^[^\t]*\t[^\t]*\t/, "", same)
        if ($2 != name || same != rest || $1 != last + 1) { finish(); name = $2; first = $1; rest = same }
        last = $1
    }
    END { finish() }'
