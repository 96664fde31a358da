"""Patches are interchangeable with Pacemaker's: what either side makes, the other applies, with the same result.

Needs the `crm_diff` of Pacemaker, any version from 2.1 on; 2.1 also writes the older format.
"""

from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from cib.document import Document
from cib.patches.diff import compare
from cib.patches.pacemaker_diff import PacemakerComparison
from cib.patches.patch import Patch
from cib.patches.user_supplied import apply_input
from cib.tree.xml import Element, elements, is_comment, parse
from tests.pacemaker import INSTALLED, PEER, needs_peer

pytestmark = needs_peer
slow_start = settings(max_examples=60, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])

NAMES = st.sampled_from(["primitive", "group", "nvpair"])
VALUES = st.sampled_from(["1", "two words", 'q"<&>', "ü"])
ATTRIBUTES = ("name", "value", "score", "type")


@st.composite
def attributes(draw: st.DrawFn) -> dict[str, str]:
    """Some attributes in some order."""
    names = draw(st.permutations(ATTRIBUTES))[: draw(st.integers(0, len(ATTRIBUTES)))]
    return {name: draw(VALUES) for name in names}


@st.composite
def pairs(draw: st.DrawFn, comments: bool) -> tuple[Document, Document]:
    """A configuration, and another one with elements that moved, went, came or changed."""
    old = Document(parse(b"<cib><configuration><resources/><constraints/></configuration><status/></cib>"))
    for name, value in {"crm_feature_set": "3.16.0", "admin_epoch": "0", "epoch": "1", "num_updates": "0"}.items():
        old.root.set(name, value)
    for number in range(draw(st.integers(1, 9))):
        parents = [node for node in old.root[0].iter("*") if node is not old.root[0]]
        _insert(draw, draw(st.sampled_from(parents)), f"e{number}", comments)
    new = old.copy()
    new.root.set("epoch", "2")
    for number in range(draw(st.integers(0, 7))):
        _edit(draw, new, f"n{number}", comments)
    return old, new


def _insert(draw: st.DrawFn, parent: Element, identity: str, comments: bool) -> None:
    node = parse(f'<{draw(NAMES)} id="{identity}"/>'.encode())
    for name, value in draw(attributes()).items():
        node.set(name, value)
    if comments and draw(st.integers(0, 3)) == 0:
        node = parse(f"<x><!-- {draw(st.sampled_from(['one', 'two']))} --></x>".encode())[0]
    parent.insert(draw(st.integers(0, len(parent))), node)


def _edit(draw: st.DrawFn, document: Document, identity: str, comments: bool) -> None:
    sections = list(elements(document.root[0]))
    nodes = [node for section in sections for node in section.iterdescendants()]
    kind = draw(st.sampled_from(["insert", "move", "remove", "change"]))
    if kind == "insert" or not nodes:
        parents = [*sections, *(node for node in nodes if not is_comment(node))]
        _insert(draw, draw(st.sampled_from(parents)), identity, comments)
        return
    node = draw(st.sampled_from(nodes))
    parent = node.getparent()
    assert parent is not None
    if kind == "change" and not is_comment(node):
        kept = node.get("id", "")
        node.attrib.clear()
        node.set("id", kept)
        for name, value in draw(attributes()).items():
            node.set(name, value)
        return
    parent.remove(node)
    if kind == "move":
        parent.insert(draw(st.integers(0, len(parent))), node)


def peer(*options: str | Path, pacemaker=PEER) -> bytes:
    done = pacemaker.run("crm_diff", *options)
    assert not done.stderr, done.stderr
    return done.stdout.encode()


def written(folder: Path, name: str, data: bytes) -> Path:
    path = folder / name
    path.write_bytes(data)
    return path


@slow_start
@given(pairs(comments=True))
def test_pacemaker_applies_our_patches(tmp_path: Path, documents: tuple[Document, Document]) -> None:
    old, new = documents
    source = written(tmp_path, "old.xml", old.to_bytes())
    for changes in (PacemakerComparison().changes(old.root, new.root), compare(old.root, new.root)):
        patch = written(tmp_path, "patch.xml", Patch(changes, digest=new.digest()).to_xml())
        assert Document.from_bytes(peer("-o", source, "-p", patch)).to_bytes() == new.to_bytes()


@slow_start
@given(pairs(comments=False))
def test_pacemaker_patches_apply_and_equal_ours(tmp_path: Path, documents: tuple[Document, Document]) -> None:
    old, new = documents
    data = peer("-o", written(tmp_path, "old.xml", old.to_bytes()), "-n", written(tmp_path, "new.xml", new.to_bytes()))
    ours = PacemakerComparison().changes(old.root, new.root)
    assert Patch(ours, old.version, new.version) == Patch.from_xml(data)
    apply_input(old, data, with_versions=True)
    assert old.to_bytes() == new.to_bytes()


@st.composite
def expressible_pairs(draw: st.DrawFn) -> tuple[Document, Document]:
    """A pair that format 1 can tell apart: nothing moves, what comes is the last of its siblings."""
    old, _ = draw(pairs(comments=False))
    old.root.set("crm_feature_set", "3.0.7")
    new = old.copy()
    new.root.set("epoch", "2")
    for number in range(draw(st.integers(0, 5))):
        nodes = [node for section in new.root[0] for node in section.iterdescendants()]
        node = draw(st.sampled_from([*nodes, *new.root[0]]))
        kind = draw(st.sampled_from(["append", "remove", "set", "unset"]))
        if kind == "append" or node not in nodes:
            node.append(parse(f'<nvpair id="n{number}" name="new"><nvpair id="i{number}"/></nvpair>'.encode()))
        elif kind == "remove":
            parent = node.getparent()
            assert parent is not None
            parent.remove(node)
        elif kind == "set":
            node.set(draw(st.sampled_from(ATTRIBUTES)), draw(VALUES))
        else:
            node.attrib.pop(draw(st.sampled_from(ATTRIBUTES)), None)
    return old, new


@pytest.mark.skipif(not INSTALLED or INSTALLED.is_version_3, reason="only Pacemaker 2.1 writes the legacy format")
@slow_start
@given(expressible_pairs())
def test_legacy_patches_apply(tmp_path: Path, documents: tuple[Document, Document]) -> None:
    old, new = documents
    source, target = written(tmp_path, "old.xml", old.to_bytes()), written(tmp_path, "new.xml", new.to_bytes())
    data = peer("-o", source, "-n", target, pacemaker=INSTALLED)
    assert b'format="1"' in data
    apply_input(old, data, with_versions=True)
    assert old.to_bytes() == new.to_bytes()
