"""The steps that act on machines, daemons and services. Each returns False if it does not apply."""

from __future__ import annotations

from lab.simulator.nodes.machine import SimulatedMachine
from tests.drivers.sweep.case import SLOW_MS, Case
from tests.drivers.sweep.oracle import POWER_CUT
from tests.drivers.sweep.setups import APP, IDLE, MONITOR_MS, REMOTE, TAIL, VM
from tests.drivers.sweep.site import DEADTIME_MS

_SHUTDOWN_MS = 30_000


def stop_node(case: Case, machine: SimulatedMachine) -> bool:
    """Stop the cluster software cleanly. The machine stays on, and keeps its unmanaged services."""
    if not (case.site.is_reachable(machine) and machine.wanted):
        return False
    machine.stop_messaging()
    case.oracle.allow_managed_stops(machine.name)
    _allow_consequences(case, machine)
    return True


def restart_node(case: Case, machine: SimulatedMachine) -> bool:
    return _restart(case, [machine], [machine])


def restart_cluster(case: Case) -> bool:
    members = case.site.reachable_members()
    return _restart(case, members, members)


def restart_without(case: Case, machine: SimulatedMachine) -> bool:
    """Stop the whole cluster, and start it without one node."""
    members = [each for each in case.site.reachable_members() if each is not machine]
    return case.site.is_reachable(machine) and _restart(case, [machine, *members], members)


def _restart(case: Case, stopped: list[SimulatedMachine], started: list[SimulatedMachine]) -> bool:
    if not [each for each in stopped if stop_node(case, each)]:
        return False
    case.site.run_until(
        lambda: not any(each.messaging or each.controller or each.executor for each in stopped), _SHUTDOWN_MS
    )
    if not case.site.reachable_members():
        for machine in case.site.machines.values():
            is_disabled = machine.name == REMOTE and "connstop" in case.oracle.requests
            if is_disabled or (not machine.wanted and machine not in started):
                case.oracle.allow_fencing(machine.name)  # Startup fencing.
    for machine in started:
        machine.start_messaging()
    case.site.run_until(case.site.has_quorum, 5 * DEADTIME_MS)
    return True


def start_nodes(case: Case) -> bool:
    """Boot all configured nodes, and start their cluster software."""
    site = case.site
    down = [each for each in site.machines.values() if not each.messaging and site.is_configured(each.name)]
    for machine in down:
        if machine.powered:
            machine.start_messaging()
        else:
            machine.power_on()
    return any(each.powered for each in down)


def cut_power(case: Case, machine: SimulatedMachine) -> bool:
    if not machine.powered:
        return False
    machine.power_off(POWER_CUT)
    if machine.name == REMOTE:
        for instance in [each for each in case.site.services.instances if each.subject == VM]:
            case.site.services.end(instance)
    _lose(case, machine, waits=case.setup.moment == IDLE)
    return True


def isolate(case: Case, machine: SimulatedMachine) -> bool:
    if not case.site.is_reachable(machine):
        return False
    case.site.isolated.add(machine.name)
    for other in case.site.machines:
        if other != machine.name:
            case.site.cluster.network.cut(machine.name, other)
            case.site.cluster.network.cut(other, machine.name)
            if case.setup.variant == "two":
                case.oracle.allow_fencing(other)  # Either node may win the fence race.
    _lose(case, machine, waits=case.setup.moment == IDLE)
    return True


def hang(case: Case, machine: SimulatedMachine) -> bool:
    """Freeze a machine, and return while its fencing is in progress."""
    if not case.site.is_reachable(machine):
        return False
    power = case.site.cluster.power
    if not power.failures_left:
        power.latency_ms = (SLOW_MS, SLOW_MS)
    machine.pause()
    _lose(case, machine, waits=True)
    return True


def fence(case: Case, machine: SimulatedMachine) -> bool:
    if not machine.powered:
        return False
    _lose(case, machine, waits=False)
    return case.admin.crm(f"node fence {machine.name} --yes") or not machine.powered


def confirm_down(case: Case, machine: SimulatedMachine) -> bool:
    """Power off an absent node, and then confirm that it is down."""
    if case.site.is_reachable(machine) or case.setup.kind == "guest":
        return False
    if machine.powered and machine.name in case.oracle.fenceable:
        case.oracle.rejoining.add(machine.name)  # A slow device still acts on the request that it has received.
    machine.power_off(POWER_CUT)
    return case.admin.crm(f"node clearstate {machine.name} --yes")


def break_fencing(case: Case) -> bool:
    power = case.site.cluster.power
    if power.failures_left:
        return False
    power.failures_left = 10**6
    return True


def kill(daemon: str, case: Case, machine: SimulatedMachine) -> bool:
    process = machine.executor if daemon == "lrmd" else machine.controller
    if process is None or machine.paused:
        return False
    if daemon == "lrmd" and machine.resources.executions:
        # The result of the running operation is lost, which counts as a failure.
        case.oracle.has_faults = True
        case.oracle.allow_stop(APP)
    process.die("SIGKILL")
    return True


def fail(action: str, case: Case) -> bool:
    """Make an action of the service on the host fail. With `start` or no action, also crash the service."""
    instance = case.instance_on(case.host)
    if instance is None or action in instance.failing:
        return False
    case.oracle.has_faults = True
    instance.failing.add(action)
    if action == "stop":
        return True
    case.oracle.has_hidden_changes |= (
        case.setup.moment != IDLE or case.oracle.is_suspended or "nodemaint" in case.oracle.requests
    )
    case.oracle.allow_stop(APP, case.host)
    allow_failed_migration(case)
    if action == "start":
        case.site.services.failing_starts.add((APP, case.host))
    if action != "monitor":
        case.site.services.end(instance)
    if case.setup.moment == IDLE:
        case.site.run(MONITOR_MS)
    return True


def break_targets(case: Case, *, everywhere: bool) -> bool:
    """Make the tested service fail to take over on the spare node, or on every node but the host.

    In a group, only the last member fails, so that a part of the service does start.
    """
    services = case.site.services
    nodes = set(case.site.machines) - {case.host} if everywhere else {case.spare}
    subject = TAIL if case.setup.kind in ("group", "dependent") else APP
    services.failing_starts |= {(subject, node) for node in nodes}
    services.failing_promotions |= nodes if subject == APP else set()
    case.oracle.has_faults = True
    case.oracle.allow_stop(APP, *nodes)
    return True


def move_by_hand(case: Case) -> bool:
    """Move an unmanaged service or its promoted role to the spare node, without using the cluster."""
    if not case.oracle.is_suspended:
        return False
    case.site.settle()
    here, there = case.instance_on(case.host), case.instance_on(case.spare)
    if here is None or not case.site.is_reachable(case.site.machines[case.spare]):
        return False
    if there is not None:
        here.state, there.state = there.state, here.state
    elif here.container:
        return False
    else:
        here.node = case.spare
    case.oracle.has_hidden_changes = True
    case.oracle.allow_stop(APP)
    return True


def allow_failed_migration(case: Case) -> None:
    """Allow the restart with which the cluster recovers from a fault during a live migration."""
    if case.setup.moment.startswith("migrate"):
        case.oracle.allow_stop(APP)


def _lose(case: Case, machine: SimulatedMachine, *, waits: bool) -> None:
    case.oracle.allow_fencing(machine.name)
    _allow_consequences(case, machine)
    if waits:
        case.site.run(DEADTIME_MS * (1 if machine.is_member else 2) + 2000)


def _allow_consequences(case: Case, lost: SimulatedMachine) -> None:
    """Allow the stops on other nodes that follow from a node's absence."""
    if lost.name in (case.host, case.spare):
        allow_failed_migration(case)
    case.oracle.allow_quorum_loss(lost.name)
