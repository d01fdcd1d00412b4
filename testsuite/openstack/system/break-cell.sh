# Locks the table of servers in the cell's database, and kills each connection that waits for it, until the input ends.
set -euo pipefail

coproc mariadb --no-defaults -S /tmp/db.sock --skip-column-names --unbuffered --force 2>/dev/null
trap 'exec {COPROC[1]}>&-; wait' EXIT
# ask runs a statement on the connection that holds the lock, and reads the one row of its answer.
ask() {
	echo "$1" >&"${COPROC[1]}"
	read -r row <&"${COPROC[0]}"
}

ask 'lock tables nova.instances write; select 1;'
echo broken
# read fails with a status above 128 when its time is over.
while read -r -t 0.2 _ || (($? > 128)); do
	ask "select coalesce(group_concat('kill ', id, ';' separator ''), '') from information_schema.processlist where state like 'Waiting for table%';"
	echo "$row" >&"${COPROC[1]}"
done
