"""Names the systemd resources whose stop would end more with the installed version than with release 1.2."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, suppress

from ipc.agent_classes import KEEP_PARAMETER
from lrmd.systemd import drop_in
from lrmd.systemd.dbus_client import BusUnavailable, Systemd, SystemdRefusal
from lrmd.systemd.leftovers import keeps_processes
from lrmd.systemd.members import members_of
from lrmd.systemd.resource_units import UNIT_CLASSES, units_of
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, Finding
from manage.resources.agents.manual_operations import operation_on
from pengine.constants import PRIMITIVE
from pengine.working_set.cluster_model import Cluster, Node

_CODE = "upgrade.systemd-stop"


def about_systemd_units(cluster: Cluster, node: Node) -> Iterator[Finding]:
    """Report the resources on this node whose stop would also end leftover processes, or stop other units."""
    primitives = [each for each in node.running if each.kind == PRIMITIVE and each.standard in UNIT_CLASSES]
    if not primitives or not drop_in.UNITS.is_dir():
        return
    # Without the bus, the cluster runs no resource as a unit.
    with suppress(BusUnavailable), closing(Systemd()) as systemd:
        for each in primitives:
            (unit,) = units_of(each.standard, each.type)
            keep = operation_on(cluster, each, "stop", node).parameters.get(KEEP_PARAMETER, "")
            with suppress(SystemdRefusal):  # The name of an init script need not be a valid unit name.
                yield from _about_unit(systemd, unit, keep, each.base_id, node.name)


def _about_unit(systemd: Systemd, unit: str, keep: str, name: str, node: str) -> Iterator[Finding]:
    path = systemd.load(unit)
    if not drop_in.is_there(unit := systemd.name(path)):
        return  # The cluster runs the init script directly.
    members = members_of(systemd, unit, drop_in.recorded_units(unit)[1:])
    ended = [
        each
        for each in members.units
        if not keeps_processes(each, keep) and systemd.leaves_processes(systemd.load(each), each)
    ]
    if ended and not keep:
        yield Finding.of(
            RISK,
            _CODE,
            f"a stop of {name} would end all processes of {', '.join(ended)}",
            "the unit's KillMode= or SendSIGKILL= has let them outlive a stop until now",
            remedy=advise("If they must survive", "crm resource param", name, "set", KEEP_PARAMETER, "true"),
            resources=(name,),
            node=node,
        )
    stopped_before = systemd.related(path, "ConsistsOf", "BoundBy", *(["Triggers"] if unit.endswith(".timer") else []))
    added = [each for each in members.units[1:] if each not in stopped_before]
    added += [f"{each}*.service" for each in members.templates if not keeps_processes(f"{each}.service", keep)]
    if added:
        yield Finding.of(
            RISK,
            _CODE,
            f"a stop of {name} would also stop {', '.join(added)}",
            "a resource now includes the units that its unit triggers or groups",
            remedy=advise("If a unit must keep running, make it a resource of its own"),
            resources=(name,),
            node=node,
        )
