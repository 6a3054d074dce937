# Argument: a Python program, then its arguments. Prepares the arguments for the script that follows this one, so that Patroni's interpreter
# runs the program with the directory of PostgreSQL's binaries as its first argument.
read -r interpreter binaries </var/lib/quorate/probing || exit 1
source=$1
shift
cd / || exit 1
set -- "$interpreter" -I -c "$source" "$binaries" "$@"
