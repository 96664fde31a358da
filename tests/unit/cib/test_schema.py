"""Schema errors report the line, the element and the allowed alternatives."""

import pytest

import schemas
from cib.document import Document
from cib.schema import conformance, validate
from cib.tree.schema_versions import schema_names
from cib.tree.xml import Element, RelaxNg

HEAD = b'<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">\n'


def cib(
    resources: str = "", constraints: str = "", config: str = "", nodes: str = "", more: str = "", head: bytes = HEAD
) -> Document:
    """A document with these contents; the resources begin in line 5."""
    text = (
        f"<configuration>\n<crm_config>{config}</crm_config>\n<nodes>{nodes}</nodes>\n<resources>{resources}</resources>\n"
        f"<constraints>{constraints}</constraints>{more}\n</configuration>\n<status/>\n</cib>"
    )
    return Document.from_bytes(head + text.encode(), "cib.xml")


DUMMY = 'class="ocf" provider="heartbeat" type="Dummy"'
A = f'<primitive id="a" {DUMMY}/>'

WRONG = [
    # what stands there, where it stands, what the first report says
    (
        cib(resources='<primitive id="a" class="ocf" type="Dummy"/>'),
        "line 5: primitive 'a': attribute 'provider' is missing",
    ),
    (cib(resources='<primitive id="a" class="lsb"/>'), "line 5: primitive 'a': attribute 'type' is missing"),
    (cib(resources='<primitive id="a"/>'), "an attribute is missing: 'template' or 'class' and 'type'"),
    (
        cib(resources='<primitive id="a" clas="ocf" provider="heartbeat" type="Dummy"/>'),
        "attribute 'clas' is not allowed here",
    ),
    (cib(resources='<primitive id="a" clas="ocf"/>'), "did you mean 'class'?"),
    (cib(resources='<primitive id="a" class="osf" provider="heartbeat" type="D"/>'), "has the value 'osf', expected"),
    (cib(resources='<primitive id="a" class="osf" provider="heartbeat" type="D"/>'), "did you mean 'ocf'?"),
    (cib(resources='<primitive id="a" class="lsb" provider="heartbeat" type="D"/>'), "'provider' is not allowed"),
    (cib(resources=f'<primitive id="a b" {DUMMY}/>'), "attribute 'id' has the value 'a b', expected a name"),
    (cib(resources=f'<primitive id="1a" {DUMMY}/>'), "attribute 'id' has the value '1a', expected a name"),
    (cib(resources=f"<primitive {DUMMY}/>"), "primitive: attribute 'id' is missing"),
    (
        cib(resources=f'<primitve id="a" {DUMMY}/>'),
        "primitve 'a': this element is not allowed in <resources> at this position; allowed: bundle",
    ),
    (cib(resources=f'<primitve id="a" {DUMMY}/>'), "did you mean 'primitive'?"),
    (cib(resources='<group id="g"/>'), "group 'g': a child element is missing: <primitive>"),
    (cib(resources='<clone id="c"/>'), "a child element is missing: <primitive> or <group>"),
    (
        cib(resources=f'<clone id="c">{A}<primitive id="b" {DUMMY}/></clone>'),
        "primitive 'b': this element is not allowed in <clone>",
    ),
    (
        cib(resources=f'<primitive id="a" {DUMMY}><operations><op id="m" interval="10s"/></operations></primitive>'),
        "op 'm': attribute 'name' is missing",
    ),
    (
        cib(resources=f'<primitive id="a" {DUMMY}><operations><op id="m" name="monitor"/></operations></primitive>'),
        "op 'm': attribute 'interval' is missing",
    ),
    (
        cib(
            resources=f'<primitive id="a" {DUMMY}><operations>'
            '<op id="m" name="monitor" interval="1" on-fail="restrt"/></operations></primitive>'
        ),
        "attribute 'on-fail' has the value 'restrt', expected ignore, block, demote, stop, restart, standby, fence or",
    ),
    (
        cib(
            resources=f'<primitive id="a" {DUMMY}><operations>'
            '<op id="m" name="monitor" interval="1" enabled="yes"/></operations></primitive>'
        ),
        "attribute 'enabled' has the value 'yes', expected true or false",
    ),
    (
        cib(resources=f'<primitive id="a" {DUMMY}><operations/><operations/></primitive>'),
        "operations: this element is not allowed in <primitive> at this position",
    ),
    (
        cib(
            resources=f'<primitive id="a" {DUMMY}><meta_attributes id="m"><nvpair id="n" value="1"/>'
            "</meta_attributes></primitive>"
        ),
        "nvpair 'n': attribute 'name' is missing",
    ),
    (
        cib(resources=f'<primitive id="a" {DUMMY}><meta_attributes/></primitive>'),
        "meta_attributes: an attribute is missing: 'id-ref' or 'id'",
    ),
    (
        cib(resources=f'<primitive id="a" {DUMMY}><meta_attribute id="m"/></primitive>'),
        "did you mean 'meta_attributes'?",
    ),
    (
        cib(config='<cluster_property_set id="s" score="high"/>'),
        "attribute 'score' has the value 'high', expected a whole",
    ),
    (
        cib(config='<nvpair id="n" name="a" value="b"/>'),
        "nvpair 'n': this element is not allowed in <crm_config> at this position; allowed: cluster",
    ),
    (cib(nodes='<node id="1"/>'), "node '1': attribute 'uname' is missing"),
    (cib(nodes='<node id="1" uname="n1" type="normale"/>'), "expected member, ping or remote"),
    (
        cib(nodes='<node id="1" uname="n1" weight="3"/>'),
        "attribute 'weight' is not allowed here; other allowed attributes",
    ),
    (
        cib(resources=A, constraints='<rsc_location id="l" rsc="a" node="n1"/>'),
        "rsc_location 'l': attribute 'score' is missing",
    ),
    (
        cib(resources=A, constraints='<rsc_location id="l" node="n1" score="5"/>'),
        "rsc_location 'l': an attribute is missing: 'rsc' or 'rsc-pattern'",
    ),
    (
        cib(resources=A, constraints='<rsc_location id="l" rsc="a" node="n1" score="INFINITE"/>'),
        "has the value 'INFINITE', expected a whole number, INFINITY, +INFINITY or -INFINITY",
    ),
    (
        cib(resources=A, constraints='<rsc_colocation id="c" rsc="a"/>'),
        "attribute 'with-rsc' is missing",
    ),
    (
        cib(resources=A, constraints='<rsc_order id="o" first="a" then="a" kind="Optionl"/>'),
        "did you mean 'Optional'?",
    ),
    (
        cib(resources=A, constraints='<rsc_order id="o" first="a" then="a" kind="Optional" score="1"/>'),
        "attribute 'score' is not allowed here",
    ),
    (
        cib(resources=A, constraints='<rsc_order id="o" first="a" then="a" first-action="monitor"/>'),
        "expected start, promote, demote or stop",
    ),
    (
        cib(constraints='<rsc_order id="o"><resource_set id="s"/></rsc_order>'),
        "child element is missing: <resource_ref>",
    ),
    (cib(constraints='<rsc_ticket id="t" rsc="a"/>'), "rsc_ticket 't': attribute 'ticket' is missing"),
    (
        cib(
            resources=A,
            constraints='<rsc_location id="l" rsc="a"><rule id="r" score="1"><expression id="e" attribute="x"'
            ' operation="equal" value="1"/></rule></rsc_location>',
        ),
        "attribute 'operation' has the value 'equal', expected lt, gt, lte, gte, eq, ne, defined or not_defined",
    ),
    (
        cib(resources=A, constraints='<rsc_location id="l" rsc="a"><rule id="r" score="1"/></rsc_location>'),
        "rule 'r': a child element is missing:",
    ),
    (
        cib(
            resources=A,
            constraints='<rsc_location id="l" rsc="a"><rule id="r" score="1"><date_expression id="d"'
            ' operation="date_spec"/></rule></rsc_location>',
        ),
        "date_expression 'd': a child element is missing: <date_spec>",
    ),
    (
        cib(more='<fencing-topology><fencing-level id="f" target="n1" index="0" devices="d"/></fencing-topology>'),
        "attribute 'index' has the value '0', expected a number of 1 or more",
    ),
    (
        cib(more='<fencing-topology><fencing-level id="f" target="n1" index="1" devices="d, e"/></fencing-topology>'),
        "attribute 'devices' has the value 'd, e'",
    ),
    (cib(more='<tags><tag id="t"/></tags>'), "tag 't': a child element is missing: <obj_ref>"),
    (cib(more='<alerts><alert id="al"/></alerts>'), "alert 'al': attribute 'path' is missing"),
    (
        cib(more='<acls><acl_role id="r"><acl_permission id="p" kind="all" xpath="/"/></acl_role></acls>'),
        "attribute 'kind' has the value 'all', expected read, write or deny",
    ),
    (cib(more="<constraints/>"), "constraints: this element is not allowed in <configuration> at this position"),
    (
        cib(more="<notes/>"),
        "notes: this element is not allowed in <configuration> at this position; allowed: acls, alerts",
    ),
    (
        Document.from_bytes(HEAD + b"<configuration><crm_config/><nodes/><resources/></configuration><status/></cib>"),
        "configuration: a child element is missing: <constraints>",
    ),
    (
        Document.from_bytes(HEAD + b"<status/></cib>"),
        "status: this element is not allowed in <cib> at this position; allowed: configuration",
    ),
    (
        cib(head=HEAD.replace(b'epoch="1"', b'epoch="one"')),
        "attribute 'epoch' has the value 'one', expected a number of 0",
    ),
    (cib(head=HEAD.replace(b'num_updates="0"', b"")), "cib: attribute 'num_updates' is missing"),
    (
        cib(head=HEAD.replace(b"pacemaker-3.9", b"pacemaker-9.9")),
        "'validate-with' has the unknown value 'pacemaker-9.9'",
    ),
    (cib(head=HEAD.replace(b'validate-with="pacemaker-3.9"', b"")), "attribute 'validate-with' is missing, expected"),
    (
        cib(resources='<bundle id="b"><docker image="i" masters="1" promoted-max="1"/></bundle>'),
        "attribute 'promoted-max' is not allowed here",
    ),
]


WRONG += [
    (cib(resources=f'{A}<primitive id="a" {DUMMY}/>'), "the id 'a' is already in use by a primitive in line 5"),
    (cib(resources=A, config='<cluster_property_set id="a"/>'), "primitive 'a': the id 'a' is already in use"),
    (
        cib(resources=A, constraints='<rsc_location id="l" rsc="aa" node="n1" score="1"/>'),
        "rsc_location 'l': attribute 'rsc' refers to 'aa', which does not exist",
    ),
    (
        cib(constraints='<rsc_order id="o"><resource_set id="s"><resource_ref id="zz"/></resource_set></rsc_order>'),
        "resource_set 's': attribute 'id' refers to 'zz', which does not exist",
    ),
    (cib(resources='<primitive id="a" template="t"/>'), "attribute 'template' refers to 't', which does not exist"),
    (
        cib(resources=f'<primitive id="a" {DUMMY}><meta_attributes id-ref="m"/></primitive>'),
        "meta_attributes: attribute 'id-ref' refers to 'm'",
    ),
]


@pytest.mark.parametrize(("document", "message"), WRONG)
def test_error_has_a_readable_message(document: Document, message: str) -> None:
    reports = validate(document)
    assert reports, "the document is accepted"
    assert message in reports[0].sentence()
    assert reports[0].line > 0


def claiming(version: str, resources: str = "", constraints: str = "", nodes: str = "", more: str = "") -> Document:
    head = HEAD.replace(b"pacemaker-3.9", f"pacemaker-{version}".encode())
    return cib(resources, constraints, "", nodes, more, head)


@pytest.mark.parametrize(
    ("document", "message"),
    [
        (
            claiming("4.0", f'<master id="m">{A}</master>'),
            "master 'm': this element is not allowed in <resources> at this position",
        ),
        (
            claiming("2.5", '<bundle id="b"><docker image="i"/></bundle>'),
            "bundle 'b': this element is not allowed in <resources> at this position",
        ),
        (
            claiming("4.0", '<primitive id="a" class="upstart" type="x"/>'),
            "attribute 'class' has the value 'upstart', expected",
        ),
        (
            claiming("3.6", A, '<rsc_location id="l" rsc="a" role="Promoted" node="n" score="1"/>'),
            "attribute 'role' has the value 'Promoted', expected Stopped, Started, Master or Slave",
        ),
        (
            claiming(
                "3.0",
                A,
                '<rsc_location id="l" rsc="a"><rule id="r"><expression id="e" attribute="x" operation="defined"/>'
                "</rule></rsc_location>",
            ),
            "an attribute is missing: 'score' or 'score-attribute'",
        ),
        (
            claiming(
                "4.0", nodes='<node id="1" uname="n"><utilization id="u"><nvpair id="p" name="x"/></utilization></node>'
            ),
            "nvpair 'p': attribute 'value' is missing",
        ),
        (claiming("2.0", more="<alerts/>"), "alerts: this element is not allowed in <configuration> at this position"),
        (
            claiming("3.0", nodes='<node id="1" uname="n" type="normal"/>'),
            "attribute 'type' has the value 'normal', expected member, ping or remote",
        ),
        (
            claiming(
                "4.0",
                more='<fencing-topology><fencing-level id="f" target="n" index="10" devices="d"/></fencing-topology>',
            ),
            "attribute 'index' has the value '10', expected a number from 1 to 9",
        ),
    ],
)
def test_feature_newer_than_the_declared_schema_is_an_error(document: Document, message: str) -> None:
    assert message in validate(document)[0].sentence()


def test_all_errors_are_reported() -> None:
    document = cib(
        resources='\n<primitive id="a" class="lsb"/>\n<group id="g"/>',
        nodes='<node id="1"/>',
    )
    assert [(report.line, report.element) for report in validate(document)] == [
        (4, "node"),
        (6, "primitive"),
        (7, "group"),
    ]


@pytest.mark.parametrize("name", [name for name in schema_names() if name != "none"])
def test_ordinary_document_conforms_to_every_schema(name: str) -> None:
    assert validate(cib(resources=A, head=HEAD.replace(b"pacemaker-3.9", name.encode()))) == ()


def test_schema_none_accepts_everything_with_a_warning() -> None:
    document = cib(resources="<nonsense/>", head=HEAD.replace(b"pacemaker-3.9", b"none"))
    assert [report.severity for report in validate(document)] == ["warning"]


def test_status_is_not_validated() -> None:
    document = cib(resources=A)
    document.insert(document.root[1], Document.from_bytes(b"<cib><x y='z'><id id='a'/></x></cib>").root)
    assert conformance(document.root, "pacemaker-3.9") == ()


def test_the_status_stays_in_the_tree_while_the_configuration_is_checked() -> None:
    """Taking a large one out and putting it back took longer than the check."""
    document = cib(resources=A)

    class Watching(RelaxNg):
        def accepts(self, root: Element) -> bool:
            assert document.root.find("status") is not None
            assert root.find("status") is None
            return super().accepts(root)

    watching = Watching(schemas.path_of("pacemaker-3.9.rng"))
    assert conformance(document.root, "pacemaker-3.9", lambda _: watching) == ()


def nested_rules(depth: int, innermost: str) -> Document:
    """A location with rules inside rules."""
    opening = "".join(f'<rule id="d{level}" score="1">' for level in range(depth))
    location = f'<rsc_location id="deep" rsc="a">{opening}{innermost}{"</rule>" * depth}</rsc_location>'
    return cib(resources=A, constraints=location)


@pytest.mark.timeout(60)
@pytest.mark.parametrize("depth", [2, 8, 9, 30, 100])
def test_validation_of_deeply_nested_rules_terminates(depth: int) -> None:
    """libxml2 tries each rule twice when there is a mistake in it: thirty of them keep it busy for hours."""
    (report,) = validate(nested_rules(depth, '<rule id="wrong"/>'))
    assert report.element == "rule"
    assert report.id == "wrong"
    assert validate(nested_rules(depth, '<expression id="e" attribute="x" operation="defined"/>')) == ()


def test_heartbeat_2_document_is_recognised() -> None:
    pair = '<attributes><nvpair id="a" name="stonith_enabled" value="false"/></attributes>'
    sets = f'<crm_config><cluster_property_set id="s">{pair}</cluster_property_set></crm_config>'
    (report,) = validate(Document.from_bytes(f"<cib><configuration>{sets}</configuration></cib>".encode()))
    assert "this CIB is in the Heartbeat 2 format" in report.text
