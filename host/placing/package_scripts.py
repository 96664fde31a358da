"""Keeps the scripts of other packages away from units that are our node's.

Debian's heartbeat, pacemaker and corosync stop, restart, enable and disable units of their names whenever they come, go
or are updated, and systemd can't tell them from people. They do it through three programs. Each of these is put aside,
with dpkg's knowledge, and a filter has its place. The filter needs nothing of our installation: no package could be
installed any more if it did and that were gone.

`policy-rc.d` is no way: it is the administrator's one file, which tools write and remove as they please, and it is not
asked whether a unit may be disabled.
"""

from __future__ import annotations

from pathlib import Path

from host.placing import filters
from host.placing.names import MACHINE, below

PROGRAMS = (Path("/usr/sbin/invoke-rc.d"), Path("/usr/bin/deb-systemd-invoke"), Path("/usr/bin/deb-systemd-helper"))
_FILTER = """\
scripts of packages leave the units of its node alone.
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
    """Put the filters in place, but not for a program that somebody else has diverted. Raises PlacingError."""
    units = below(root, _UNITS)
    filters.place(
        root, {each: _FILTER.format(program=below(root, filters.aside(each)), units=units) for each in PROGRAMS}
    )


def take_back(root: Path = MACHINE) -> None:
    """Put the programs back. Raises PlacingError."""
    filters.take_back(root, PROGRAMS)
