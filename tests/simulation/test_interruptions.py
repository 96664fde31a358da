"""The check for needless interruptions, and the limits of the exceptions for repeated starts."""

import pytest

from lab.simulator.checks.invariant import InvariantBroken
from lab.simulator.checks.suite import Invariants
from lab.simulator.scenario import COMBINED, Scenario, names
from lab.simulator.world import World
from lrmd.messages import AgentName, Operation
from tests.drivers.simulator.combined.requests import Procedure, Requests
from tests.drivers.simulator.runner import run_seed

pytestmark = pytest.mark.simulation


def watches(*, fencing=True):
    return Invariants(World(1), Scenario(1, names(3), fencing, ()))


def operation(action, resource="vm", transition=1, dc="first", standard="ocf"):
    agent, meta = AgentName(standard, "", "Dummy"), {"CRM_meta_migrate_target": "n2"}
    return Operation(resource, agent, action, 0, 1, {}, meta, transition_key=f"1:{transition}:0:{dc}")


@pytest.mark.parametrize(("kind", "words"), [("change", "stop of share"), ("fence", "the loss of n")])
def test_a_request_that_interrupts_more_than_it_requires_fails_the_seed(monkeypatch, kind, words):
    real = getattr(Requests, kind)
    monkeypatch.setattr(Requests, "kinds", lambda self: [kind])
    monkeypatch.setattr(Requests, kind, lambda self: Procedure("a harmless request", real(self).steps))
    result = run_seed(COMBINED[26])
    assert result.promise == 22
    assert words in result.broken


def test_a_needless_demotion_is_an_interruption():
    watch = watches().interruption
    watch.protect("cleanup", [("n1", "the promoted pg")], ())
    watch.began("n2", operation("demote", "pg@base-1"))
    with pytest.raises(InvariantBroken, match="invariant no-needless-interruption"):
        watch.began("n1", operation("demote", "pg@base-0"))


def test_a_migrated_guest_is_protected_on_its_target():
    watch = watches().interruption
    watch.protect("move", [("n1", "vm")], ())
    watch.migrated("vm", "n1", "n2")
    watch.began("n1", operation("stop"))
    with pytest.raises(InvariantBroken, match="invariant no-needless-interruption"):
        watch.began("n2", operation("stop"))


def test_migrate_from_needs_a_migrate_to_toward_its_node():
    watch = watches().resources
    watch.activated("n1", "vm")
    watch.began("n1", operation("migrate_to"), ())
    watch.began("n2", operation("migrate_from"), ())
    with pytest.raises(InvariantBroken, match="without a migrate_to"):
        watch.began("n3", operation("migrate_from"), ())


def test_a_device_is_started_again_only_by_a_transition_that_saw_a_lost_start():
    watch = watches().resources
    watch.start_was_lost("power", 1, "first")
    watch.started_again("n1", operation("start", "power", 1, standard="stonith"))
    with pytest.raises(InvariantBroken, match="runs already"):
        watch.started_again("n1", operation("start", "power", 2, standard="stonith"))


@pytest.mark.parametrize(("fencing", "informed"), [(False, None), (False, "second"), (True, "first")])
def test_a_new_dc_starts_a_late_guest_again_only_if_its_predecessor_got_the_report(fencing, informed):
    def play(fencing, informed):
        watch = watches(fencing=fencing).resources
        watch.began("n2", operation("stop"), ())
        watch.arrived("n2", "vm")
        if informed:
            watch.reported_late("vm", informed)
        watch.started_again("n2", operation("start", dc="second"))

    play(fencing=False, informed="first")
    with pytest.raises(InvariantBroken, match="runs already"):
        play(fencing, informed)
