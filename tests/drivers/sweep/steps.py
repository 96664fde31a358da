"""The table of steps, with the disruption that each one justifies."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Literal

from lab.simulator.nodes.machine import SimulatedMachine
from tests.drivers.sweep import edits, faults, verdicts
from tests.drivers.sweep.case import Case
from tests.drivers.sweep.setups import APP, IDLE, OTHER, RENAMED, VM
from tests.drivers.sweep.verdicts import Waiting

Action = Callable[[Case], bool]
_APPLY = "configure apply --wait --timeout 30s"
_PACE_MS = 1000
_RESOURCE_STATE = ("stop", "rscmaint", "unmanage")


@dataclass(frozen=True)
class Step:
    """A command or a fault."""

    action: str | Action
    """A `crm` command line with placeholders, or a function that returns whether the step took place."""
    commands: tuple[str, ...] = ()
    """The commands that the function runs, or whose requests it sends."""
    applies: Action = lambda _case: True
    stops: tuple[str, ...] = ()
    """The subjects that may be stopped on any node."""
    evacuates: bool = False
    """Whether everything on the host may be stopped."""
    lasts: bool = False
    """Whether the step is a request that holds until it is undone. See `Oracle.requests`."""
    undoes: tuple[str, ...] = ()
    insists: bool = False
    """Whether a refused command is repeated with -F."""
    settles: bool = True
    """Whether the next step waits for an idle cluster, if the moment is `idle`."""


def _on(target: Literal["host", "spare", "carrier", "dc"], fault: Callable[[Case, SimulatedMachine], bool]) -> Action:
    def action(case: Case) -> bool:
        machine = case.site.cluster.dc() if target == "dc" else case.site.machines.get(getattr(case, target))
        return machine is not None and fault(case, machine)

    return action


def _wait(case: Case) -> bool:
    case.site.run(30_000)
    return True


def _has_connection(case: Case) -> bool:
    return bool(case.setup.connection)


def _has_parent(case: Case) -> bool:
    return case.top != case.name


def _is_bundled(case: Case) -> bool:
    return case.setup.kind == "bundle" and _has_parent(case)


def _can_dissolve(case: Case) -> bool:
    """Exclude a bundle, which is deleted with its primitive, and a clone whose dependent could never run again."""
    return case.setup.kind not in ("bundle", "dependent") and _has_parent(case)


def _is_promotable(case: Case) -> bool:
    return case.setup.is_promotable


def _standby_spare(case: Case) -> bool:
    case.oracle.allow_evacuation(case.spare)
    faults.allow_failed_migration(case)
    return case.admin.crm(f"node standby {case.spare}")


_interrupting = partial(Step, stops=(APP,))
WAITING = {
    "restart": _interrupting(Waiting("resource restart {top}", verdicts.is_restarted, preview=""), undoes=("stop",)),
    "relocate": _interrupting(Waiting("resource move {top} {spare}", verdicts.runs_on_spare, is_atomic=True)),
    "moveaway": _interrupting(Waiting("resource move {top}", verdicts.runs_elsewhere, is_atomic=True)),
    "w-ban": _interrupting(Waiting("resource ban {top} {host}", verdicts.has_left_host)),
    "w-start": Step(Waiting("resource start {top}", verdicts.runs), undoes=("stop", "demote")),
    "w-stop": _interrupting(Waiting("resource stop {top}", verdicts.is_stopped), lasts=True),
    "w-promote": Step(
        Waiting("resource promote {top}", verdicts.runs), applies=_is_promotable, undoes=("stop", "demote")
    ),
    "w-demote": _interrupting(
        Waiting("resource demote {top}", verdicts.is_demoted), applies=_is_promotable, lasts=True, undoes=("stop",)
    ),
    "w-standby": Step(Waiting("node standby {host}", verdicts.host_is_empty), lasts=True, evacuates=True),
    "w-resume": Step(partial(edits.resume, waits=True)),
    "w-commit": _interrupting(Waiting("configure load update", verdicts.nothing_lost, edit=edits.with_pin)),
    "w-pin": _interrupting(Waiting(_APPLY, verdicts.nothing_lost, "--check", edits.with_pin)),
    "w-param": _interrupting(Waiting(_APPLY, verdicts.nothing_lost, "--check", edits.with_new_parameter)),
}
"""The steps whose exit codes and previews are checked. With the prefix `w-`, a step makes the request of that name."""
STEPS = {
    # Management
    "maint": Step("maintenance on", lasts=True),
    "rscmaint": Step("maintenance on {top}", lasts=True),
    "nodemaint": Step("node maintenance {host}", lasts=True),
    "unmanage": Step("resource unmanage {top}", lasts=True),
    "resume": Step(edits.resume, ("maintenance off", "node ready", "resource manage")),
    "standby": Step("node standby {host}", lasts=True, evacuates=True),
    "stop": Step("resource stop {top}", lasts=True, stops=(APP,)),
    "connstop": Step("resource stop {connection}", applies=_has_connection, lasts=True, stops=(VM,), evacuates=True),
    "enable": Step(edits.enable, ("resource start", "node online")),
    "sparestandby": Step(_standby_spare),
    "move": Step(lambda case: case.move(case.spare), ("configure location",)),
    "demote": Step(
        "resource demote {top}",
        applies=_is_promotable,
        lasts=True,
        stops=(APP,),
        undoes=("stop",),
    ),
    **WAITING,
    # History
    "cleanup": Step("resource cleanup"),
    "cleanup-app": Step(f"resource cleanup {APP}"),
    "refresh": Step("resource refresh"),
    "refresh-app": Step(f"resource refresh {APP}"),
    "refresh-host": Step("resource refresh {name} {host}"),
    # Definitions
    "param": Step("resource param {name} set note {now}", stops=(APP,)),
    "readdress": Step("resource param {name} set svc B{now}", stops=(APP,)),
    "swap": Step(edits.swap_services, ("configure set", "configure commit"), stops=(APP, OTHER)),
    "passon": Step(edits.pass_service_on, ("configure apply",), stops=(APP, OTHER)),
    "agent": Step(edits.change_agent, ("configure load",), stops=(APP,)),
    "rename": Step("configure rename {name} {new}", stops=(APP,), undoes=("rscmaint", "unmanage"), insists=True),
    "delete": Step("configure delete {name}", stops=(APP,), undoes=_RESOURCE_STATE, insists=True),
    "create": Step(partial(edits.create, APP), ("configure primitive", "configure bundle")),
    "create2": Step(partial(edits.create, RENAMED)),
    "group": Step("configure group wrap {name}", applies=lambda case: not _has_parent(case)),
    "clone": Step("configure clone copies {top}", applies=lambda case: not case.setup.is_promotable),
    "unwrap": Step("configure delete {top}", applies=_can_dissolve, stops=(APP,), insists=True),
    "unbundle": Step("configure delete {top}", applies=_is_bundled, stops=(APP,), undoes=_RESOURCE_STATE, insists=True),
    "conndelete": Step(
        "configure delete {connection}", applies=_has_connection, stops=(VM,), evacuates=True, insists=True
    ),
    "nodedelete": Step("node delete {host}", evacuates=True),
    # Raw CIB requests
    "restore": Step(
        edits.restore, ("cibadmin",), undoes=(*_RESOURCE_STATE, "maint", "nodemaint", "standby", "connstop")
    ),
    "erase-state": Step(partial(edits.erase, "/cib/status/node_state[@uname='{host}']")),
    "erase-lrm": Step(partial(edits.erase, "/cib/status/node_state[@uname='{host}']/lrm")),
    "erase-node": Step(
        partial(edits.erase, "/cib/configuration/nodes/node[@uname='{host}']"),
        evacuates=True,
        undoes=("nodemaint", "standby"),
    ),
    # Planned work on nodes
    "nodestop": Step(_on("host", faults.stop_node)),
    "sparestop": Step(_on("spare", faults.stop_node)),
    "carrierstop": Step(_on("carrier", faults.stop_node)),
    "nodestart": Step(faults.start_nodes),
    "noderestart": Step(_on("host", faults.restart_node)),
    "allrestart": Step(faults.restart_cluster),
    "restrestart": Step(_on("host", faults.restart_without)),
    "fence": Step(_on("host", faults.fence), ("node fence",)),
    "confirm": Step(_on("host", faults.confirm_down), ("node clearstate",)),
    "handmove": Step(faults.move_by_hand),
    # Faults
    "crash": Step(partial(faults.fail, "")),
    "failmonitor": Step(partial(faults.fail, "monitor")),
    "failstart": Step(partial(faults.fail, "start")),
    "failstop": Step(partial(faults.fail, "stop")),
    "badspare": Step(partial(faults.break_targets, everywhere=False)),
    "badothers": Step(partial(faults.break_targets, everywhere=True)),
    "power": Step(_on("host", faults.cut_power)),
    "dcloss": Step(_on("dc", faults.cut_power)),
    "carrierloss": Step(_on("carrier", faults.cut_power)),
    "cut": Step(_on("host", faults.isolate)),
    "hang": Step(_on("host", faults.hang), settles=False),
    "nofence": Step(faults.break_fencing),
    "crmd": Step(_on("host", partial(faults.kill, "crmd"))),
    "dccrmd": Step(_on("dc", partial(faults.kill, "crmd"))),
    "lrmd": Step(_on("host", partial(faults.kill, "lrmd"))),
    "wait": Step(_wait),
}


def perform(case: Case, name: str) -> bool:
    """Perform a step, and return whether it took place. Otherwise the case must be discarded."""
    step, oracle, console = STEPS[name], case.oracle, case.site.console()
    case.site.log(f"--- {name}")
    if console is None or name in oracle.requests or not step.applies(case):
        return False
    oracle.requests -= set(step.undoes)
    for subject in step.stops:
        oracle.allow_stop(subject)
    if step.evacuates:
        oracle.allow_evacuation(case.host)
        faults.allow_failed_migration(case)
    epoch = console.version()[:2]
    succeeded = _act(case, step)
    if not succeeded and console.version()[:2] == epoch:
        return False
    if step.lasts and succeeded:
        oracle.requests.add(name.removeprefix("w-"))
    if case.setup.moment == IDLE and step.settles:
        case.site.settle()
    else:
        case.site.run(_PACE_MS)
    return True


def _act(case: Case, step: Step) -> bool:
    if not isinstance(step.action, str):
        return step.action(case)
    line = case.expand(step.action)
    return case.admin.crm(line) or (step.insists and case.admin.crm(line, force=True))
