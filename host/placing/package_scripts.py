"""Keeps the scripts of other packages away from units that are our node's.

Debian's heartbeat, pacemaker and corosync stop, restart, enable and disable units of their names whenever they come, go
or are updated, and systemd can't tell them from people. They do it through three programs. Each of these is put aside,
with dpkg's knowledge, and a filter has its place. The filter needs nothing of our installation: no package could be
installed any more if it did and that were gone.

`policy-rc.d` is no way: it is the administrator's one file, which tools write and remove as they please, and it is not
asked whether a unit may be disabled.
"""

from __future__ import annotations

import os
from pathlib import Path

from host.placing.diversions import PACKAGE, Diversions
from host.placing.names import MACHINE, begun, below, locked, restore
from ipc.whole_files import replace_file

PROGRAMS = (Path("/usr/sbin/invoke-rc.d"), Path("/usr/bin/deb-systemd-invoke"), Path("/usr/bin/deb-systemd-helper"))
_ASIDE = ".distrib"
_OURS = "#!/bin/sh\n# Written by Pacekeeper: scripts of packages leave the units of its node alone.\n"
_FILTER = """\
# All else goes to the program that has this place otherwise; 'pacekeeper uninstall' puts that back.
program='{program}'
[ -n "$DPKG_MAINTSCRIPT_PACKAGE" ] || grep -qas /dpkg/info/ /proc/$PPID/cmdline || exec "$program" "$@"
case " $* " in
*" status "* | *" --query "* | *" is-enabled "* | *" was-enabled "* | *" debian-installed "*) exec "$program" "$@" ;;
esac

spared= others= action=
for word; do
    shift
    case ${{word%.service}} in
    heartbeat | pacemaker | corosync)
        # The second file: the node lives on this one, and would be stopped with it.
        if grep -qis pacekeeper "$DPKG_ROOT{units}/${{word%.service}}.service" \\
            "$DPKG_ROOT{units}/heartbeat.service.d/${{word%.service}}.conf"; then
            spared="$spared $word"
            continue
        fi
        ;;
    start | stop | restart) action=$word ;;
    esac
    case $word in *.*) others=yes ;; esac
    set -- "$@" "$word"
done
[ -z "$spared" ] || [ -z "$action" ] || echo "No $action of$spared: that is Pacekeeper's node on this machine." >&2
[ -n "$spared" ] && [ -z "$others" ] || exec "$program" "$@"
"""
_UNITS = Path("/etc/systemd/system")


def place(root: Path = MACHINE) -> None:
    """Put the filters in place, but not for a program that somebody else has diverted. Raises PlacingError.

    May be called again at any time, as `take_back`; the program's name never stands for nothing.
    """
    diversions = Diversions(root)
    with locked(root):
        listed = diversions.listed()
        for program in PROGRAMS:
            path, aside = below(root, program), Path(f"{program}{_ASIDE}")
            if not diversions.is_possible or not path.is_file():
                continue
            if program not in listed:
                diversions.add(program, aside)
            elif listed[program].package != PACKAGE:
                continue
            text = _OURS + _FILTER.format(program=below(root, aside), units=below(root, _UNITS))
            if not os.path.lexists(below(root, aside)):
                os.link(path, below(root, aside), follow_symlinks=False)
            if path.read_bytes() != text.encode():
                replace_file(begun(path), text.encode(), 0o755)
                begun(path).replace(path)


def take_back(root: Path = MACHINE) -> None:
    """Put the programs back. Raises PlacingError."""
    diversions = Diversions(root)
    with locked(root):
        for program, diversion in diversions.listed().items():
            if program in PROGRAMS and diversion.package == PACKAGE:
                begun(below(root, program)).unlink(missing_ok=True)
                restore(below(root, program), below(root, diversion.aside))
                diversions.remove(program)
