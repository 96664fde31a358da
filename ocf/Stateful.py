"""Stateful resource agent: a promotable Dummy that records its role and sets its promotion score."""

import sys

from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.promotion import delete_score, set_score
from ocf.state_file import Marker

_PROMOTED = "promoted"
_UNPROMOTED = "unpromoted"
_SCORES = {_PROMOTED: 10, _UNPROMOTED: 5}
"""Promotion scores by role. The promoted instance scores higher, so it keeps its role."""


def _state(call: Call) -> str | None:
    return Marker(call, "Stateful", "state").read()


def _set_role(call: Call, role: str) -> Exit:
    Marker(call, "Stateful", "state").write(role)
    set_score(_SCORES[role])
    return Exit.OK


def _start(call: Call) -> Exit:
    if _state(call) == _PROMOTED:
        fail(Exit.GENERIC, "cannot start: the resource is already promoted")
    return _set_role(call, _UNPROMOTED)


def _stop(call: Call) -> Exit:
    Marker(call, "Stateful", "state").remove()
    delete_score()
    return Exit.OK


def _promote(call: Call) -> Exit:
    if _state(call) is None:
        fail(Exit.NOT_RUNNING, "cannot promote: the resource is not running")
    return _set_role(call, _PROMOTED)


def _demote(call: Call) -> Exit:
    if _state(call) is None:
        fail(Exit.NOT_RUNNING, "cannot demote: the resource is not running")
    return _set_role(call, _UNPROMOTED)


def _monitor(call: Call) -> Exit:
    state = _state(call)
    if state is None:
        return Exit.NOT_RUNNING
    # Set the score on every monitor. It is stored in the cluster status, which a running resource can outlive.
    set_score(_SCORES.get(state, _SCORES[_UNPROMOTED]))
    return Exit.RUNNING_PROMOTED if state == _PROMOTED else Exit.OK


AGENT = Agent(
    name="Stateful",
    version="1.0",
    short="Example stateful resource agent",
    long="Does nothing except keep track of whether it is running, and whether it is promoted.\n"
    "Its promotion score is 10 where it is promoted, and 5 elsewhere.",
    parameters=(Parameter("state", "State file", "Where to store the state of the resource.", unique=True),),
    actions=(
        Action("start", 20),
        Action("stop", 20),
        Action("promote", 10),
        Action("demote", 10),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("notify", 5),
        Action("meta-data", 5),
        Action("validate-all", 20),
    ),
    handlers={
        "start": _start,
        "stop": _stop,
        "promote": _promote,
        "demote": _demote,
        "monitor": _monitor,
        "notify": lambda _: Exit.OK,
    },
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
