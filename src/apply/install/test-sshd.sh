# Prints why sshd would not start, or nothing if it would.
said=$(/usr/sbin/sshd -t 2>&1) || printf '%s\n' "${said:-sshd -t: exit code $?}"
