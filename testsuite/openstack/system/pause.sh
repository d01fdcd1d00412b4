# Stops the services whose names begin with the argument, until the input ends.
set -euo pipefail

groups=$(sed 's/^/-/' "/state/groups/$1"*)
trap 'kill -CONT -- $groups' EXIT
kill -STOP -- $groups
echo paused
cat >/dev/null
