"""The demo scenario: cuts a node's power, restarts the node, and measures the failover and the failback."""

import time
from collections.abc import Callable
from typing import Protocol

import msgspec

from ipc.files.node_directories import NodeDirectories
from lab.outage import Kind, Recording, outage_after
from lab.probe import boottime_ms
from lab.status_recorder import StatusRecorder, StatusSample

START_S = 30.0
MOVE_S = 30.0
SETTLE_MS = 400


class DemoSite(Protocol):
    """The cluster on which the demo runs, either in namespaces or on loopback addresses."""

    nodes: tuple[str, str]
    left_out: tuple[str, ...]

    @property
    def place(self) -> str: ...
    def boot(self) -> None: ...
    def start(self, node: str | None = None) -> None: ...
    def kill(self, node: str) -> None: ...
    def directories(self, node: str) -> NodeDirectories: ...
    def command(self, node: str, *argv: str) -> str: ...
    def probe(self) -> Recording: ...
    def double_mounts(self) -> list[str]: ...
    def keep(self) -> str: ...

    def console(self, node: str) -> str: ...
    def log(self, node: str) -> str: ...
    def close(self) -> None: ...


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


class Moment(msgspec.Struct, frozen=True):
    """The location of every resource at one point of the demo."""

    name: str
    resources: dict[str, str]
    snapshot: str = ""
    """The output of crm_mon. It is not part of the JSON report."""


class Demo(msgspec.Struct, frozen=True):
    """The results of the demo."""

    moves: tuple[Takeover, ...]
    moments: tuple[Moment, ...]


def run_demo(stage: DemoSite, say: Callable[[str], None], check: Callable[[], None] = lambda: None) -> Demo:
    """Run the demo on a prepared cluster. Raises TimeoutError if a step does not complete.

    `check` is called at every point where the demo can stop safely, and may raise an exception to stop it.
    """
    first, second = stage.nodes
    say(f"Starting a cluster of 2 nodes ({stage.place})")
    check()
    stage.boot()
    check()
    probe = stage.probe()
    observer = StatusRecorder(lambda: stage.directories(second), check)
    try:
        stage.start()
        begun = observer.wait("the service runs", _all_on(first), 0, START_S)
        _wait_answering(probe, begun.at, check)
        moments = [_moment(stage, f"running on {short(first)}", second, begun)]
        say(f"The service is running on {short(first)}. Cutting the power of {short(first)} …")

        resources = set(begun.placements)
        cause = boottime_ms()
        stage.kill(first)
        taken = observer.wait("takeover", _everything_on(second, resources), cause, MOVE_S)
        _wait_answering(probe, taken.at, check)
        moments.append(_moment(stage, f"taken over by {short(second)}", second, taken))
        takeover = _measure_move("node1 killed", first, second, cause, taken, probe, observer, dead=first)
        say(
            f"Failover to {short(second)} completed with {takeover.outage_ms} ms of downtime. Restarting "
            f"{short(first)} …"
        )

        cause = boottime_ms()
        stage.start(first)
        returned = observer.wait("failback", _everything_on(first, resources), cause, START_S)
        _wait_answering(probe, returned.at, check)
        moments.append(_moment(stage, f"back on {short(first)}", second, returned))
        failback = _measure_move("node1 returned", second, first, cause, returned, probe, observer, dead=None)
        say(f"Failback to {short(first)} completed with {failback.outage_ms} ms of downtime.")
        return Demo((takeover, failback), tuple(moments))
    finally:
        observer.close()
        probe.close()


def short(node: str) -> str:
    """Return a node's name without its domain."""
    return node.partition(".")[0]


def _all_on(node: str) -> Callable[[StatusSample], bool]:
    return lambda sight: sight.idle and bool(sight.placements) and set(sight.placements.values()) == {node}


def _everything_on(node: str, resources: set[str]) -> Callable[[StatusSample], bool]:
    return lambda sight: (
        set(sight.placements) >= resources and all(sight.placements[name] == node for name in resources)
    )


def _wait_answering(probe: Recording, since: int, check: Callable[[], None]) -> None:
    deadline = time.monotonic() + MOVE_S
    while not probe.answering("page", since):
        check()
        if time.monotonic() > deadline:
            raise TimeoutError("the resources are started, but the web server is not responding")
        time.sleep(0.02)
    time.sleep(SETTLE_MS / 1000)


def _moment(stage: DemoSite, name: str, node: str, sight: StatusSample) -> Moment:
    return Moment(name, dict(sorted(sight.placements.items())), stage.command(node, "crm_mon", "-1"))


def _measure_move(
    name: str,
    source: str,
    target: str,
    cause: int,
    done: StatusSample,
    probe: Recording,
    observer: StatusRecorder,
    *,
    dead: str | None,
) -> Takeover:
    samples = probe.samples()
    page, address = outage_after(samples, "page", cause), outage_after(samples, _address_kind(probe), cause)
    declared = next(
        (sight.at - cause for sight in observer.samples() if dead and sight.at >= cause and dead not in sight.members),
        None,
    )
    return Takeover(
        cause=name,
        from_node=source,
        to=target,
        outage_ms=page.milliseconds if page else None,
        declared_dead_ms=declared,
        vip_ms=address.first_good - cause if address else None,
        started_ms=done.at - cause,
    )


def _address_kind(probe: Recording) -> Kind:
    return "address" if any(sample.kind == "address" for sample in probe.samples()) else "page"
