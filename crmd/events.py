"""The events that the controller's core receives, and the effects that it returns to the I/O shell.

The shell performs effects in order. `CibPatched` and `CibReplaced` precede any `ToPolicyEngine` that depends on them,
and `Persist` precedes the messages that report a change as stored. The replica's storage (`cib.store`) and validation
(`cib.replication.background_validation`) effects are passed through unchanged. They run in order outside the event
loop, and their results return as events.
"""

from __future__ import annotations

from datetime import UTC, tzinfo
from typing import NamedTuple

import msgspec

from cib.configuration import MachineAddress
from cib.patchset import Patch
from cib.replica import StoreEffect, StoreEvent
from cib.replication.background_validation import BackgroundResult, BackgroundWork
from crmd.messages import ClientReply, ClientRequest, ClusterState, NodeTask
from crmd.peer_messages import StartStateSettled
from crmd.remote_messages import MachineToMember, MemberToMachine
from heartbeat.messages import ControllerToHeartbeat, HeartbeatToController
from ipc.log.record import Note
from ipc.node_options import StartState
from ipc.status_notices import Notices
from ipc.timers import CancelTimer, SetTimer, TimerFired
from lrmd.messages import ControllerToExecutor, ExecutorToController
from pengine.graph import Busy, Graph
from stonith.device import Device
from stonith.messages import FenceRecord
from stonith.power_off_times import PowerOffTimes

# events


class FromHeartbeat(msgspec.Struct, frozen=True, tag=True):
    """Event: the controller received a message from the local heartbeat daemon.

    The first message on each new connection is `Welcome`.
    """

    message: HeartbeatToController


class HeartbeatGone(msgspec.Struct, frozen=True, tag=True):
    """The connection to the local heartbeat daemon closed, which means that the daemon died."""


class ExecutorConnected(msgspec.Struct, frozen=True, tag=True):
    """The connection to lrmd was established. The controller responds by sending `Hello`."""


class FromExecutor(msgspec.Struct, frozen=True, tag=True):
    """Event: the controller received a message from the local executor, lrmd."""

    message: ExecutorToController


class ExecutorGone(msgspec.Struct, frozen=True, tag=True):
    """The connection to lrmd closed. Operations in flight are in an unknown state until a new lrmd answers `Hello`."""


class Scheduled(msgspec.Struct, frozen=True, tag=True):
    """The scheduler returned a transition graph."""

    request: int
    graph: Graph
    notes: tuple[str, ...] = ()
    """Notices that explain which actions are impossible, and why."""
    plans: tuple[str, ...] = ()
    """Descriptions of the planned changes and their reasons, valid until the transition completes."""
    topics: Notices = {}
    """The topics of `notes` and `plans`."""


class ScheduleFailed(msgspec.Struct, frozen=True, tag=True):
    """The scheduler died or rejected its input. The controller retries later."""

    request: int
    reason: str


class ClientAsked(msgspec.Struct, frozen=True, tag=True):
    """Event: a client sent a request that the controller's decision logic must handle.

    Simple requests are answered by the I/O layer instead. Each event results in exactly one `ToClient` reply.
    """

    client: int
    """The number that the I/O shell assigned to the connection."""
    request: ClientRequest
    user: str = ""
    """The user whose ACLs apply, formatted by `cib.access.acls.Subject`. Empty for root and the cluster user."""
    program: str = "tool"
    """The client's program name, which the CIB records as the origin of a change."""
    asker: str = ""
    """A description of the client for the log and the fencing history (`crmd.request_origin`)."""


class WallClock(msgspec.Struct, frozen=True, tag=True):
    """Event: gives the controller the current difference between the wall clock and the monotonic clock.

    It is the first event, and is sent again whenever the difference changes by 500 ms or more.
    """

    offset_ms: int


class Paused(msgspec.Struct, frozen=True, tag=True):
    """This process stalled for longer than deadtime. This event precedes all input that arrived during the stall."""

    duration_ms: int
    view: int = 0
    """The view that the heartbeat daemon reported after the stall, or 0 if it has none or did not answer."""


class NodeTaskDone(msgspec.Struct, frozen=True, tag=True):
    """Event: a command or health inspection that this node ran for a client has finished (see `RunNodeTask`)."""

    sender: str
    number: int
    reply: ClientReply


class SbdChecked(msgspec.Struct, frozen=True, tag=True):
    """Event: whether the local sbd daemon would read a message from an SBD fence device."""

    device: Device
    is_watched: bool


class Link(NamedTuple):
    """Identifies one connection attempt to a remote node, and the resulting stream."""

    node: str
    number: int


class FromLink(msgspec.Struct, frozen=True, tag=True):
    """A message arrived from a remote node."""

    link: Link
    message: MachineToMember


class LinkEnded(msgspec.Struct, frozen=True, tag=True):
    """A link to a remote node could not be established, or closed unexpectedly."""

    link: Link
    reason: str
    stranger: bool = False
    """Whether the peer could not be authenticated, so that retrying is pointless. `reason` then explains the fix."""


Event = (
    FromHeartbeat
    | HeartbeatGone
    | ExecutorConnected
    | FromExecutor
    | ExecutorGone
    | Scheduled
    | ScheduleFailed
    | ClientAsked
    | StoreEvent
    | BackgroundResult
    | NodeTaskDone
    | FromLink
    | LinkEnded
    | SbdChecked
    | WallClock
    | Paused
    | TimerFired
)


# effects


class ToHeartbeat(msgspec.Struct, frozen=True, tag=True):
    """Send a message to the heartbeat daemon, or drop it if there is no connection."""

    message: ControllerToHeartbeat


class ToExecutor(msgspec.Struct, frozen=True, tag=True):
    """Send a message to lrmd, or drop it if there is no connection."""

    message: ControllerToExecutor


class CibPatched(msgspec.Struct, frozen=True, tag=True):
    """The local replica applied a patch. Forward it to the subscribers and the scheduler."""

    patch: Patch
    version: tuple[int, int, int]


class CibReplaced(msgspec.Struct, frozen=True, tag=True):
    """The local CIB was replaced as a whole. Send `Controller.document` to the subscribers and the scheduler."""

    version: tuple[int, int, int]


class ToPolicyEngine(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to run the scheduler on the current CIB. The reply is `Scheduled` or `ScheduleFailed`, with
    the same `request` number.

    `at` is the Unix time for evaluating rules. `version` and `configuration` are the CIB's version and digest, with
    which the scheduler verifies its own copy. `busy` lists the resources with unfinished actions. The scheduler omits
    all actions that depend on them. `lost` lists the resources on lost nodes whose stop times are needed.
    """

    request: int
    at: int
    version: tuple[int, int, int]
    configuration: str
    busy: tuple[Busy, ...] = ()
    lost: tuple[Busy, ...] = ()


class ToClient(msgspec.Struct, frozen=True, tag=True):
    """Send a reply to a client."""

    client: int
    reply: ClientReply


class StateChanged(msgspec.Struct, frozen=True, tag=True):
    """The cluster state changed. Publish it to subscribers and use it to answer `AskClusterState`."""

    state: ClusterState


class KeepInput(msgspec.Struct, frozen=True, tag=True):
    """Save the current CIB as the scheduler input of a transition (pe-input-N)."""

    transition: int
    severity: str
    """The file series, as in pe-input-N."""


class FencingRecorded(msgspec.Struct, frozen=True, tag=True):
    """Announces that a record in the fencing history was added or updated, for use in alerts and incident records."""

    record: FenceRecord


class SavePowerOffTimes(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to store the measured power-off times for this node's next controller."""

    records: dict[str, PowerOffTimes]


class RunNodeTask(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to run a command or inspection in the background, for a client on member `sender`.

    The result is `NodeTaskDone`.
    """

    sender: str
    number: int
    request: NodeTask
    asker: str


class OpenLink(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to connect to a remote node.

    No message is sent until the node has been authenticated by its TLS certificate.
    """

    link: Link
    address: MachineAddress


class OverLink(msgspec.Struct, frozen=True, tag=True):
    """Send a message to a remote node as soon as the link is established."""

    link: Link
    message: MemberToMachine


class CloseLink(msgspec.Struct, frozen=True, tag=True):
    """Close a link after sending its queued messages, or cancel the attempt if it is not established yet."""

    link: Link


Effect = (
    ToHeartbeat
    | ToExecutor
    | StoreEffect
    | BackgroundWork
    | RunNodeTask
    | OpenLink
    | OverLink
    | CloseLink
    | CibPatched
    | CibReplaced
    | ToPolicyEngine
    | ToClient
    | StateChanged
    | KeepInput
    | FencingRecorded
    | SavePowerOffTimes
    | StartStateSettled
    | SetTimer
    | CancelTimer
    | Note
)


class ControllerSettings(msgspec.Struct, frozen=True):
    """The identity and timeouts of a controller. Tests may shorten the timeouts."""

    node: str
    incarnation: int
    """A number that distinguishes this controller from earlier ones on the node. The daemon uses its start time."""
    uuid: str
    """A unique string without colons that identifies this controller in transition keys."""
    vote_bound_ms: int = 1000
    """How long an election waits for the vote of a running controller."""
    join_bound_ms: int = 5000
    """The initial timeout for the winner's join offer, and for the other steps of a join that are retried."""
    busy_bound_ms: int = 20_000
    """How long a running controller may be too busy to reply. Its supervisor replaces a hung controller sooner."""
    beat_ms: int = 1000
    """The interval between the DC's status broadcasts."""
    resend_ms: int = 2000
    """How long to wait for the acknowledgement of a result before resending it."""
    leave_bound_ms: int = 10_000
    """How long a stopping node waits for a DC before it stops its resources itself."""
    last_transition: int = 0
    """The number of the last saved scheduler input. Numbering continues from it, so that logs and files agree."""
    start_state: StartState = ""
    """The node's PCMK_node_start_state, unless it was already applied since the node started."""
    action_limit: int | None = None
    """The node's PCMK_node_action_limit."""
    zone: tzinfo = UTC
    """The time zone for dates in rules that have no UTC offset. The scheduler must use the same zone."""
    power_off_times: dict[str, PowerOffTimes] = {}
    """The records of the last `SavePowerOffTimes`."""

    def unresponsive_ms(self, deadtime_ms: int) -> int:
        """Return the silence after which the other members give up on a running controller.

        A network outage or a stall can last for almost deadtime without changing the view.
        """
        return deadtime_ms + self.busy_bound_ms
