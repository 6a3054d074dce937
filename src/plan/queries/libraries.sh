# Prints the versions of glibc and ICU, the checksums of the two parts of C.UTF-8, and whether PostgreSQL runs with replaced libraries.
# Arguments: the directory of PostgreSQL's programs, and its data directory. A hyphen is an unknown value.
word() { printf '%s ' "${1:--}"; }
word "$(getconf GNU_LIBC_VERSION 2>/dev/null | cut -d' ' -f2)"
word "$(ldd "$1/postgres" 2>/dev/null | sed -n 's/^[[:space:]]*libicui18n\.so\.\([0-9]*\) .*/\1/p')"
for part in LC_COLLATE LC_CTYPE; do
    file=/usr/lib/locale/C.utf8/$part
    [ -e "$file" ] || file=/usr/lib/locale/C.UTF-8/$part
    word "$(sha256sum "$file" 2>/dev/null | cut -c1-12)"
done
echo
pid=
{ read -r pid <"$2/postmaster.pid"; } 2>/dev/null
if [ -n "$pid" ] && grep -qsE '/(libc[.-][^/]*|libicui18n[^/]*|bin/postgres[^/]*) \(deleted\)$' "/proc/$pid/maps"; then echo replaced; fi
