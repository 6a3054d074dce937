# made KIND WHAT: names what is made here before it is made, so that `destroy` takes away that and nothing else.
made() { mkdir -p /var/lib/quorate && chmod 0700 /var/lib/quorate && printf '%s\n' "$1 $2" >>/var/lib/quorate/made && flush /var/lib/quorate/made; }
