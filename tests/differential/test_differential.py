"""The scheduler agrees with the installed Pacemaker on random CIBs.

`cases` contains minimised regression inputs and their expected results. Set PACEKEEPER_REWRITE=1 to regenerate the
results, and review the diff before committing it.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from lxml import etree

from tests.differential.decisions import (
    PARTS,
    Decision,
    Refused,
    ask_ours,
    ask_peer,
    read_decision,
)
from tests.differential.generate import generate
from tests.differential.search import compare, describe, disagreement
from tests.differential.shrink import shrink
from tests.differential.versions import normalise, version_difference
from tests.pacemaker import PEER, needs_peer
from tests.seeds import BULK, first_seed
from tests.transcripts.pengine.clusters import read

DOCUMENTS = 3000 if BULK else 100
KINDS: dict[str, Callable[[int], bytes]] = {
    "basic": lambda seed: generate(seed, basic=True),
    "all features": generate,
}
"""What makes documents of seeds."""
OPTIONS = {"basic": "--basic ", "all features": ""}
"""What tells them apart for `search`."""
UNSORTED_PERCENT = {"basic": 0.2, "all features": 0.7}
UNSORTED_BESIDE = {"basic": 1, "all features": 3}
"""How many documents in a hundred, and beside, may differ for reasons that are not known yet; it may only shrink."""
EXCUSED_PERCENT = {"basic": 5, "all features": 8} if PEER and PEER.is_version_3 else {"basic": 15, "all features": 25}
"""How many may differ at most for what has another meaning since the installed version: a fault of ours makes more."""
CASES = sorted((Path(__file__).parent / "cases").glob("*.xml"))
KNOWN_SEEDS = {
    "basic": (1057, 1099, 2044, 2064, 2079, 2309, 2321, 2322, 3221, 3293, 991418, 700003158, 700003353),
    "all features": (
        103,
        226,
        271,
        192359860,
        192360037,
        192360301,
        192360412,
        192362118,
        192362710,
        310000781,
        310001188,
        330001060,
    ),
}
"""Seeds of documents about which the two once disagreed, for our fault or for the version's."""


@pytest.fixture(autouse=True)
def utc(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")


def report(seed: int, kind: str, parts: list[str], peer: Decision, ours: Decision) -> str:
    replay = f"python -m tests.differential.search {OPTIONS[kind]}--seed {seed} --keep DIR"
    return "\n".join([f"seed {seed} (make it small: {replay})", *describe(parts, peer, ours)])


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
@needs_peer
@pytest.mark.parametrize("kind", KINDS)
def test_random_documents_match_pacemaker(kind: str, tmp_path: Path) -> None:
    first, refused, excused = first_seed(f"documents ({kind})"), 0, 0
    unsorted: list[str] = []
    for seed in range(first, first + DOCUMENTS):
        try:
            found = compare(KINDS[kind](seed), tmp_path)
        except Refused:
            refused += 1
            continue
        if found.version:
            excused += 1
        elif found.parts:
            unsorted.append(report(seed, kind, found.parts, found.peer, found.ours))
    sys.stderr.write("".join(f"not told apart yet: {text}\n" for text in unsorted))
    most = UNSORTED_BESIDE[kind] + DOCUMENTS * UNSORTED_PERCENT[kind] / 100
    assert len(unsorted) <= most, "\n".join(unsorted)
    assert excused <= DOCUMENTS * EXCUSED_PERCENT[kind] / 100
    assert refused < DOCUMENTS / 2


@needs_peer
@pytest.mark.parametrize(("kind", "seed"), [(kind, seed) for kind, seeds in KNOWN_SEEDS.items() for seed in seeds])
def test_regression_documents_match_pacemaker(kind: str, seed: int, tmp_path: Path) -> None:
    parts, peer, ours = disagreement(KINDS[kind](seed), tmp_path)
    assert not parts, report(seed, kind, parts, peer, ours)


def written(decision: Decision) -> str:
    """A decision as text."""
    parts = ((name, getattr(decision, name)) for name in PARTS)
    return "\n".join(line for name, lines in parts for line in (f"[{name}]", *lines)) + "\n"


@pytest.mark.parametrize("path", CASES, ids=[path.stem for path in CASES])
def test_case_matches_its_expected_result(path: Path, tmp_path: Path) -> None:
    text = written(ask_ours(path.read_bytes(), tmp_path))
    expected = path.with_suffix(".txt")
    if os.environ.get("PACEKEEPER_REWRITE") == "1":
        expected.write_text(text, encoding="utf-8")
    assert text == expected.read_text(encoding="utf-8")


@needs_peer
@pytest.mark.parametrize("path", CASES, ids=[path.stem for path in CASES])
def test_case_matches_pacemaker(path: Path, tmp_path: Path) -> None:
    parts, peer, ours = disagreement(path.read_bytes(), tmp_path)
    assert not parts, "\n".join(describe(parts, peer, ours))


@needs_peer
@pytest.mark.parametrize("seed", range(12))
def test_documents_are_valid(seed: int) -> None:
    assert PEER.validates(generate(seed))


@needs_peer
def test_score_difference_is_detected(tmp_path: Path) -> None:
    preference = b'node="n1" score="50"/>'
    document = next(
        text
        for text in map(generate, range(300))
        if preference in text and any(line.endswith("on n1: 50") for line in ask_ours(text, tmp_path).scores)
    )
    peer = ask_peer(document, tmp_path)
    heavier = ask_ours(document.replace(preference, b'node="n1" score="51"/>'), tmp_path)
    assert sum(line.endswith("on n1: 50") for line in peer.scores) > sum(
        line.endswith("on n1: 50") for line in heavier.scores
    )
    assert "scores" in heavier.differing(peer)


CHAIN = """
option stonith-enabled=false
node n1
node n2
primitive a ocf:heartbeat:Dummy
primitive b ocf:heartbeat:Dummy
primitive c ocf:heartbeat:Dummy
location l c 1000 n1
colocation b-with-a 10000 b a
colocation c-with-b 100000 c b
"""


@needs_peer
def test_colocation_chain_scores_differ_only_from_version_2(tmp_path: Path) -> None:
    found = compare(etree.tostring(read(CHAIN).root), tmp_path)
    assert "a allocation score on n1: 1" in found.ours.scores
    assert bool(found.parts) != PEER.is_version_3
    assert found.version == ("" if PEER.is_version_3 else "colocations that hang together")


@needs_peer
def test_difference_without_a_newer_feature_is_not_excused(tmp_path: Path) -> None:
    document = etree.tostring(read(CHAIN.partition("colocation")[0]).root)
    found = compare(document, tmp_path)
    assert found.parts == []
    other = ask_ours(document.replace(b"1000", b"999"), tmp_path)
    assert other.differing(found.peer)
    assert version_difference(document, found.peer, other) == ""


@needs_peer
def test_only_additional_stops_of_a_launcher_are_ignored() -> None:
    edges = tuple(f"rsc_op stop vm_stop_0 - {node} - -> pseudo_event stonith - - guest -" for node in ("n1", "n2"))
    none, one, both = (replace(read_decision("", b"<transition_graph/>"), edges=edges[:count]) for count in range(3))
    assert normalise(one, both) == (one, one)
    assert normalise(both, one) == (both, one)
    assert normalise(none, one) == (none, one)


NOTIFIED_CLONE = """
node n1
node n2 standby=on
node n3
state n1 in_ccm=false crmd=offline join=down expected=member
primitive power stonith:fence_ipmilan
primitive db ocf:heartbeat:Dummy
clone dbs db meta notify=true
history n1 db start 0
history n2 db start 0
history n3 db start 0
"""


@needs_peer
def test_stop_lists_may_name_only_the_fenced_instance(tmp_path: Path) -> None:
    document = etree.tostring(read(NOTIFIED_CLONE).root)
    assert compare(document, tmp_path).parts == []

    peer, ours = ask_peer(document, tmp_path), ask_ours(document, tmp_path)
    lists = "notify_stop_resource={} attributes/CRM_meta_notify_stop_uname={} "
    unfenced = tuple(action.replace(lists.format("db:0", "n1"), lists.format("db:1", "n2")) for action in ours.actions)
    peer, wrong = normalise(peer, replace(ours, actions=unfenced))
    assert wrong.differing(peer) == ["actions"]


def test_the_same_seed_gives_the_same_document() -> None:
    assert [generate(seed) for seed in range(20)] == [generate(seed) for seed in range(20)]
    assert generate(1) != generate(2)


def test_every_document_can_be_scheduled(tmp_path: Path) -> None:
    decisions = [ask_ours(generate(seed), tmp_path) for seed in range(60)]

    assert all(decision.status for decision in decisions)
    assert sum(bool(decision.actions) for decision in decisions) > 45


@needs_peer
@pytest.mark.parametrize("seed", [4, 45, 56])
def test_dangling_graph_inputs_also_occur_in_pacemaker(seed: int, tmp_path: Path) -> None:
    ours, peer = ask_ours(generate(seed), tmp_path), ask_peer(generate(seed), tmp_path)
    outside = [edge for edge in ours.edges if edge.startswith("missing")]
    assert outside
    assert outside == [edge for edge in peer.edges if edge.startswith("missing")]


def test_shrinking_reaches_a_minimal_document() -> None:
    document = (
        b'<cib><configuration><resources><a id="1" x="y"><b/></a><c id="2" z="w"/></resources></configuration></cib>'
    )
    small = etree.fromstring(shrink(document, lambda text: b'z="w"' in text))
    assert [element.tag for element in small.iter()] == ["cib", "configuration", "resources", "c"]


def test_action_numbers_and_order_are_ignored() -> None:
    def graph(first: int, second: int) -> bytes:
        synapses = [
            f'<synapse><action_set><rsc_op id="{first}" operation="start" operation_key="a_start_0" on_node="n"/>'
            "</action_set><inputs/></synapse>",
            f'<synapse><action_set><rsc_op id="{second}" operation="start" operation_key="b_start_0" on_node="n"/>'
            f'</action_set><inputs><trigger><rsc_op id="{first}"/></trigger></inputs></synapse>',
        ]
        return f"<transition_graph>{''.join(synapses[:: 1 if first < second else -1])}</transition_graph>".encode()

    assert read_decision("", graph(1, 2)) == read_decision("", graph(7, 3))
    assert read_decision("", graph(1, 2)).edges == ("rsc_op start a_start_0 - n - -> rsc_op start b_start_0 - n -",)
