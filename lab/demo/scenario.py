"""The demo scenario: configures a service, cuts a node's power, and measures the failover and the failback."""

import time
from collections.abc import Callable
from contextlib import closing

import msgspec

from heartbeat.config.initial_timeouts import PATIENT
from ipc.system.waiting import wait_for
from lab.demo.cluster import FENCE_DEVICE, TIMEOUTS, WEB_SERVER, DemoCluster
from lab.demo.invocation import short
from lab.outage import Kind, Recording, outage_after
from lab.probe import PERIOD_MS, boottime_ms
from lab.status_recorder import StatusRecorder, StatusSample

STEP_S_MAX = 90.0
SETTLE_MS = 400

Say = Callable[[str], None]


class Takeover(msgspec.Struct, frozen=True):
    """The timings of one failover or failback.

    `outage_ms` is the downtime that the client observed. The other times are measured from the triggering event.
    """

    cause: str
    from_node: str = msgspec.field(name="from")
    to: str
    outage_ms: int | None
    declared_dead_ms: int | None
    vip_ms: int | None
    started_ms: int
    fenced_ms: int | None


class Moment(msgspec.Struct, frozen=True):
    """The location of each of the service's resources at one point of the demo."""

    name: str
    resources: dict[str, str]


class Demo(msgspec.Struct, frozen=True):
    """The results of the demo."""

    moves: tuple[Takeover, ...]
    moments: tuple[Moment, ...]


def start_service(cluster: DemoCluster, observer: StatusRecorder, say: Say) -> StatusSample:
    """Start all nodes, configure the fence device and the service, and wait until the service runs.

    Raises LabError or TimeoutError.
    """
    cluster.start(cluster.nodes)
    observer.wait("all nodes have joined", lambda seen: seen.idle and len(seen.members) == len(cluster.nodes), 0,
                  STEP_S_MAX)  # fmt: skip
    script = "".join(f"{line}\n" for line in (*cluster.configuration(), "commit"))
    say(f"\n$ crm configure <<END\n{script}END")
    cluster.command(cluster.nodes[-1], "crm", "configure", stdin=script)
    return observer.wait("the service runs", _settled_on(cluster.nodes[0]), 0, STEP_S_MAX)


def run_demo(cluster: DemoCluster, say: Say, check: Callable[[], None]) -> Demo:
    """Run the demo on a stopped cluster. Raises LabError, or TimeoutError if a step does not complete.

    `check` is called at every point where the demo can stop safely, and may raise an exception to stop it.
    """
    first, second, witness = cluster.nodes

    def show(*command: str) -> None:
        say(f"\n$ {' '.join(command)}\n{cluster.command(witness, *command).rstrip()}")

    def follow(name: str, source: str, target: str, cause: int) -> tuple[StatusSample, Takeover]:
        done = observer.wait(f"the service runs on {target}", _running_on(target), cause, STEP_S_MAX)
        _wait_answering(probe, done.at, check)
        observer.wait("the cluster is idle", _settled_on(target), done.at, STEP_S_MAX)
        return done, _measure_move(name, source, target, cause, done, probe, observer, cluster.fenced_at_ms(source))

    with (
        closing(cluster.probe()) as probe,
        closing(StatusRecorder(lambda: cluster.directories(witness), check)) as observer,
    ):
        begun = start_service(cluster, observer, say)
        _wait_answering(probe, begun.at, check)
        show("crm", "resource", "status")

        say(f"\nA client requests {cluster.url} every {PERIOD_MS} ms. Cutting the power of {short(first)}.")
        cause = boottime_ms()
        cluster.kill(first)
        taken, failover = follow("node1 killed", first, second, cause)
        say(_timeline(failover))
        say(f"Failover to {short(second)} completed with {_seconds(failover.outage_ms)} of downtime for the client.")
        show("crm", "history", "incidents")
        say("The cluster reports an upper bound for the downtime, which includes the monitor interval.")

        say(f"\nStarting {short(first)} again, which the service prefers.")
        cause = boottime_ms()
        cluster.start([first])
        returned, failback = follow("node1 returned", second, first, cause)
        say(f"Failback to {short(first)} completed with {_seconds(failback.outage_ms)} of downtime for the client.")

    say(
        f"\nTimeouts: keepalive {TIMEOUTS.keepalive_ms} ms and deadtime {TIMEOUTS.deadtime_ms / 1000:g} s, as with "
        f"'crm cluster init --fast-failover'.\nThe default deadtime is {PATIENT.deadtime_ms / 1000:g} s, and a real "
        "fence device is slower than this simulated power switch."
    )
    moments = {
        f"running on {short(first)}": begun,
        f"taken over by {short(second)}": taken,
        f"back on {short(first)}": returned,
    }
    return Demo((failover, failback), tuple(Moment(name, _service(seen)) for name, seen in moments.items()))


def _timeline(move: Takeover) -> str:
    steps = (
        (move.declared_dead_ms, f"The other nodes declare {short(move.from_node)} lost."),
        (move.fenced_ms, f"The fence device has reset {short(move.from_node)}, so the service can start elsewhere."),
        (move.started_ms, f"The service runs on {short(move.to)}."),
    )
    return "\n".join(f"  after {_seconds(at)}  {text}" for at, text in steps if at is not None)


def _seconds(milliseconds: int | None) -> str:
    return f"{(milliseconds or 0) / 1000:.2f} s"


def _service(seen: StatusSample) -> dict[str, str]:
    """Return the nodes on which the service's resources are active."""
    return {name: nodes for name, nodes in sorted(seen.placements.items()) if name != FENCE_DEVICE}


def _running_on(node: str) -> Callable[[StatusSample], bool]:
    return lambda seen: WEB_SERVER in seen.placements and set(_service(seen).values()) == {node}


def _settled_on(node: str) -> Callable[[StatusSample], bool]:
    return lambda seen: seen.idle and _running_on(node)(seen)


def _wait_answering(probe: Recording, since: int, check: Callable[[], None]) -> None:
    def is_answering() -> bool:
        check()
        return probe.answering("page", since)

    if not wait_for(is_answering, STEP_S_MAX, 0.02):
        raise TimeoutError("the resources are started, but the web server is not responding")
    time.sleep(SETTLE_MS / 1000)


def _measure_move(
    name: str,
    source: str,
    target: str,
    cause: int,
    done: StatusSample,
    probe: Recording,
    observer: StatusRecorder,
    fenced_at: int | None,
) -> Takeover:
    samples = probe.samples()
    page, address = outage_after(samples, "page", cause), outage_after(samples, _address_kind(probe), cause)
    declared = next(
        (seen.at - cause for seen in observer.samples() if seen.at >= cause and source not in seen.members), None
    )
    return Takeover(
        cause=name,
        from_node=source,
        to=target,
        outage_ms=page.milliseconds if page else None,
        declared_dead_ms=declared,
        vip_ms=address.first_good - cause if address else None,
        started_ms=done.at - cause,
        fenced_ms=None if fenced_at is None else fenced_at - cause,
    )


def _address_kind(probe: Recording) -> Kind:
    return "address" if any(sample.kind == "address" for sample in probe.samples()) else "page"
