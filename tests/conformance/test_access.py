"""Random ACLs and requests give the same results as in Pacemaker."""

from __future__ import annotations

import random
import subprocess
from pathlib import Path

import pytest

from cib.access.acls import Access, Subject, access_for
from cib.document import Document
from cib.errors import CibError
from cib.operations import apply_requests, query
from cib.requests import Request
from cib.tree.xml import serialise
from tests.pacemaker import PEER, needs_peer

CASES = 150
KINDS = ("read", "write", "deny")
PATHS = (
    "/cib", "/", "/cib/configuration", "/cib/status", "//resources", "//primitive", "//primitive[@id='a']",
    "//nvpair", "//nvpair[@name='role']", "//nvpair[@name='x']/@value", "//meta_attributes", "//crm_config", "//acls",
)  # fmt: skip
OTHERS = ('reference="a"', 'reference="b-m"', 'object-type="nvpair"', 'object-type="primitive" attribute="type"')
PRIMITIVE = '<primitive id="{0}" class="lsb" type="t"{1}><meta_attributes id="{0}-m">{2}</meta_attributes></primitive>'
PAIR = '<nvpair id="{0}" name="{1}" value="{2}"/>'
RESOURCES = (
    PRIMITIVE.format("a", "", PAIR.format("a-r", "role", "1") + PAIR.format("a-x", "x", "1"))
    + PRIMITIVE.format("b", "", PAIR.format("b-r", "role", "1"))
)  # fmt: skip
CHANGED = RESOURCES.replace('value="1"', 'value="3"', 1)


pytestmark = pytest.mark.conformance


def random_document(chance: random.Random) -> str:
    """A CIB with lists for the user `u`."""
    rules = [
        f'kind="{chance.choice(KINDS)}" '
        + (f'xpath="{chance.choice(PATHS)}"' if chance.random() < 0.75 else chance.choice(OTHERS))
        for _ in range(chance.randint(1, 4))
    ]
    permissions = "".join(f'<acl_permission id="p{number}" {rule}/>' for number, rule in enumerate(rules))
    return (
        '<cib crm_feature_set="3.10.0" validate-with="pacemaker-3.5" admin_epoch="1" epoch="5" num_updates="3">'
        '<configuration><crm_config><cluster_property_set id="o"><nvpair id="o-a" name="enable-acl" value="true"/>'
        f"</cluster_property_set></crm_config><nodes/><resources>{RESOURCES}</resources><constraints/>"
        f'<acls><acl_target id="u"><role id="r"/></acl_target><acl_role id="r">{permissions}</acl_role></acls>'
        "</configuration><status/></cib>"
    )


def random_change(chance: random.Random) -> tuple[list[str], Request]:
    """A request, as the options of cibadmin and as ours."""
    name, who = chance.choice(["role", "x"]), chance.choice("ab")
    new = PRIMITIVE.format(who, chance.choice(["", ' description="d"']), PAIR.format("new", name, "2"))
    op, option, xml = chance.choice([
        ("modify", "-M", PAIR.format(f"{who}-r", name, "2")),
        ("modify", "-M", f'<primitive id="{who}" description="d"/>'),
        ("delete", "-D", f'<nvpair id="{who}-r"/>'),
        ("delete", "-D", f'<meta_attributes id="{who}-m"/>'),
        ("create", "-C", PRIMITIVE.format("c", "", "")),
        ("modify", "-M", new),
        ("replace", "-R", f"<resources>{CHANGED}</resources>"),
    ])  # fmt: skip
    return [option, "-o", "resources", "-X", xml], Request(op, "resources", xml=xml.encode())  # type: ignore[arg-type]


def theirs(path: Path, arguments: list[str]) -> subprocess.CompletedProcess[str]:
    return PEER.run("cibadmin", *arguments, CIB_file=str(path), CIB_user="u")


def configuration(data: bytes) -> bytes:
    return serialise(Document.from_bytes(data).root.find("configuration"))  # type: ignore[arg-type]


@needs_peer
def test_write_access_matches_pacemaker(tmp_path: Path) -> None:
    """Nothing is allowed here that is not allowed there. Who may read everything is allowed the same; others are told
    here of what they can't read as if it were not there (docs/design/cib.md)."""
    path = tmp_path / "cib.xml"
    allowed = 0
    for seed in range(CASES):
        chance = random.Random(seed)
        text = random_document(chance)
        arguments, request = random_change(chance)
        path.write_text(text)
        there = theirs(path, arguments)
        document = Document.from_bytes(text.encode())
        before = configuration(document.to_bytes())
        access = access_for(document, Subject("u"))
        assert access is not None
        sees_all = access.sees_all(document)
        try:
            apply_requests(document, [request], subject=Subject("u"))
            rc = 0
        except CibError as error:
            rc = error.rc
        after, case = configuration(document.to_bytes()), f"seed {seed}: {arguments} in {text}"
        if sees_all:
            assert rc == there.returncode, case
        if sees_all or after != before:
            assert after == configuration(path.read_bytes()), case
        allowed += after != before
    assert 0 < allowed < CASES


@needs_peer
def test_read_access_matches_pacemaker(tmp_path: Path) -> None:
    path = tmp_path / "cib.xml"
    for seed in range(CASES):
        text = random_document(random.Random(seed))
        path.write_text(text)
        there = theirs(path, ["-Q"])
        document = Document.from_bytes(text.encode())
        access = access_for(document, Subject("u"))
        assert access is not None
        assert seen_by(access, document) == (there.returncode, there_seen(there)), f"seed {seed}: {text}"


def seen_by(access: Access, document: Document) -> tuple[int, bytes]:
    """Exit status of a query, and what it shows."""
    try:
        return 0, query(access.readable(document), Request("query"))
    except CibError as error:
        return error.rc, b""


def there_seen(there: subprocess.CompletedProcess[str]) -> bytes:
    return b"" if there.returncode else Document.from_bytes(there.stdout.encode()).to_compact_bytes()
