"""A schema upgrade preserves the configuration's meaning and reports dropped settings."""

from __future__ import annotations

from pathlib import Path

import pytest

from cib.document import Document
from cib.schema import validate
from cib.tree.schema_versions import schema_names
from cib.tree.xml import Element, elements, name_of, parse_cib, serialise
from cib.upgrade.upgrade_steps import NEWEST, Upgrade, upgrade
from tests.pacemaker import PEER, needs_peer

A = '<primitive id="a" class="lsb" type="x"/>'


def cib(
    version: str, resources: str = A, constraints: str = "", options: str = "", nodes: str = "", more: str = ""
) -> Element:
    options = f'<cluster_property_set id="o">{options}</cluster_property_set>' if options else ""
    return parse_cib(
        f'<cib validate-with="pacemaker-{version}" admin_epoch="0" epoch="1" num_updates="0"><configuration>'
        f"<crm_config>{options}</crm_config><nodes>{nodes}</nodes><resources>{resources}</resources>"
        f"<constraints>{constraints}</constraints>{more}</configuration><status/></cib>".encode()
    )


def pair(name: str, value: str) -> str:
    return f'<nvpair id="{name}" name="{name}" value="{value}"/>'


def meta(*pairs: str) -> str:
    return f'<meta_attributes id="m">{"".join(pairs)}</meta_attributes>'


def primitive(content: str, standard: str = "lsb") -> str:
    return f'<primitive id="a" class="{standard}" type="x">{content}</primitive>'


def operation(*sets: str) -> str:
    return primitive(f'<operations><op id="x" name="monitor" interval="9">{"".join(sets)}</op></operations>')


def sets(kind: str, name: str, *pairs: str) -> str:
    return f'<{kind}_attributes id="{name}">{"".join(pairs)}</{kind}_attributes>'


RULE = '<rule id="{0}" score="5"><expression id="{0}-e" attribute="x" operation="defined"/></rule>'

CHANGES = [
    # what it is, the old form, what stands in the new one
    (
        "permissions of a user go into a role",
        cib("1.3", more='<acls><acl_user id="joe"><read id="r" tag="nodes" attribute="uname"/></acl_user></acls>'),
        '<acls><acl_target id="joe"><role id="auto-joe"/></acl_target><acl_role id="auto-joe">'
        '<acl_permission id="r" kind="read" object-type="nodes" attribute="uname"/></acl_role></acls>',
    ),
    (
        "options are written with hyphens",
        cib("2.10", options=pair("no_quorum_policy", "stop")),
        '<nvpair id="no_quorum_policy" name="no-quorum-policy" value="stop"/>',
    ),
    (
        "defaults have sections of their own",
        cib("2.10", options=pair("default-resource-stickiness", "5")),
        '<rsc_defaults><meta_attributes id="_2TO3_-rsc-defaults">'
        '<nvpair id="default-resource-stickiness" name="resource-stickiness" value="5"/></meta_attributes>',
    ),
    (
        "what is no parameter of an operation stands behind what its meta attributes have",
        cib(
            "2.10",
            operation(sets("meta", "m", pair("start-delay", "1")), sets("instance", "i", pair("on-fail", "block"))),
        ),
        '<nvpair id="start-delay" name="start-delay" value="1"/><nvpair id="on-fail" name="on-fail" value="block"/>',
    ),
    (
        "of what two sets of parameters say the last counts",
        cib(
            "2.10",
            operation(
                sets("instance", "i", RULE.format("r"), pair("timeout", "5s"), pair("role", "Started")),
                sets("instance", "j", '<nvpair id="t" name="timeout" value="7s"/>'),
            ),
        ),
        '<meta_attributes id="_2TO3_x-meta"><nvpair id="t" name="timeout" value="7s"/></meta_attributes>'
        '<meta_attributes id="_2TO3_i"><rule',
    ),
    (
        "several pairs of one name stay several",
        cib(
            "2.10",
            operation(
                sets("meta", "m", pair("timeout", "1s")),
                sets(
                    "instance",
                    "i",
                    '<nvpair id="t" name="timeout" value="7s"/><nvpair id="u" name="timeout" value="8s"/>',
                ),
            ),
        ),
        '<nvpair id="t" name="timeout" value="7s"/><nvpair id="u" name="timeout" value="8s"/></meta_attributes>',
    ),
    (
        "a set that stands for something else than a set is left alone",
        cib(
            "2.10",
            options=pair("no_quorum_policy", "stop"),
            more='<rsc_defaults><meta_attributes id-ref="a"/></rsc_defaults>',
        ),
        '<rsc_defaults><meta_attributes id-ref="a"/></rsc_defaults>',
    ),
    ("a normal node is a member", cib("2.10", nodes='<node id="1" uname="n" type="normal"/>'), 'type="member"'),
    (
        "what a start requires, its resource requires",
        cib(
            "2.10",
            primitive('<operations><op id="s" name="start" interval="0" requires="quorum"/></operations>'),
        ),
        '<meta_attributes id="_2TO3_a-meta"><nvpair id="_2TO3_s-meta-requires" name="requires" value="quorum"/>',
    ),
    (
        "a master is a promotable clone",
        cib("3.9", f'<master id="m">{A}</master>'),
        '-promotable" name="promotable" value="true"/></meta_attributes><primitive id="a"',
    ),
    (
        "a ping node runs nothing",
        cib("3.9", nodes='<node id="1" uname="n" type="ping"/>'),
        '<rsc_location id="pcmk__3_10_upgrade-ping-node-ban-n" rsc-pattern=".*" node="n" score="-INFINITY" '
        'resource-discovery="never"/>',
    ),
    (
        "each rule has a location",
        cib("3.9", constraints=f'<rsc_location id="l" rsc="a">{RULE.format("r1")}{RULE.format("r2")}</rsc_location>'),
        '<rsc_location id="pcmk__3_10_upgrade-l-2" rsc="a"><rule id="r2"',
    ),
    (
        "a lifetime is a condition",
        cib(
            "3.9",
            constraints='<rsc_location id="l" rsc="a" node="n" score="7"><lifetime><rule id="t" score="0">'
            '<date_expression id="d" operation="lt" end="2030-01-01"/></rule></lifetime></rsc_location>',
        ),
        '<rsc_location id="l" rsc="a"><rule id="pcmk__3_10_upgrade-l-lifetime-and-rule" boolean-op="and" score="7">',
    ),
    (
        "the set that counts most stands first",
        cib(
            "3.9",
            primitive(
                '<meta_attributes id="low" score="1"/><meta_attributes id="high" score="INFINITY"/>', standard="lsb"
            ),
            options=pair("crmd-transition-delay", "1s"),
        ),
        '<meta_attributes id="high" score="INFINITY"/><meta_attributes id="low" score="1"/>',
    ),
    (
        "of two pairs of one name the first counts",
        cib(
            "3.9",
            primitive(meta(pair("priority", "1"), '<nvpair id="q" name="priority" value="2"/>')),
            options=pair("crmd-transition-delay", "1s"),
        ),
        '<meta_attributes id="m"><nvpair id="priority" name="priority" value="1"/></meta_attributes>',
    ),
]

LOST = [
    (cib("2.10", options=pair("expected-quorum-votes", "2")), "option expected-quorum-votes=2 is dropped"),
    (cib("2.10", primitive(meta(pair("isolation", "x")))), "the resource is stopped. Use a bundle instead"),
    (cib("3.9", primitive("", "upstart")), "the class upstart is no longer supported. Use systemd or ocf"),
    (cib("3.9", '<bundle id="b"><rkt image="i"/></bundle>'), "Use podman or docker"),
    (cib("3.9", primitive(meta(pair("restart-type", "restart")))), "restart-type=restart is dropped"),
]


def upgraded(root: Element) -> Upgrade:
    before = serialise(root)
    result = upgrade(root)
    assert serialise(root) == before, "the given document stays as it is"
    assert result.version == NEWEST
    assert validate(Document(result.root)) == ()
    return result


@pytest.mark.parametrize(("old", "expected"), [case[1:] for case in CHANGES], ids=[case[0] for case in CHANGES])
def test_legacy_syntax_is_converted(old: Element, expected: str) -> None:
    assert expected in serialise(upgraded(old).root).decode()


@pytest.mark.parametrize(("old", "told"), LOST)
def test_dropped_settings_are_reported(old: Element, told: str) -> None:
    assert any(told in report.sentence() for report in upgraded(old).changes)


@pytest.mark.parametrize("name", [name for name in schema_names() if name != "none"])
def test_modern_document_changes_only_its_schema_version(name: str) -> None:
    old = cib(name.removeprefix("pacemaker-"), nodes='<node id="1" uname="n" type="member"/>')
    result = upgraded(old)
    assert result.changes == ()
    old.set("validate-with", NEWEST)
    assert serialise(result.root) == serialise(old)


def test_unsupported_resource_is_removed_with_its_constraints() -> None:
    gone = A.replace('"a"', '"b"').replace("lsb", "nagios")
    sets = '<resource_set id="s"><resource_ref id="a"/><resource_ref id="b"/></resource_set>'
    orders = f'<rsc_order id="o1" first="a" then="b"/><rsc_order id="o2">{sets}</rsc_order>'
    text = serialise(upgraded(cib("3.9", A + gone, orders)).root).decode()
    assert '<rsc_order id="o2"><resource_set id="s"><resource_ref id="a"/></resource_set></rsc_order>' in text
    assert "o1" not in text


def test_an_invalid_document_is_not_upgraded() -> None:
    result = upgrade(cib("2.10", "<nonsense/>"))
    assert result.version == ""
    assert "nonsense" in result.failures[0].sentence()


def said(element: Element) -> tuple[object, ...]:
    """An element without the order of its attributes."""
    return name_of(element), dict(element.attrib), [said(child) for child in elements(element)]


def is_comparable(name: str, old: Element) -> bool:
    """Pacemaker 2.1 has no schema 4. Pacemaker 3 fails on a mistyped id-ref, and leaves a lifetime's rule unscored."""
    if PEER and PEER.is_version_3:
        return not name.startswith(("a set that stands for something else", "a lifetime"))
    return old.get("validate-with", "") < "pacemaker-3"


@needs_peer
@pytest.mark.parametrize("old", [old for name, old, _ in CHANGES if is_comparable(name, old)])
def test_upgrade_matches_pacemaker(tmp_path: Path, old: Element) -> None:
    path = tmp_path / "cib.xml"
    path.write_bytes(serialise(old))
    PEER.run("cibadmin", "--upgrade", "--force", check=True, CIB_file=str(path))
    theirs = parse_cib(path.read_bytes())
    ours = upgraded(old).root
    found, expected = ours.find("configuration"), theirs.find("configuration")
    assert found is not None
    assert expected is not None
    assert said(found) == said(expected)
