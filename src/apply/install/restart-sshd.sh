# Restarts sshd, unless the host uses another SSH server. The units of both families leave open connections running.
for unit in sshd.service ssh.service; do
    if systemctl -q is-active "$unit" || systemctl -q is-enabled "$unit" 2>/dev/null; then
        systemctl reset-failed "$unit"
        exec systemctl restart "$unit"
    fi
done
