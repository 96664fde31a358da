"""Prevents other packages' maintainer scripts from stopping or disabling this node's units.

Debian's heartbeat, pacemaker and corosync packages control the units with those names on installation, upgrade and
removal. systemd cannot distinguish this from an administrator's request. The scripts use three programs, each of which
is diverted and wrapped. The wrappers do not depend on Pacekeeper, because a broken wrapper would block all package
installations.

`policy-rc.d` is unsuitable. It is a single file that administrators and tools replace freely, and it is not consulted
when a unit is disabled.
"""

from __future__ import annotations

from pathlib import Path

from manage.installation.system import wrapper_scripts
from manage.installation.system.command_links import MACHINE, below

PROGRAMS = (Path("/usr/sbin/invoke-rc.d"), Path("/usr/bin/deb-systemd-invoke"), Path("/usr/bin/deb-systemd-helper"))
_FILTER = """\
stops package scripts from changing the cluster node's units.
# All other calls go to the original program, which 'pacekeeper uninstall' restores.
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
        # The second file exists if the node requires this unit and would stop with it.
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
[ -z "$spared" ] || [ -z "$action" ] || echo "Skipping $action of$spared, which controls this Pacekeeper node." >&2
[ -n "$spared" ] && [ -z "$others" ] || exec "$program" "$@"
"""
_UNITS = Path("/etc/systemd/system")


def place(root: Path = MACHINE) -> None:
    """Install wrappers that keep other packages' maintainer scripts from stopping or disabling the cluster's units.

    Programs that someone else has diverted are skipped. Raises `InstallError`.
    """
    units = below(root, _UNITS)
    wrapper_scripts.place(
        root, {each: _FILTER.format(program=below(root, wrapper_scripts.aside(each)), units=units) for each in PROGRAMS}
    )


def remove(root: Path = MACHINE) -> None:
    """Remove the wrappers around the programs that maintainer scripts use to control units, and restore the originals.

    Raises `InstallError`.
    """
    wrapper_scripts.remove(root, PROGRAMS)
