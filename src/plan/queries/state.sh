# To tell of a unit takes systemd longer than all else here. On a host of ours nobody asks more of some than whether they are masked.
# shellcheck disable=SC3013 # the shells of all systems know it
is_masked() { [ -e /var/lib/quorate/cluster ] && [ "/etc/systemd/system/$1" -ef /dev/null ]; }
# Sorts the arguments into lists of quoted words, so that any path survives.
paths= files= accounts= wanted= programs= links= units= masked= data= identities= labels= trees= booleans=
while [ $# -gt 1 ]; do
    # A fork for each word would cost more than all answers together.
    case $2 in *\'*) word=$(printf "%s" "$2" | sed "s/'/'\\\\''/g") ;; *) word=$2 ;; esac
    case $1 in
    path) paths="$paths '$word'" ;;
    file) files="$files '$word'" ;;
    account) accounts="$accounts '$word'" ;;
    package) wanted="$wanted '$word'" ;;
    program) programs="$programs '$word'" ;;
    link) links="$links '$word'" ;;
    unit) if is_masked "$2"; then masked="$masked $2"; else units="$units '$word'"; fi ;;
    service) units="$units '$word'" ;;
    data) data="$data '$word'" ;;
    identity) identities="$identities '$word'" ;;
    label) labels="$labels '$word'" ;;
    tree) trees="$trees '$word'" ;;
    boolean) booleans="$booleans '$word'" ;;
    esac
    shift 2
done
newline='
'
# Which of its arguments hold something, into $held. Only a folder that surely is empty counts as empty: one that can't be read may
# hold anything.
hold() {
    held= mounts= empty=$(find -H "$@" -maxdepth 0 -type d -empty 2>/dev/null)
    for d; do
        case "$newline$empty$newline" in *"$newline$d$newline"*) continue ;; esac
        [ -e "$d" ] || continue
        # A member of etcd without a log has nothing to start from: it was refused when it joined. What was set aside beside it is no data of it.
        if [ -d "$d/member" ] || [ -d "$d/removed" ] || [ -d "$d/before-recovery" ]; then
            set -- "$d"/member/wal/*.wal
            [ -e "$1" ] || continue
        fi
        held="$held$d$newline"
        # What a new file system has in it: the folder is where a disk is mounted.
        [ -d "$d/lost+found" ] || continue
        set -- "$d"/*
        [ $# -gt 1 ] || mounts="$mounts$d$newline"
    done
}
# The marks in each program's folder: the checksum of its archive, and the system that it was built for.
mark() {
    marked='' built=''
    for p; do
        if { read -r sum <"$p/.quorate-sum"; } 2>/dev/null; then marked="$marked$sum $p$newline"; fi
        system=
        { read -r system <"$p/.quorate-build"; } 2>/dev/null
        [ -z "$system" ] || built="$built$system $p$newline"
    done
}
# What SELinux's policy would label otherwise; nothing is changed. The last " from " is the tool's own.
mislabelled() { restorecon -n -v -i "$@" | sed -n 's/^Would relabel \(.*\) from [^ ]* to [^ ]*$/\1/p'; }
off() { for b; do case $(getsebool "$b") in *' on') ;; *) echo "$b" ;; esac; done; }
clocks
# shellcheck disable=SC2086,SC2154 # a list of words, from the lines before this script
files $kept inventory /var/lib/quorate/generations/current/inventory.yml
# Beside what is asked for: when we last made a unit reload, since when a restart of it is due, what a change under way replaced, and
# the journal, which grows with every run that changes something here.
also='/run/quorate/reloaded/* /run/quorate/restart/* /var/lib/quorate/undo/* /var/lib/quorate/journal'
eval "section entries stat -c '%U %G %a %s %F|%.9Y|%n' -- $paths $also"
eval "section sums sha256sum -- $files"
[ -z "$accounts" ] || eval "section accounts getent passwd $accounts"
[ -z "$wanted" ] || eval "section packages packages $wanted"
eval "mark $programs"
say programs "$marked"
say builds "$built"
units() {
    systemctl show "$@"
    for unit in $masked; do printf '\nId=%s\nLoadState=masked\n' "$unit"; done
}
eval "section units units -p Id,LoadState,ActiveState,UnitFileState,MainPID,NRestarts,NeedDaemonReload,ExecMainStartTimestampMonotonic,DropInPaths $units"
# What each unit's process was started from: the program, or for a script its interpreter by the name it was called with.
set -f
IFS=$newline
processes=
# shellcheck disable=SC2154 # the output of the section before, which `section` leaves behind
for line in $s_out; do
    case $line in MainPID=0) ;; MainPID=*) processes="$processes /proc/${line#*=}/exe" ;; esac
done
# Where links lead: ours, the one to the current generation, and the kernel's from a process to its program.
eval "section links find $links /var/lib/quorate/generations/current $processes -maxdepth 0 -type l -printf '%p -> %l\\n'"
for line in $s_out; do
    # Its words are ended by NULs, which a shell drops; -v shows them.
    case $line in /proc/*' -> '*/python*) line=${line%%/exe *} && section "words:$line" cat -v "$line/cmdline" ;; esac
done
# What a database was made as, by its Patroni's file; nothing where its data folder is empty.
folder= made=
[ -z "$identities" ] || made=$(eval "grep -hE '^(scope|namespace|name|  data_dir|  bin_dir): ' $identities" 2>/dev/null)
for line in $made; do
    # postgres can write that file, and find takes words of its own where it expects paths.
    case $line in "  data_dir: '/"*"'") folder=${line#*\'} folder=${folder%\'} ;; esac
done
set +f
unset IFS
eval "hold $data \"\$folder\""
say data "$held"
[ -z "$mounts" ] || say mounts "$mounts"
case "$newline$held" in *"$newline$folder$newline"*) say identity "$made" ;; esac
[ -z "$labels" ] || eval "section labels mislabelled -- $labels"
[ -z "$trees" ] || eval "section trees mislabelled -R -- $trees"
[ -z "$booleans" ] || eval "section booleans off $booleans"
