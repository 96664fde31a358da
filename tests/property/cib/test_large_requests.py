"""A large request has the same result whether or not it is first applied to a copy."""

from __future__ import annotations

import copy
from random import Random

from hypothesis import event, given, settings
from hypothesis import strategies as st

from cib.document import Document
from cib.replica_messages import Outcome
from cib.requests import Request
from cib.schema import validate
from cib.tree.xml import Element, serialise
from tests.differential.schema_documents import mutant, valid_document
from tests.unit.cib.replicas import Cluster, count_up


def request(wanted: Element, chance: Random, epoch: int) -> Request:
    """One of the ways to have a configuration become this one, or a part of it."""
    wanted = copy.deepcopy(wanted)
    wanted.set("epoch", str(epoch))
    configuration = wanted.find("configuration")
    sections = [] if configuration is None else list(configuration)
    if chance.random() < 0.5 or not sections:
        return Request("replace", xml=serialise(wanted))
    section = chance.choice(sections)
    operation = chance.choice(["replace", "modify", "delete"])
    return Request(operation, section=str(section.tag), xml=serialise(section), allow_create=True)  # type: ignore[arg-type]


def told(outcome: Outcome) -> tuple[int, str, list[str], tuple[bytes, ...]]:
    """What the client hears. The status has no line of its own in the copy."""
    details = [text.removeprefix("line 1: ") for text in outcome.details]
    return (outcome.rc, outcome.text, details, outcome.results)


@settings(max_examples=60, deadline=None)
@given(st.integers(0, 2**32))
def test_trial_on_a_copy_matches_direct_application(seed: int) -> None:
    chance = Random(seed)
    plain, trying = (Cluster("n1", "n2", tries=tries, validator=validate) for tries in (False, True))
    for cluster in (plain, trying):
        cluster.form("n1", "n2")
        cluster.run()
    document = Document(valid_document("pacemaker-3.9", chance))
    for _ in range(4):
        epoch = plain["n1"].replica.document.version.epoch
        wanted = request(document.root, chance, epoch + chance.choice([-1, 0, 1, 5]))
        outcomes = []
        for cluster in (plain, trying):
            writes = [cluster.write("n2", each) for each in (count_up(), wanted)]
            cluster.run(for_ms=200)
            outcomes.append(cluster.outcome("n2", writes[1]))
        first, second = outcomes
        assert first is not None
        assert second is not None
        event(f"rc {first.rc}")
        assert told(second) == told(first)
        for name in ("n1", "n2"):
            replica = trying[name].replica
            assert replica.document.to_bytes() == plain[name].replica.document.to_bytes()
            assert replica.point.digest == replica.document.configuration_digest()
        if document.root.find("configuration") is None:
            return
        document = Document(mutant(document.root, chance)[0])
