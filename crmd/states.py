"""The controller's state machine: its states, inputs and transition table.

The states have Pacemaker's names. After S_STARTING and S_ELECTION, a node takes one of two paths:

- DC: S_INTEGRATION -> S_FINALIZE_JOIN -> S_POLICY_ENGINE <-> S_TRANSITION_ENGINE -> S_IDLE
- Other members: S_PENDING -> S_NOT_DC

A new view (VIEW) starts an election in any state except S_STOPPING. Losing the view (VIEW_LOST) leads to S_STARTING.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple


class State(Enum):
    """A state of the controller. The value is the name that tools display."""

    STARTING = "S_STARTING"
    """The node is not a member of any view."""
    ELECTION = "S_ELECTION"
    """The members are electing a DC."""
    PENDING = "S_PENDING"
    """Another node won the election, and this node has not completed its join."""
    NOT_DC = "S_NOT_DC"
    """The node has joined the DC and accepts its action requests."""
    INTEGRATION = "S_INTEGRATION"
    """DC: waits for the members' join requests."""
    FINALIZE_JOIN = "S_FINALIZE_JOIN"
    """DC: distributes the agreed CIB and waits for the members' confirmation."""
    POLICY_ENGINE = "S_POLICY_ENGINE"
    """DC: waits for the operations in flight, then for the scheduler."""
    TRANSITION_ENGINE = "S_TRANSITION_ENGINE"
    """DC: carries out a transition."""
    IDLE = "S_IDLE"
    """DC: nothing to do."""
    STOPPING = "S_STOPPING"
    """The node has reported that it is ready to leave, and takes no further part in the cluster."""


RECORDED = (State.POLICY_ENGINE, State.TRANSITION_ENGINE, State.IDLE)
"""The DC states in which the members' reported state has been written to the CIB."""


class FsaInput(Enum):
    """An input to the controller's state machine."""

    VIEW = "I_VIEW"
    """A view was installed."""
    VIEW_LOST = "I_VIEW_LOST"
    """This node dropped out of its view."""
    ELECTION = "I_ELECTION"
    """A new round of election began in the same view."""
    WON = "I_WON"
    """This node won the election."""
    LOST = "I_LOST"
    """Another node won the election."""
    OFFER = "I_OFFER"
    """A DC's offer was accepted."""
    JOINED = "I_JOINED"
    """The DC acknowledged this node's join, and the local CIB is in sync."""
    REQUESTS_IN = "I_REQUESTS_IN"
    """DC: all expected join requests have arrived, and the CIB has been chosen."""
    CONFIRMED = "I_CONFIRMED"
    """DC: every member confirmed."""
    REJOIN = "I_REJOIN"
    """DC: a member must join before the scheduler may run again."""
    COMPUTE = "I_COMPUTE"
    """DC: the last scheduler result is outdated."""
    GRAPH = "I_GRAPH"
    """DC: the scheduler returned a current graph that has actions."""
    NOTHING_TO_DO = "I_NOTHING_TO_DO"
    """DC: the graph was carried out, or was empty."""
    LEAVE = "I_LEAVE"
    """This node is leaving the cluster cleanly."""


class FsaAction(Enum):
    """An action that the controller performs during a state change."""

    VOTE = "start the DC election for the current membership"
    RESIGN = "end the term as DC"
    FORGET_DC = "stop accepting action requests"
    OFFER = "begin this node's term as DC and send join offers to the members"
    WAIT_FOR_OFFER = "wait for the winner's offer"
    REQUEST = "report this node's state to the DC"
    SERVE = "accept the DC's action requests"
    INTEGRATE = "wait for the members' state"
    FINALIZE = "distribute the agreed CIB"
    RECORD = "write the members' state into the CIB"
    COMPUTE = "request a scheduler run"
    EXECUTE = "carry out the graph"
    REST = "set the recheck timer"
    DEPART = "leave the cluster"


class FsaStep(NamedTuple):
    """An entry in the transition table: the next state and the actions to perform, in order."""

    state: State
    actions: tuple[FsaAction, ...] = ()


class Impossible(NamedTuple):
    """Marks an input that cannot occur in a state. Its occurrence is a programming error."""

    reason: str


_BEGIN = FsaStep(State.ELECTION, (FsaAction.RESIGN, FsaAction.FORGET_DC, FsaAction.VOTE))
_BEGIN_AGAIN = FsaStep(State.ELECTION, (FsaAction.RESIGN, FsaAction.FORGET_DC))
_OUT = FsaStep(State.STARTING, (FsaAction.RESIGN, FsaAction.FORGET_DC))
_ACCEPT = FsaStep(State.PENDING, (FsaAction.RESIGN, FsaAction.REQUEST))
_DEPART = FsaStep(State.STOPPING, (FsaAction.RESIGN, FsaAction.FORGET_DC, FsaAction.DEPART))

_NO_VIEW = Impossible("elections, joins and scheduling require this node to be a cluster member")
_NOT_ELECTING = Impossible("a DC election can end only once in each election round")
_NOT_DC = Impossible("this state machine input is valid only on the DC")
_NOT_YET = Impossible("the members have not joined")
_ONCE = Impossible("this step of the join process was already completed since the last DC election")
_OWN_OFFER = Impossible("this node must give up the DC role before it can join another DC")
_LEFT = Impossible("this node has already left the cluster")

_DC_STATES = (
    State.INTEGRATION,
    State.FINALIZE_JOIN,
    State.POLICY_ENGINE,
    State.TRANSITION_ENGINE,
    State.IDLE,
)

_DC_INPUTS = (
    FsaInput.REQUESTS_IN,
    FsaInput.CONFIRMED,
    FsaInput.REJOIN,
    FsaInput.COMPUTE,
    FsaInput.GRAPH,
    FsaInput.NOTHING_TO_DO,
)

_REJOIN = FsaStep(State.INTEGRATION, (FsaAction.INTEGRATE,))
_COMPUTE = FsaStep(State.POLICY_ENGINE, (FsaAction.COMPUTE,))
_REST = FsaStep(State.IDLE, (FsaAction.REST,))

_DC_ROWS: dict[State, dict[FsaInput, FsaStep | Impossible]] = {
    State.INTEGRATION: {
        FsaInput.REQUESTS_IN: FsaStep(State.FINALIZE_JOIN, (FsaAction.FINALIZE,)),
        FsaInput.CONFIRMED: Impossible(
            "members can confirm their join only after the DC has distributed the agreed CIB"
        ),
        FsaInput.REJOIN: FsaStep(State.INTEGRATION),
        FsaInput.COMPUTE: FsaStep(State.INTEGRATION),
        FsaInput.GRAPH: _NOT_YET,
        FsaInput.NOTHING_TO_DO: _NOT_YET,
    },
    State.FINALIZE_JOIN: {
        FsaInput.REQUESTS_IN: _ONCE,
        FsaInput.CONFIRMED: FsaStep(State.POLICY_ENGINE, (FsaAction.RECORD, FsaAction.COMPUTE)),
        FsaInput.REJOIN: _REJOIN,
        FsaInput.COMPUTE: FsaStep(State.FINALIZE_JOIN),
        FsaInput.GRAPH: _NOT_YET,
        FsaInput.NOTHING_TO_DO: _NOT_YET,
    },
    State.POLICY_ENGINE: {
        FsaInput.REQUESTS_IN: _ONCE,
        FsaInput.CONFIRMED: _ONCE,
        FsaInput.REJOIN: _REJOIN,
        FsaInput.COMPUTE: _COMPUTE,
        FsaInput.GRAPH: FsaStep(State.TRANSITION_ENGINE, (FsaAction.EXECUTE,)),
        FsaInput.NOTHING_TO_DO: _REST,
    },
    State.TRANSITION_ENGINE: {
        FsaInput.REQUESTS_IN: _ONCE,
        FsaInput.CONFIRMED: _ONCE,
        FsaInput.REJOIN: _REJOIN,
        FsaInput.COMPUTE: _COMPUTE,
        FsaInput.GRAPH: Impossible(
            "the DC requests a transition graph from the scheduler only in the state S_POLICY_ENGINE"
        ),
        FsaInput.NOTHING_TO_DO: _REST,
    },
    State.IDLE: {
        FsaInput.REQUESTS_IN: _ONCE,
        FsaInput.CONFIRMED: _ONCE,
        FsaInput.REJOIN: _REJOIN,
        FsaInput.COMPUTE: _COMPUTE,
        FsaInput.GRAPH: Impossible(
            "the DC requests a transition graph from the scheduler only in the state S_POLICY_ENGINE"
        ),
        FsaInput.NOTHING_TO_DO: Impossible("the DC is already idle"),
    },
}


def _dc_row(state: State) -> dict[FsaInput, FsaStep | Impossible]:
    return {
        FsaInput.VIEW: _BEGIN,
        FsaInput.VIEW_LOST: _OUT,
        FsaInput.ELECTION: _BEGIN_AGAIN,
        FsaInput.WON: _NOT_ELECTING,
        FsaInput.LOST: _NOT_ELECTING,
        FsaInput.OFFER: _OWN_OFFER,
        FsaInput.JOINED: _OWN_OFFER,
        FsaInput.LEAVE: _DEPART,
        **_DC_ROWS[state],
    }


def _refused(inputs: tuple[FsaInput, ...], why: Impossible) -> dict[FsaInput, FsaStep | Impossible]:
    return dict.fromkeys(inputs, why)


TABLE: dict[State, dict[FsaInput, FsaStep | Impossible]] = {
    State.STARTING: {
        FsaInput.VIEW: _BEGIN,
        FsaInput.VIEW_LOST: FsaStep(State.STARTING),
        FsaInput.LEAVE: _DEPART,
        **_refused(
            (FsaInput.ELECTION, FsaInput.WON, FsaInput.LOST, FsaInput.OFFER, FsaInput.JOINED, *_DC_INPUTS), _NO_VIEW
        ),
    },
    State.ELECTION: {
        FsaInput.VIEW: _BEGIN,
        FsaInput.VIEW_LOST: _OUT,
        FsaInput.ELECTION: FsaStep(State.ELECTION),
        FsaInput.WON: FsaStep(State.INTEGRATION, (FsaAction.OFFER, FsaAction.INTEGRATE)),
        FsaInput.LOST: FsaStep(State.PENDING, (FsaAction.WAIT_FOR_OFFER,)),
        FsaInput.OFFER: _ACCEPT,
        FsaInput.JOINED: Impossible(
            "the DC cannot acknowledge this node's join before this node has asked to join (in the state S_PENDING)"
        ),
        FsaInput.LEAVE: _DEPART,
        **_refused(_DC_INPUTS, _NOT_DC),
    },
    State.PENDING: {
        FsaInput.VIEW: _BEGIN,
        FsaInput.VIEW_LOST: _OUT,
        FsaInput.ELECTION: _BEGIN_AGAIN,
        FsaInput.WON: _NOT_ELECTING,
        FsaInput.LOST: _NOT_ELECTING,
        FsaInput.OFFER: _ACCEPT,
        FsaInput.JOINED: FsaStep(State.NOT_DC, (FsaAction.SERVE,)),
        FsaInput.LEAVE: _DEPART,
        **_refused(_DC_INPUTS, _NOT_DC),
    },
    State.NOT_DC: {
        FsaInput.VIEW: _BEGIN,
        FsaInput.VIEW_LOST: _OUT,
        FsaInput.ELECTION: _BEGIN_AGAIN,
        FsaInput.WON: _NOT_ELECTING,
        FsaInput.LOST: _NOT_ELECTING,
        FsaInput.OFFER: _ACCEPT,
        FsaInput.JOINED: FsaStep(State.NOT_DC),
        FsaInput.LEAVE: _DEPART,
        **_refused(_DC_INPUTS, _NOT_DC),
    },
    **{state: _dc_row(state) for state in _DC_STATES},
    State.STOPPING: {
        FsaInput.VIEW: FsaStep(State.STOPPING),
        # This happens only if heartbeat died before the node could leave. A new heartbeat starts from scratch.
        FsaInput.VIEW_LOST: FsaStep(State.STARTING),
        FsaInput.LEAVE: FsaStep(State.STOPPING),
        **_refused(
            (FsaInput.ELECTION, FsaInput.WON, FsaInput.LOST, FsaInput.OFFER, FsaInput.JOINED, *_DC_INPUTS), _LEFT
        ),
    },
}
"""The transition table, with an entry for every state and input. Impossible pairs state their reason."""


def step(state: State, happened: FsaInput) -> FsaStep:
    """Return the table entry for a state and input. Raise `AssertionError` if the pair is impossible."""
    entry = TABLE[state][happened]
    if isinstance(entry, Impossible):
        raise AssertionError(f"{happened.value} in {state.value}: {entry.reason}")
    return entry


class StateMachine:
    """Holds the current state of one controller."""

    def __init__(self) -> None:
        self.state = State.STARTING

    def apply(self, happened: FsaInput) -> FsaStep:
        """Apply an input and return its table entry. The caller performs the entry's actions."""
        entry = step(self.state, happened)
        self.state = entry.state
        return entry
