# Fails if a file of the current generation has another content, owner or mode than the generation recorded. Otherwise prints the
# checksum of the generation's inventory, and the list of everything that the generation's release installed.
cd /var/lib/quorate/generations/current && sha256sum --check --status sums || exit 1
attributes() { cut -c 67- sums | sed "s|^|$1|" | xargs -d '\n' stat -c '%u %g %a'; }
live=$(attributes "") && recorded=$(attributes files) && [ "$live" = "$recorded" ] || exit 1
# Earlier releases keep that list in `question`, which this release removes.
list=/var/lib/quorate/question
[ -e $list ] || list=/var/lib/quorate/installed
sha256sum <inventory.yml && cat $list
