# Precedes the scripts that update the operating system. They run as a job, which the host stops if it reports no progress.
export PATH="${PATH:+$PATH:}/usr/sbin:/usr/bin:/sbin:/bin" LC_ALL=C.UTF-8
# Reports the size of the package manager's log until the script exits.
# shellcheck disable=SC2154 # `log` is the caller's
report_progress() {
    while sleep 5 && size=$(wc -c <"$log"); do echo "update $size"; done >>"$QUORATE_PROGRESS" 2>/dev/null 9<&- &
}
