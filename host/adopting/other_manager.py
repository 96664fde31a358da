"""The running Corosync and Pacemaker of this machine, by their own tools."""

from __future__ import annotations

import re
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path

from cib.document import Document
from cib.values.scalars import is_false
from host.adopting import pacemaker_marks
from host.adopting.objections import Sbd
from host.joining.service import run_program
from ipc import exit_codes
from manage.ground.failure import Failure
from stonith.sbd import SETTINGS, read_settings

PROGRAMS = Path("/usr/sbin")
ASIDE = ".distrib"
"""Where dpkg keeps their file while ours has its place."""
UNITS = ("pacemaker", "corosync")
"""In the order in which they are stopped."""
RUNS_S_MAX = 120.0
_LOOK_S = 0.5
_CONFIGURATION = "crm_config"


def read_cib() -> Document:
    """The CIB with its status. Raises Failure."""
    return Document.from_bytes(_tool("cibadmin", "--query").encode(), "Pacemaker's CIB")


def corosync_runtime() -> str:
    """What the running Corosync knows beyond its file. Raises Failure."""
    return _tool("corosync-cmapctl", "runtime")


def replace_configuration(document: Document) -> None:
    """Give Pacemaker another configuration. Raises Failure."""
    section = document.section("configuration")
    assert section is not None
    _tool("cibadmin", "--replace", "--scope", "configuration", "--xml-pipe", given=document.to_bytes().decode())


def merge_status(status: bytes) -> None:
    """Add this to the status, if it is anything. Raises Failure."""
    if status:
        _tool("cibadmin", "--modify", "--scope", "status", "--xml-pipe", given=status.decode())


def set_option(name: str, value: str) -> None:
    """Let an option of the cluster have a value. Raises Failure."""
    _tool("crm_attribute", "--type", _CONFIGURATION, "--name", name, "--update", value)


def forget_option(name: str) -> None:
    """Let an option have no value. Raises Failure."""
    _tool("crm_attribute", "--type", _CONFIGURATION, "--name", name, "--delete")


def note(name: str, value: str) -> None:
    """Note something of this node, as agents do. Raises Failure."""
    _tool("attrd_updater", "--name", name, "--update", value)


def wait_until_idle() -> None:
    """Return when Pacemaker does nothing any more. Raises Failure."""
    _tool("crm_resource", "--wait")


def mark(document: Document) -> None:
    """Let it start nothing on any of these nodes, whether or not it is in maintenance mode. Raises Failure."""
    _tool("cibadmin", "--modify", "--scope", "nodes", "--xml-pipe", given=pacemaker_marks.marking(document).decode())


def unmark() -> None:
    """Undo `mark`. Raises Failure."""
    if pacemaker_marks.are_in(read_cib()):
        _tool("cibadmin", "--delete-all", "--force", "--xpath", pacemaker_marks.ALL)


def sbd() -> Sbd | None:
    """None: it does not run here."""
    if _systemctl("is-active", "--quiet", "sbd").returncode:
        return None
    titles = subprocess.run(["pgrep", "-ax", "sbd"], capture_output=True, text=True, check=False).stdout
    try:
        return read_sbd(titles, Path(SETTINGS).read_text("utf-8", "replace"))
    except OSError:
        return read_sbd(titles, "")


def read_sbd(titles: str, settings: str) -> Sbd:
    """From how its processes call themselves, and its file. Source: sbd(8)."""
    values = read_settings(settings)
    has_option = any(re.match(r"-[a-zA-Z]*[Pc]", word) for word in values.get("SBD_OPTS", "").split())
    will = has_option or not is_false(values.get("SBD_PACEMAKER"))
    return Sbd("watcher: /" in titles, will or "watcher: Pacemaker" in titles or "watcher: Cluster" in titles)


def enabled() -> tuple[str, ...]:
    """Those of the two that start with the machine."""
    return tuple(unit for unit in UNITS if _systemctl("is-enabled", "--quiet", unit).returncode == 0)


def stop(*, keeps_corosync: bool = False) -> None:
    """Stop both, or Pacemaker alone, and let neither start with the machine by itself. Raises Failure.

    In maintenance the services go on.
    """
    run_program(["systemctl", "disable", *UNITS])
    for unit in UNITS[:1] if keeps_corosync else UNITS:
        run_program(["systemctl", "stop", unit])


def start(starting_at_boot: Iterable[str]) -> None:
    """Start both again, and wait until Pacemaker has a coordinator. Raises Failure."""
    if units := [*starting_at_boot]:
        run_program(["systemctl", "enable", *units])
    run_program(["systemctl", "start", *reversed(UNITS)])
    until = time.monotonic() + RUNS_S_MAX
    while not _has_coordinator():
        if time.monotonic() > until:
            raise Failure(exit_codes.TIMEOUT, f"Pacemaker was started, and has no DC after {RUNS_S_MAX:.0f} s")
        time.sleep(_LOOK_S)


def _has_coordinator() -> bool:
    try:
        root = read_cib().root
    except Failure:
        return False  # it is starting
    return root.get("dc-uuid", "") not in ("", "0") and bool(root.findall("status/node_state[@crmd='online']"))


def _tool(name: str, *arguments: str, given: str = "") -> str:
    aside = PROGRAMS / f"{name}{ASIDE}"
    return run_program([str(aside if aside.exists() else PROGRAMS / name), *arguments], given)


def _systemctl(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["systemctl", *arguments], capture_output=True, text=True, check=False)
