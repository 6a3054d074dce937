# Fails if the running OpenSSH server would not start again. The host may use another SSH server.
for unit in sshd.service ssh.service; do
    if systemctl -q is-active "$unit"; then exec /usr/sbin/sshd -t; fi
done
