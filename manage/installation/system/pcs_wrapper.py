"""Wraps `pcs` so that its commands for adding or removing remote nodes print the equivalent `crm` command.

Those commands make pcsd set up Pacemaker Remote. Without the wrapper, they would ask for passwords and packages and
still not produce a working node.
"""

from __future__ import annotations

from pathlib import Path

from manage.installation.system import wrapper_scripts
from manage.installation.system.command_links import MACHINE, below

PROGRAM = Path("/usr/sbin/pcs")
_FILTER = """\
use 'crm cluster' to add and remove remote nodes.
# All other calls go to the original pcs, which 'pacekeeper take-back' restores.
program='{program}'
[ -x "$program" ] || {{ echo "pcs: the pcs package is not installed" >&2; exit 127; }}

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
add-remote) instead="'crm cluster add --remote $name', then run the printed command on the remote node" ;;
add-guest) instead="'crm cluster add --guest $name', then the printed command in the guest, \\
and then 'pcs resource meta RESOURCE remote-node=$name --force'" ;;
remove-remote | delete-remote | remove-guest | delete-guest) instead="'crm cluster remove $name'" ;;
*) exec "$program" "$@" ;;
esac
printf '%s\\n' "Error: '$verb' requires Pacemaker, but this cluster runs Pacekeeper. Run $instead." >&2
exit 1
"""


def place(root: Path = MACHINE) -> None:
    """If pcs is installed, wrap it so that its remote node commands print the equivalent `crm` command.

    Raises `InstallError`.
    """
    wrapper_scripts.place(root, {PROGRAM: _FILTER.format(program=below(root, wrapper_scripts.aside(PROGRAM)))})


def remove(root: Path = MACHINE) -> None:
    """Remove the wrapper and restore the original pcs. Raises `InstallError`."""
    wrapper_scripts.remove(root, (PROGRAM,))
