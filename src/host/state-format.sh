# Stops the command if the state in /var/lib/quorate has another format than $state_format. State without the file has format 1.
# Every command runs this, so it uses only shell built-ins.
state_mark=
{ read -r state_mark </var/lib/quorate/format; } 2>/dev/null
# shellcheck disable=SC2154 # from the line before this script
case ${state_mark%% *} in "" | "$state_format") ;; *) printf 'state format: %s' "$state_mark"; exit 93 ;; esac
