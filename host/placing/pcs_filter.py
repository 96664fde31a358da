"""Wraps `pcs` so that its commands for adding or removing remote nodes print the equivalent `crm` command.

Those commands make pcsd set up Pacemaker Remote. Without the wrapper, they would ask for passwords and packages and
still not produce a working node.
"""

from __future__ import annotations

from pathlib import Path

from host.placing import filters
from host.placing.names import MACHINE, below

PROGRAM = Path("/usr/sbin/pcs")
_FILTER = """\
remote nodes come and go by 'crm cluster'.
# All else goes to pcs itself; 'pacekeeper take-back' puts that back.
program='{program}'
[ -x "$program" ] || {{ echo "pcs: its package is not installed" >&2; exit 127; }}

words= verb= name=
for word; do
    case $word in
    -f* | -h | --help) exec "$program" "$@" ;;
    -*) ;;
    *) if [ "$words" != "cluster node " ]; then words="$words$word "
       elif [ -z "$verb" ]; then verb=$word
       else name=${{name:-$word}}; fi ;;
    esac
done
name=${{name:-NAME}}
case $verb in
add-remote) instead="'crm cluster add --remote $name', and on the machine the line that this prints" ;;
add-guest) instead="'crm cluster add --guest $name', in the guest the line that this prints, \\
and 'pcs resource meta RESOURCE remote-node=$name --force'" ;;
remove-remote | delete-remote | remove-guest | delete-guest) instead="'crm cluster remove $name'" ;;
*) exec "$program" "$@" ;;
esac
printf '%s\\n' "Error: '$verb' is for Pacemaker's daemon, and this cluster is Pacekeeper's. Enter $instead." >&2
exit 1
"""


def place(root: Path = MACHINE) -> None:
    """Install the wrapper if pcs is installed. Raises `PlacingError`."""
    filters.place(root, {PROGRAM: _FILTER.format(program=below(root, filters.aside(PROGRAM)))})


def take_back(root: Path = MACHINE) -> None:
    """Remove the wrapper and restore the original pcs. Raises `PlacingError`."""
    filters.take_back(root, (PROGRAM,))
