"""The controller's states and inputs, and the table of what an input does in a state.

The states keep the names that Pacemaker's users know. A node walks the left way as DC, the right one as member:

    S_STARTING -> S_ELECTION -> S_INTEGRATION -> S_FINALIZE_JOIN -> S_POLICY_ENGINE <-> S_TRANSITION_ENGINE -> S_IDLE
                      |
                      +-------> S_PENDING -> S_NOT_DC

A new view (VIEW) leads to an election from everywhere, the loss of the view (VIEW_LOST) back to S_STARTING.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple


class State(Enum):
    """Where the controller is; the value is what tools show."""

    STARTING = "S_STARTING"
    """In no view."""
    ELECTION = "S_ELECTION"
    """In a view; its members choose their DC."""
    PENDING = "S_PENDING"
    """Another node is to be DC, or is; this one has not yet joined it."""
    NOT_DC = "S_NOT_DC"
    """Joined: takes orders from the DC."""
    INTEGRATION = "S_INTEGRATION"
    """DC: waits for the members' join requests."""
    FINALIZE_JOIN = "S_FINALIZE_JOIN"
    """DC: distributes the agreed CIB and waits for the members' confirmation."""
    POLICY_ENGINE = "S_POLICY_ENGINE"
    """DC: something must be computed: waits for what is in flight, then for the policy engine."""
    TRANSITION_ENGINE = "S_TRANSITION_ENGINE"
    """DC: carries out a transition."""
    IDLE = "S_IDLE"
    """DC: nothing to do."""
    STOPPING = "S_STOPPING"
    """This node said that it is ready to leave; nothing of the cluster's runs here."""


RECORDED = (State.POLICY_ENGINE, State.TRANSITION_ENGINE, State.IDLE)
"""In these states of the DC the CIB has what the members told."""


class FsaInput(Enum):
    """What can happen to the state machine."""

    VIEW = "I_VIEW"
    """A view was installed."""
    VIEW_LOST = "I_VIEW_LOST"
    """This node is in no view any more."""
    ELECTION = "I_ELECTION"
    """A new round of election began in the same view."""
    WON = "I_WON"
    """This node is to be DC."""
    LOST = "I_LOST"
    """Another node is to be DC."""
    OFFER = "I_OFFER"
    """A DC's offer was accepted."""
    JOINED = "I_JOINED"
    """The DC said that this node is in, and its CIB is here."""
    REQUESTS_IN = "I_REQUESTS_IN"
    """DC: every member that is waited for has told its state, and the CIB is agreed."""
    CONFIRMED = "I_CONFIRMED"
    """DC: every member confirmed."""
    REJOIN = "I_REJOIN"
    """DC: a member must join (again) before anything else is decided."""
    COMPUTE = "I_COMPUTE"
    """DC: the last computation is out of date."""
    GRAPH = "I_GRAPH"
    """DC: the policy engine's answer is up to date and has actions."""
    NOTHING_TO_DO = "I_NOTHING_TO_DO"
    """DC: the graph was carried out, or was empty."""
    LEAVE = "I_LEAVE"
    """This node leaves in good order."""


class FsaAction(Enum):
    """What is done on the way from one state to the next; each names a method of the controller."""

    VOTE = "start the election of this view"
    RESIGN = "give up what only a DC does"
    FORGET_DC = "take orders from nobody"
    OFFER = "begin the term: offer the members to join"
    WAIT_FOR_OFFER = "wait for the winner's offer"
    REQUEST = "tell the DC this node's state"
    SERVE = "take orders of the DC"
    INTEGRATE = "wait for the members' state"
    FINALIZE = "distribute the agreed CIB"
    RECORD = "write the members' state into the CIB"
    COMPUTE = "ask the policy engine as soon as nothing is in flight"
    EXECUTE = "carry out the graph"
    REST = "set the recheck timer"
    DEPART = "order and take nothing any more"


class FsaStep(NamedTuple):
    """What an input does: the next state and what is done, in order."""

    state: State
    actions: tuple[FsaAction, ...] = ()


class Impossible(NamedTuple):
    """A pair that cannot happen; that it does is a programming error."""

    reason: str


_BEGIN = FsaStep(State.ELECTION, (FsaAction.RESIGN, FsaAction.FORGET_DC, FsaAction.VOTE))
_BEGIN_AGAIN = FsaStep(State.ELECTION, (FsaAction.RESIGN, FsaAction.FORGET_DC))
_OUT = FsaStep(State.STARTING, (FsaAction.RESIGN, FsaAction.FORGET_DC))
_ACCEPT = FsaStep(State.PENDING, (FsaAction.RESIGN, FsaAction.REQUEST))
_DEPART = FsaStep(State.STOPPING, (FsaAction.RESIGN, FsaAction.FORGET_DC, FsaAction.DEPART))

_NO_VIEW = Impossible("there is no view, so nobody can be elected, join or compute")
_NOT_ELECTING = Impossible("an election ends once in each round")
_NOT_DC = Impossible("only a DC does this")
_NOT_YET = Impossible("the members have not joined")
_ONCE = Impossible("it was done in an earlier state of this term")
_OWN_OFFER = Impossible("a DC accepts another's offer only after it resigned, which begins an election")
_LEFT = Impossible("this node has left and takes part in nothing")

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
        FsaInput.CONFIRMED: Impossible("confirmations come after the agreed CIB was distributed"),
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
        FsaInput.GRAPH: Impossible("a graph is asked for only in S_POLICY_ENGINE"),
        FsaInput.NOTHING_TO_DO: _REST,
    },
    State.IDLE: {
        FsaInput.REQUESTS_IN: _ONCE,
        FsaInput.CONFIRMED: _ONCE,
        FsaInput.REJOIN: _REJOIN,
        FsaInput.COMPUTE: _COMPUTE,
        FsaInput.GRAPH: Impossible("a graph is asked for only in S_POLICY_ENGINE"),
        FsaInput.NOTHING_TO_DO: Impossible("it is idle already"),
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
        FsaInput.JOINED: Impossible("an acknowledgement answers a request, which is made in S_PENDING"),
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
        # Only when the messaging layer died before it could leave: a new one begins anew.
        FsaInput.VIEW_LOST: FsaStep(State.STARTING),
        FsaInput.LEAVE: FsaStep(State.STOPPING),
        **_refused(
            (FsaInput.ELECTION, FsaInput.WON, FsaInput.LOST, FsaInput.OFFER, FsaInput.JOINED, *_DC_INPUTS), _LEFT
        ),
    },
}
"""Complete: every input in every state. Pairs that cannot happen are written as such, with the reason."""


def step(state: State, happened: FsaInput) -> FsaStep:
    """Look a pair up; an impossible one is an AssertionError that names the reason."""
    entry = TABLE[state][happened]
    if isinstance(entry, Impossible):
        raise AssertionError(f"{happened.value} in {state.value}: {entry.reason}")
    return entry


class StateMachine:
    """Where one controller is."""

    def __init__(self) -> None:
        self.state = State.STARTING

    def take(self, happened: FsaInput) -> FsaStep:
        """Go where an input leads; what is to be done on the way is the controller's."""
        entry = step(self.state, happened)
        self.state = entry.state
        return entry
