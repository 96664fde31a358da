"""A test harness that runs a fencer on n1 and records its effects."""

from dataclasses import dataclass, field

from heartbeat.lease_terms import Lease, LeaseTerms
from ipc.time_units import Milliseconds, WallSeconds
from ipc.timers import SetTimer, TimerFired
from stonith.device import Device, FenceAction, TopologyLevel
from stonith.events import (
    AgentRan,
    DevicesChanged,
    FenceConfirmed,
    FencerEffect,
    FenceRequested,
    FencerEvent,
    FencerMembers,
    FencingDone,
    Race,
    RunAgent,
    SendFencer,
)
from stonith.fencer import Fencer
from stonith.messages import ForwardRequest

WALL = WallSeconds(1_700_000_000)
METADATA = (
    '<resource-agent><parameters><parameter name="port"/></parameters><actions>{}</actions></resource-agent>'.format(
        "".join(f'<action name="{name}"/>' for name in ("on", "off", "reboot", "list", "status"))
    )
)
NO_REBOOT = METADATA.replace('<action name="reboot"/>', "")
FIRST_CLOSES, SECOND_OPENS, SECOND_CLOSES, FIRST_SLOT = 5000, 30_000, 45_000, 160_000


def race(*, held: bool) -> Race:
    """Return a race whose last contact was at the time 0."""
    terms = LeaseTerms("n1" if held else "n2", FIRST_CLOSES, SECOND_OPENS, SECOND_CLOSES, 70_000, 80_000, 20_000)
    return Race(Lease("n1", (terms,), Milliseconds(0), Milliseconds(0), is_leader=True), held)


class Largest:
    """A fake random generator that always returns the upper bound."""

    def randint(self, low: int, high: int) -> int:
        return high


@dataclass
class Bench:
    """A fencer with a fake clock and the effects that the test has not yet consumed."""

    fencer: Fencer = field(default_factory=lambda: Fencer("n1", Largest()))
    now: int = 1000
    out: list[FencerEffect] = field(default_factory=list)

    def give(self, *events: FencerEvent) -> list[FencerEffect]:
        self.out = [effect for event in events for effect in self.fencer.handle(event, Milliseconds(self.now))]
        return self.out

    def configure(self, *devices: Device, levels: tuple[TopologyLevel, ...] = (), metadata: str = METADATA) -> None:
        self.give(FencerMembers(("n1", "n2", "n3")))
        self.give(DevicesChanged(devices, levels))
        for run in self.runs():
            self.give(AgentRan(run.run, 0, metadata, "", WALL))

    def ask(self, action: FenceAction = "off", target: str = "n2", number: int = 1, timeout_ms: int = 60_000) -> None:
        self.give(FenceRequested(number, target, action, timeout_ms, "crmd", WALL))

    def confirm(self, target: str, number: int = 9) -> None:
        """Manually confirm that an unreachable node is down."""
        self.give(FencerMembers(tuple(name for name in ("n1", "n2", "n3") if name != target)))
        self.give(FenceConfirmed(number, target, "admin", WALL))

    def lose(self, action: FenceAction = "reboot", **request) -> None:
        """Lose generation 1 of n2, and request its fencing."""
        self.give(FencerMembers(("n1",), (("n2", 1),)))
        self.give(FenceRequested(1, "n2", action, 60_000, "crmd", WALL, **{"for_loss": True, **request}))

    def wait(self, kind: str = "delay") -> None:
        """Advance the clock to the timer of this kind that was just set."""
        (timer,) = [each for each in self.out if isinstance(each, SetTimer) and kind in each.name]
        self.now = timer.at
        self.give(TimerFired(timer.name))

    def runs(self) -> list[RunAgent]:
        return [effect for effect in self.out if isinstance(effect, RunAgent)]

    def run(self) -> RunAgent:
        (run,) = self.runs()
        return run

    def answer(self, exit_code: int | None, output: str = "", errors: str = "") -> None:
        self.give(AgentRan(self.run().run, exit_code, output, errors, WALL))

    def done(self) -> list[FencingDone]:
        return [effect for effect in self.out if isinstance(effect, FencingDone)]

    def sent(self) -> list[SendFencer]:
        return [effect for effect in self.out if isinstance(effect, SendFencer)]

    def asked(self) -> str:
        """Return the key of the only request that was delegated to another member."""
        (key,) = [send.message.key for send in self.sent() if isinstance(send.message, ForwardRequest)]
        return key


def static(name: str, hosts: str = "n2", **parameters: str) -> Device:
    return Device(name, "fence_lab", {"pcmk_host_list": hosts, **parameters})
