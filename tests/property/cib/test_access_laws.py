"""Random requests cannot read, infer or write data that an ACL denies."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from hypothesis import assume, event, given
from hypothesis import strategies as st

from cib.access.acls import Subject, access_for
from cib.document import Document
from cib.errors import CibError
from cib.operations import apply_requests
from cib.requests import Request
from cib.schema import validate
from cib.tree.xml import Element, elements, select_marked, serialise
from tests.property.cib.access_documents import USER, random_document, random_request

SEEDS = st.integers(0, 2**32)
Rights = tuple[bool, bool]
Path = tuple[tuple[str, str], ...]


class Judge:
    """Marks a whole document by the permissions of another, slowly: for each element all permissions are asked."""

    def __init__(self, document: Document, lists: Document) -> None:
        permissions = [
            (str(each.get("kind")), select_marked(document.root, str(each.get("xpath"))))
            for each in lists.root.iterfind("configuration/acls/acl_role/acl_permission")
        ]
        self.rights: dict[Path, Rights] = {}
        self.elements: dict[Path, Element] = {}
        for path, element in _walk(document.root, ()):
            self.elements[path] = element
            kinds = {kind for kind, matched in permissions if element in matched}
            read, write = self.rights.get(path[:-1], (False, False))
            if "deny" in kinds:
                read = write = False
            elif kinds:
                read, write = True, write or "write" in kinds
            self.rights[path] = (read, write)


def _walk(element: Element, above: Path) -> Iterator[tuple[Path, Element]]:
    path = (*above, (str(element.tag), element.get("id", "")))
    yield path, element
    for child in elements(element):
        yield from _walk(child, path)


COUNTED = {"epoch", "num_updates", "admin_epoch"}


def said(element: Element) -> dict[str, str]:
    """What an element says, without the version."""
    return {name: value for name, value in element.items() if name not in COUNTED or element.tag != "cib"}


def seen_by_user(document: Document) -> Document:
    """What the user may read; a bare document where that is nothing."""
    access = access_for(document, Subject(USER))
    assert access is not None
    try:
        return access.readable(document)
    except CibError:
        return Document.from_bytes(b"<cib/>")


def ask(document: Document, request: Request) -> tuple[object, ...]:
    """What the user is told."""
    try:
        return apply_requests(document, [request], subject=Subject(USER), validator=validate).results
    except CibError as error:
        return error.rc, error.text, error.details


@given(SEEDS)
def test_write_requires_permission_before_and_after_the_change(seed: int) -> None:
    chance = Random(seed)
    document = random_document(chance)
    before = document.copy()
    ask(document, random_request(chance, seen_by_user(before)))
    old, new = Judge(before, before), Judge(document, before)
    changed = serialise(before.root) != serialise(document.root)
    event(f"changed: {changed}")
    may_write_lists = old.rights[("cib", ""), ("configuration", ""), ("acls", "")][1]
    for path, element in old.elements.items():
        if path not in new.elements:
            top = next(path[:length] for length in range(1, len(path) + 1) if path[:length] not in new.elements)
            assert old.rights[top][1], f"removed {top}"
        elif said(element) != said(new.elements[path]):
            assert old.rights[path][1], f"changed {path}, which he might not write"
            assert new.rights[path][1], f"changed {path} to what he may not write"
        elif not may_write_lists:
            assert new.rights[path] <= old.rights[path], f"has more rights to {path} than before"
    unseen = {path[-1][1] for path, rights in old.rights.items() if not rights[0]} - {""}
    ids = {element.get("id") for element in new.elements.values()}
    for path in old.elements:
        if not old.rights[path][0] and path[-1][1] not in {*ids, ""} and path[:-1] in old.rights:
            around = next((step for step in reversed(path[:-1]) if step[1]), None)
            assert around is None or around[1] not in ids or old.rights[path][1], f"lost {path}, which he can't see"
    for path in new.elements.keys() - old.elements.keys():
        if path[-1][1] in unseen and not new.rights[path][0]:
            continue  # It came along with what it stands in.
        inside = [other for other in new.elements if other[: len(path)] == path]
        assert any(new.rights[other][1] for other in inside), f"created {path}"
        assert new.rights[path][1] or not said(new.elements[path]).keys() - {"id"}, f"created {path}, which says more"
    if not may_write_lists:
        assert access_for(document, Subject(USER)) is not None, "switched the lists off"
        assert document.section("acls") is not None


@given(SEEDS)
def test_replies_contain_only_readable_data(seed: int) -> None:
    chance = Random(seed)
    document = random_document(chance)
    judge = Judge(document, document)
    for number, (path, element) in enumerate(judge.elements.items()):
        if not judge.rights[path][0] and element.get("value") is not None and element.get("name") != "enable-acl":
            element.set("value", f"unseen{number}")
    assume(Judge(document, document).rights == judge.rights)
    answer = ask(document, random_request(chance, seen_by_user(document)))
    assert "unseen" not in repr(answer)


def visible_rights(document: Document) -> dict[Path, Rights]:
    """What the user may do with what he may read."""
    return {path: rights for path, rights in Judge(document, document).rights.items() if rights[0]}


def vary(document: Document, chance: Random) -> tuple[Document, set[str]]:
    """Another document that looks the same to the user: what he may not read has other values, or is not there.

    Returns also the ids of what is not there: nobody can use one twice, so that those can be asked for.
    """
    other, gone = document.copy(), set[str]()
    judge = Judge(other, other)
    for path, element in judge.elements.items():
        if judge.rights[path][0] or element.get("name") == "enable-acl":
            continue
        parent = element.getparent()
        if element.tag == "nvpair" and parent is not None and chance.random() < 0.3:
            gone.add(element.get("id", ""))
            parent.remove(element)
        elif element.tag == "nvpair":
            element.set("value", chance.choice(["hidden", "house", "xylophone", "1"]))
        elif element.tag == "rsc_location":
            element.set("score", str(chance.randint(1, 9)))
        elif element.tag == "primitive" and element.get("description") is not None:
            element.set("description", chance.choice(["mine", "yours"]))
    return other, gone


@given(SEEDS)
def test_queries_cannot_probe_hidden_data(seed: int) -> None:
    chance = Random(seed)
    one = random_document(chance)
    other, gone = vary(one, chance)
    seen = seen_by_user(one)
    assume(seen_by_user(other).to_bytes() == seen.to_bytes() and visible_rights(one) == visible_rights(other))
    event(f"differ: {one.to_bytes() != other.to_bytes()}")
    for _ in range(3):
        request = random_request(chance, seen)
        if any(f'id="{identity}"'.encode() in request.xml for identity in gone):
            continue
        assert ask(one, request) == ask(other, request), request
        access = access_for(one, Subject(USER))
        if access is None or access.writes_lists:
            # He may let himself see more.
            return
        seen = seen_by_user(one)
        assert seen_by_user(other).to_bytes() == seen.to_bytes(), request


@given(SEEDS)
def test_replace_preserves_hidden_elements(seed: int) -> None:
    chance = Random(seed)
    document = random_document(chance)
    before = document.copy()
    seen = seen_by_user(document)
    outcome = ask(document, Request("replace", xml=seen.to_compact_bytes()))
    event(f"{outcome[:1]}")
    assert serialise(document.root) == serialise(before.root)


@given(SEEDS)
def test_writes_of_a_restricted_user_are_replicated(seed: int) -> None:
    chance = Random(seed)
    document = random_document(chance)
    elsewhere = document.copy()
    request = random_request(chance, seen_by_user(document))
    try:
        applied = apply_requests(document, [request], subject=Subject(USER), validator=validate)
    except CibError:
        assert document.to_bytes() == elsewhere.to_bytes()
        return
    if applied.patch is not None:
        elsewhere.apply(applied.patch)
    assert elsewhere.to_bytes() == document.to_bytes()
