"""The events and effects of the fencer."""

import msgspec

from heartbeat.lease_terms import Lease
from ipc.log.record import Note
from ipc.time_units import Milliseconds, WallSeconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from stonith.device import Device, FenceAction, TopologyLevel
from stonith.messages import FenceRecord, FencerMessage, PowerSource


class DevicesChanged(msgspec.Struct, frozen=True, tag=True):
    """Event: the fence devices or topology levels in the CIB changed. They are listed in configuration order."""

    devices: tuple[Device, ...]
    levels: tuple[TopologyLevel, ...] = ()
    concurrent: bool = True
    """concurrent-fencing: whether several targets may be fenced at the same time."""
    watchdog_ms: int = 0
    """fencing-watchdog-timeout: the minimum wait for a lost node's watchdog reset. 0 disables watchdog fencing, and a
    negative value derives the wait from the node's watchdog timeout alone.
    """
    watchdog_hosts: tuple[str, ...] | None = None
    """The nodes listed by a fence_watchdog device, or None for all nodes."""
    watches_power: bool = False
    """Whether the fencer polls the power status, which it does while fencing is enabled."""


class FencerMembers(msgspec.Struct, frozen=True, tag=True):
    """Event: the membership changed. `members` includes this node."""

    members: tuple[str, ...]
    lives: tuple[tuple[str, int], ...] = ()
    """The last known generation of each node, including nodes outside the view."""
    asks: bool = True
    """Whether a new fencer requests the history from all members now, instead of waiting for `HistoryWanted`."""


class SilenceChanged(msgspec.Struct, frozen=True, tag=True):
    """Event: these members have missed a few heartbeats, and all others are heard."""

    silent: tuple[str, ...]


class PowerTested(msgspec.Struct, frozen=True, tag=True):
    """Event: a fence device test has received a node's power status.

    For an SBD device, only the target's own result counts. It means whether sbd watches the device's disks.
    """

    device: Device
    target: str
    life: int
    """The target's generation when the test began."""
    is_on: bool


class BarsRestored(msgspec.Struct, frozen=True, tag=True):
    """Event: these devices were barred before the controller restarted."""

    bars: tuple[PowerSource, ...]


class HistoryWanted(msgspec.Struct, frozen=True, tag=True):
    """Event: the fencer should fetch the fencing history from `members`, unless it has already done so.

    Together, these members have the complete history.
    """

    members: tuple[str, ...]


class WatchdogPromise(msgspec.Struct, frozen=True):
    """A node that has promised to reset itself by watchdog if it loses contact with the majority."""

    name: str
    life: int
    """The generation that made the promise."""
    watchdog_ms: int
    without_since: Milliseconds | None
    """The time since which the local node has been in a majority without that node, or None."""


class OwnResetsKnown(msgspec.Struct, frozen=True, tag=True):
    """Event: reports which other nodes have a watchdog that resets them if they become isolated.

    The fencer receives this event after each membership change.
    """

    nodes: tuple[WatchdogPromise, ...]


class Race(msgspec.Struct, frozen=True):
    """The facts about a partitioned pair in which the target may be fencing this node; see `stonith.fence_race`."""

    lease: Lease | None
    """None if the target runs release 1.2, or if the two nodes have not met since either one started."""
    is_first: bool
    """Whether this node holds the lease or, without a lease, is certainly the one that should survive."""
    absent_ms: int = 0
    """The time since the target was declared lost."""
    yield_ms: int = 0
    """Without a lease, the wait after which a command of the target has taken effect."""


class FenceRequested(msgspec.Struct, frozen=True, tag=True):
    """Event: power `target` off or on, or reboot it. Exactly one `FencingDone` with the same ID follows."""

    id: int
    target: str
    action: FenceAction
    timeout_ms: int
    """The timeout of each device action, unless the device has its own."""
    client: str
    wall: WallSeconds
    delay_ms: int = 0
    """A delay in addition to the devices' own (priority-fencing-delay), or `SKIP_DELAYS`."""
    race: Race | None = None
    why: str = ""
    """The cluster's reason for fencing. Empty for a manual request."""
    for_loss: bool = False
    """Whether the only reason is that the target is lost, so that its return withdraws the request."""
    grace_ms: int = 0
    """The time that a lost target gets to return after the fence device has begun to answer."""


class TargetAnswered(msgspec.Struct, frozen=True, tag=True):
    """Event: a remote node answered a ping, so it is no longer lost."""

    target: str


class QuorumLost(msgspec.Struct, frozen=True, tag=True):
    """Event: this node may no longer fence lost nodes, because they may be in the partition that has quorum."""


class AgentRan(msgspec.Struct, frozen=True, tag=True):
    """Event: a fence agent call has ended.

    `exit_code` is None if the call timed out, the agent is not installed, or the executor died.
    """

    run: int
    exit_code: int | None
    output: str
    errors: str
    wall: WallSeconds
    cause: str = ""
    """`NO_DEVICE` if the agent is not installed, or `TIMED_OUT`."""


class ExecutorLost(msgspec.Struct, frozen=True, tag=True):
    """Event: the local executor died, so the results of the running fence agents will never be known."""


class FenceConfirmed(msgspec.Struct, frozen=True, tag=True):
    """Event: an administrator confirmed that `target` is down. A `FencingDone` with the same ID follows."""

    id: int
    target: str
    client: str
    wall: WallSeconds


class HistoryCleaned(msgspec.Struct, frozen=True, tag=True):
    """Event: delete the completed fencing records of `target`, or of all nodes if it is empty."""

    target: str


class PeerSaid(msgspec.Struct, frozen=True, tag=True):
    """Event: another member's fencer sent a message."""

    sender: str
    message: FencerMessage


FencerEvent = (
    DevicesChanged
    | FencerMembers
    | SilenceChanged
    | PowerTested
    | BarsRestored
    | HistoryWanted
    | OwnResetsKnown
    | FenceRequested
    | QuorumLost
    | TargetAnswered
    | AgentRan
    | ExecutorLost
    | FenceConfirmed
    | HistoryCleaned
    | PeerSaid
    | TimerFired
)


class RunAgent(msgspec.Struct, frozen=True, tag=True):
    """An instruction to run a fence agent once. The result is reported in an `AgentRan` event with the same `run`
    number.

    `parameters` contains everything to pass to the agent except `action`.
    """

    run: int
    device: str
    agent: str
    action: str
    parameters: dict[str, str]
    timeout_ms: int


class KillAgent(msgspec.Struct, frozen=True, tag=True):
    """An instruction to kill a running fence agent and discard its result."""

    run: int


class FencingDone(msgspec.Struct, frozen=True, tag=True):
    """The result of a fencing request, which the fencer reports to the local controller.

    Fencing succeeds only through a fence device, a watchdog or a manual confirmation. If `id` is 0, the request came
    from another node, which may be down by now, and the fencing succeeded.
    """

    id: int
    target: str
    action: FenceAction
    ok: bool
    device: str
    executed_by: str
    reason: str
    life: int = 0
    """The fenced generation: the latest one known when the last mandatory device started. Later ones may be running."""
    cause: str = ""
    """`NO_DEVICE` or `TIMED_OUT`. Empty for a success or any other failure."""


class SendFencer(msgspec.Struct, frozen=True, tag=True):
    """An instruction to send a message to the fencers on the nodes in `to`. An empty `to` means all other members."""

    to: tuple[str, ...]
    message: FencerMessage


class RecordChanged(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that this node or another member has added or updated a record in the fencing history."""

    record: FenceRecord


class FencedAlive(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that the cluster considers this node fenced, although the node is still running.

    The other nodes are starting this node's resources.
    """

    reason: str


class TargetDown(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that a silent member is switched off or fenced, so that deadtime need not expire."""

    target: str
    life: int


class ResetOrdered(msgspec.Struct, frozen=True, tag=True):
    """An instruction to reset the local node immediately, because no fence device can fence it."""

    reason: str


class PowerOffMeasured(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that a device has switched off a node that was on; see `stonith.power_off_times`."""

    device: Device
    """The device as it is configured, without the parameters that the fencer adds to a call."""
    target: str
    took_ms: int
    """The time from the agent's start until the node was confirmed to be off."""


FencerEffect = (
    RunAgent
    | KillAgent
    | FencingDone
    | SendFencer
    | RecordChanged
    | FencedAlive
    | TargetDown
    | ResetOrdered
    | PowerOffMeasured
    | SetTimer
    | CancelTimer
    | Note
)
