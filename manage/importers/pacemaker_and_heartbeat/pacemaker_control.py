"""Queries and controls the Corosync and Pacemaker on this machine through their own tools."""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

from cib.document import Document
from cib.values.attribute_names import UTILIZATION
from cib.values.scalars import is_false
from ipc import exit_codes
from ipc.files.optional_files import text_or_empty
from ipc.system.programs import ProgramResult, run_program, systemctl
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.importers.pacemaker_and_heartbeat import pacemaker_maintenance
from manage.importers.pacemaker_and_heartbeat.preflight import Sbd
from manage.nodes.joining.node_service_control import TIMEOUT_S
from stonith.sbd import SETTINGS, read_settings

PROGRAMS = Path("/usr/sbin")
ASIDE = ".distrib"
"""The suffix of a Pacemaker program that dpkg has diverted in favour of Pacekeeper's."""
UNITS = ("pacemaker", "corosync")
"""The systemd units, in the order in which they are stopped."""
RUNS_S_MAX = 120.0
_CONFIGURATION = "crm_config"


def read_cib() -> Document:
    """Return Pacemaker's CIB, including the status. Raises Failure."""
    return Document.from_bytes(_tool("cibadmin", "--query").raw_output, "Pacemaker's CIB")


def node_name() -> str:
    """Return Pacemaker's name for this node. Raises Failure."""
    return _tool("crm_node", "--name").output.strip()


def corosync_runtime() -> str:
    """Return Corosync's runtime keys as corosync-cmapctl prints them. Raises Failure."""
    return _tool("corosync-cmapctl", "runtime").output


def replace_configuration(document: Document) -> None:
    """Replace Pacemaker's configuration. Raises Failure."""
    section = document.section("configuration")
    assert section is not None
    _tool("cibadmin", "--replace", "--scope", "configuration", "--xml-pipe", given=document.to_bytes())


def merge_status(status: bytes) -> None:
    """Merge an XML fragment into Pacemaker's status section, unless it is empty. Raises Failure."""
    if status:
        _tool("cibadmin", "--modify", "--scope", "status", "--xml-pipe", given=status)


def set_option(name: str, value: str) -> None:
    """Set a cluster option in Pacemaker. Raises Failure."""
    _tool("crm_attribute", "--type", _CONFIGURATION, "--name", name, "--update", value)


def delete_option(name: str) -> None:
    """Delete a cluster option in Pacemaker. Raises Failure."""
    _tool("crm_attribute", "--type", _CONFIGURATION, "--name", name, "--delete")


def set_transient_attribute(name: str, value: str) -> None:
    """Set a transient attribute of this node in Pacemaker. Raises Failure."""
    if name.startswith(UTILIZATION):
        # attrd_updater has no --utilization before Pacemaker 2.1.6.
        _tool("crm_attribute", "-z", "--type", "status", "--name", name.removeprefix(UTILIZATION), "--update", value)
    else:
        _tool("attrd_updater", "--name", name, "--update", value)


def wait_until_idle() -> None:
    """Wait until Pacemaker has no pending actions. Raises Failure."""
    _tool("crm_resource", "--wait")


def put_nodes_in_maintenance(document: Document) -> None:
    """Set the maintenance attribute on every node in Pacemaker.

    Pacemaker then starts nothing during the migration, even if someone turns off the cluster-wide maintenance-mode.
    Raises Failure.
    """
    section = pacemaker_maintenance.nodes_section_xml(document)
    _tool("cibadmin", "--modify", "--scope", "nodes", "--xml-pipe", given=section)


def end_node_maintenance() -> None:
    """Remove the per-node maintenance attributes that were set in Pacemaker for the migration. Raises Failure."""
    if pacemaker_maintenance.is_set_in(read_cib()):
        _tool("cibadmin", "--delete-all", "--force", "--xpath", pacemaker_maintenance.ALL)


def running_sbd() -> Sbd | None:
    """Return the configuration of the local sbd, or None if it is not running."""
    if systemctl("is-active", "--quiet", "sbd", check=False).code:
        return None
    titles = run_program(["pgrep", "-ax", "sbd"], check=False).output
    return read_sbd(titles, text_or_empty(SETTINGS))


def read_sbd(titles: str, settings: str) -> Sbd:
    """Determine sbd's configuration from its process titles and its settings file. Source: sbd(8)."""
    values = read_settings(settings)
    has_option = any(re.match(r"-[a-zA-Z]*[Pc]", word) for word in values.get("SBD_OPTS", "").split())
    will = has_option or not is_false(values.get("SBD_PACEMAKER"))
    return Sbd("watcher: /" in titles, will or "watcher: Pacemaker" in titles or "watcher: Cluster" in titles)


def enabled_units() -> tuple[str, ...]:
    """Return which of the pacemaker and corosync units are enabled."""
    return tuple(unit for unit in UNITS if systemctl("is-enabled", "--quiet", unit, check=False).code == 0)


def stop(*, keeps_corosync: bool = False) -> None:
    """Stop Pacemaker and, unless `keeps_corosync` is set, Corosync.

    Disable both at boot. Resources keep running if the cluster is in maintenance mode. Raises Failure.
    """
    systemctl("disable", *UNITS, timeout_s=TIMEOUT_S)
    for unit in UNITS[:1] if keeps_corosync else UNITS:
        systemctl("stop", unit, timeout_s=TIMEOUT_S)


def start(starting_at_boot: Iterable[str]) -> None:
    """Enable the given units, start Corosync and Pacemaker, and wait for a DC. Raises Failure."""
    if units := [*starting_at_boot]:
        systemctl("enable", *units, timeout_s=TIMEOUT_S)
    systemctl("start", *reversed(UNITS), timeout_s=TIMEOUT_S)
    if not wait_for(_has_coordinator, RUNS_S_MAX, 0.5):
        raise Failure(exit_codes.TIMEOUT, f"Pacemaker was started but has not elected a DC after {RUNS_S_MAX:.0f} s")


def _has_coordinator() -> bool:
    try:
        root = read_cib().root
    except Failure:
        return False  # Pacemaker is still starting.
    return root.get("dc-uuid", "") not in ("", "0") and bool(root.findall("status/node_state[@crmd='online']"))


def _tool(name: str, *arguments: str, given: bytes = b"") -> ProgramResult:
    aside = PROGRAMS / f"{name}{ASIDE}"
    return run_program([aside if aside.exists() else PROGRAMS / name, *arguments], timeout_s=TIMEOUT_S, stdin=given)
