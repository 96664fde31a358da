"""The controller's state machine is complete, and every state can be reached and left."""

import itertools

import pytest

from crmd.states import TABLE, FsaAction, FsaInput, FsaStep, Impossible, State, step


@pytest.mark.parametrize(("state", "happened"), list(itertools.product(State, FsaInput)))
def test_every_input_has_an_entry_in_every_state(state: State, happened: FsaInput) -> None:
    entry = TABLE[state][happened]

    assert isinstance(entry, FsaStep) or entry.reason


def test_every_state_is_reached_from_the_start() -> None:
    reached = {State.STARTING}
    while True:
        more = {entry.state for state in reached for entry in TABLE[state].values() if isinstance(entry, FsaStep)}
        if more <= reached:
            break
        reached |= more

    assert reached == set(State)


def test_every_action_is_used_somewhere() -> None:
    used = {
        action
        for row in TABLE.values()
        for entry in row.values()
        if isinstance(entry, FsaStep)
        for action in entry.actions
    }

    assert used == set(FsaAction)


def test_a_new_view_leads_to_an_election_from_every_state_but_the_last() -> None:
    for state in State:
        if state is not State.STOPPING:
            assert step(state, FsaInput.VIEW).state is State.ELECTION


def test_dc_resigns_when_membership_is_lost() -> None:
    for state in (State.INTEGRATION, State.FINALIZE_JOIN, State.POLICY_ENGINE, State.TRANSITION_ENGINE, State.IDLE):
        assert step(state, FsaInput.VIEW_LOST) == FsaStep(State.STARTING, (FsaAction.RESIGN, FsaAction.FORGET_DC))


def test_invalid_input_for_a_state_aborts_with_the_reason() -> None:
    assert isinstance(TABLE[State.NOT_DC][FsaInput.GRAPH], Impossible)
    with pytest.raises(AssertionError, match="valid only on the DC"):
        step(State.NOT_DC, FsaInput.GRAPH)
