"""ACLs restrict reads and writes of the CIB."""

from __future__ import annotations

import pytest

from cib.access.acls import Subject, access_for, may_change_status
from cib.document import Document
from cib.editing.request_targets import detached
from cib.errors import AccessDeniedError, NotFoundError, SchemaError
from cib.operations import apply_requests
from cib.patchset import diff
from cib.requests import Request
from cib.schema import validate
from cib.tree.xml import parse_input

PAIR = "//nvpair[@name='target-role']"
CIB = f"""
<cib admin_epoch="0" epoch="5" num_updates="2" validate-with="pacemaker-3.9">
  <configuration>
    <crm_config>
      <cluster_property_set id="options"><nvpair id="acl" name="enable-acl" value="true"/></cluster_property_set>
    </crm_config>
    <nodes/>
    <resources>
      <primitive id="db" class="lsb" type="db">
        <meta_attributes id="db-meta">
          <nvpair id="db-role" name="target-role" value="Started"/>
          <nvpair id="db-other" name="priority" value="1"/>
        </meta_attributes>
      </primitive>
      <primitive id="web" class="lsb" type="web"/>
    </resources>
    <constraints/>
    <acls>
      <acl_target id="operator"><role id="switches"/></acl_target>
      <acl_target id="17" name="builder"><role id="builds"/></acl_target>
      <acl_target id="blind"><role id="sees-roles"/></acl_target>
      <acl_target id="chief"><role id="all-but-db"/></acl_target>
      <acl_group id="interns"><role id="sees-roles"/></acl_group>
      <acl_role id="switches">
        <acl_permission id="p1" kind="write" xpath="{PAIR}"/>
        <acl_permission id="p2" kind="read" xpath="/cib"/>
      </acl_role>
      <acl_role id="builds">
        <acl_permission id="p3" kind="write" object-type="resources"/>
        <acl_permission id="p4" kind="deny" reference="db-meta"/>
        <acl_permission id="p5" kind="read" xpath="/"/>
      </acl_role>
      <acl_role id="sees-roles"><acl_permission id="p6" kind="read" xpath="{PAIR}/@value"/></acl_role>
      <acl_role id="all-but-db">
        <acl_permission id="p7" kind="write" xpath="/cib"/>
        <acl_permission id="p8" kind="deny" xpath="//primitive[@id='db']"/>
      </acl_role>
    </acls>
  </configuration>
  <status>
    <node_state id="1" uname="n1"><lrm id="1"><lrm_resources><lrm_resource id="web"/></lrm_resources></lrm></node_state>
  </status>
</cib>
"""


def document() -> Document:
    return Document.from_bytes(CIB.encode())


def readable(user: str, *groups: str) -> str:
    """The document as this user gets it, in one line."""
    cib = document()
    access = access_for(cib, Subject(user, groups))
    assert access is not None
    return access.readable(cib).to_compact_bytes().decode()


def change(user: str, request: Request) -> Document:
    """The document after the request of this user."""
    cib = document()
    apply_requests(cib, [request], subject=Subject(user))
    return cib


def section(xml: str, op: str = "modify", *, allow_create: bool = True) -> Request:
    return Request(op, "resources", xml=xml.encode(), allow_create=allow_create)  # type: ignore[arg-type]


@pytest.mark.parametrize("user", ["", "root", "hacluster"])
def test_root_and_the_cluster_bypass_acls(user: str) -> None:
    assert access_for(document(), Subject(user)) is None


def test_acls_apply_only_when_enabled() -> None:
    cib = Document.from_bytes(CIB.replace('value="true"', 'value="false"').encode())
    assert access_for(cib, Subject("operator")) is None


def test_ancestors_of_readable_elements_show_only_tags_and_ids() -> None:
    pair = '<nvpair id="db-role" name="target-role" value="Started"/>'
    inside = f'<primitive id="db"><meta_attributes id="db-meta">{pair}</meta_attributes></primitive>'
    expected = f"<cib><configuration><resources>{inside}</resources></configuration></cib>"
    assert readable("blind") == expected
    assert readable("somebody", "users", "interns") == expected


def test_denied_descendants_are_hidden() -> None:
    text = readable("builder")
    assert 'admin_epoch="0"' in text
    assert '<primitive id="db" class="lsb" type="db"/>' in text
    assert "db-meta" not in text.partition("<acls>")[0]


def test_user_without_an_acl_has_no_access() -> None:
    with pytest.raises(AccessDeniedError, match="do not allow user stranger to read"):
        readable("stranger")
    # An id that is not there is refused in the same way as one that is.
    for pair in ("db-role", "nosuch"):
        with pytest.raises(AccessDeniedError):
            change("stranger", section(f'<nvpair id="{pair}" value="x"/>', allow_create=False))


PATCH = b"""
<diff format="2">
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='db']/meta_attributes[@id='db-meta']\
/nvpair[@id='db-role']">
    <change-list><change-attr name="value" operation="set" value="Stopped"/></change-list>
    <change-result><nvpair id="db-role" name="target-role" value="Stopped"/></change-result>
  </change>
</diff>"""
ALLOWED = [
    ("operator", section('<nvpair id="db-role" value="Stopped"/>')),
    ("operator", section('<nvpair id="db-role"/>', "delete")),
    (
        "operator",
        # What the allowed pair stands in comes along, as long as it says nothing itself.
        section('<primitive id="web"><meta_attributes id="m"><nvpair id="n" name="target-role" value="Stopped"/>'
                "</meta_attributes></primitive>"),
    ),
    ("operator", Request("patch", xml=PATCH)),
    ("operator", Request("replace", "resources", xml=CIB.replace('"Started"', '"Stopped"').encode())),
    ("operator", Request("replace", xml=CIB.replace('"Started"', '"Stopped"').encode())),
    ("builder", section('<primitive id="new" class="lsb" type="x"/>', "create")),
    ("builder", section('<primitive id="db" description="x"/>')),
    ("builder", section('<primitive id="db"/>', "delete")),
    ("chief", Request("bump")),
    ("chief", section('<primitive id="web"/>', "delete")),
]  # fmt: skip
REFUSED = [
    ("operator", section('<nvpair id="db-other" value="2"/>'), "change <nvpair id='db-other'>"),
    # A pair does not become an allowed one by taking its name.
    ("operator", section('<nvpair id="db-other" name="target-role"/>'), "change <nvpair id='db-other'>"),
    ("operator", section('<primitive id="web"/>', "delete"), "remove <primitive id='web'>"),
    ("operator", section('<primitive id="web" description="x"/>'), "change <primitive id='web'>"),
    ("operator", section('<primitive id="new" class="lsb" type="x"/>', "create"), "create <primitive id='new'>"),
    ("operator", Request("create", "acls", xml=b'<acl_target id="me"/>'), "create <acl_target id='me'>"),
    ("operator", Request("bump"), "change <cib>"),
    ("operator", Request("erase"), "remove <cluster_property_set id='options'>"),
    ("operator", Request("replace", xml=CIB.replace('"priority"', '"x"').encode()), "change <nvpair id='db-other'>"),
    (
        "operator",
        Request("replace", "resources", xml=b'<resources><primitive id="db" class="lsb" type="db"/></resources>'),
        "remove <meta_attributes id='db-meta'>",
    ),
    ("chief", Request("erase"), "remove hidden parts of the CIB"),
    ("chief", Request("upgrade"), "change hidden parts of the CIB"),
    ("blind", Request("delete", xpath="//primitive[@id='web']"), "change anything in the CIB"),
    # An element that says nothing is a change as well, and so is a comment.
    ("operator", section('<primitive id="new"/>', "create"), "create <primitive id='new'>"),
    ("operator", section('<primitive id="web"><operations id="o"/></primitive>'), "create <operations id='o'>"),
    ("operator", section("<resources><!-- mine --></resources>"), "change <resources>"),
    # What may be written by its name or value can't be made something else, nor something else be made it.
    ("operator", section('<nvpair id="db-role" name="priority"/>'), "change <nvpair id='db-role'>"),
    (
        "operator",
        section(
            '<meta_attributes id="db-meta"><nvpair id="db-role" name="is-managed" value="0"/></meta_attributes>',
            "replace",
        ),
        "change <nvpair id='db-role'>",
    ),
]


@pytest.mark.parametrize(("user", "request_"), ALLOWED)
def test_permitted_writes_succeed(user: str, request_: Request) -> None:
    assert change(user, request_).version > document().version


@pytest.mark.parametrize(("user", "request_", "deed"), REFUSED)
def test_other_writes_are_rejected_and_change_nothing(user: str, request_: Request, deed: str) -> None:
    cib = document()
    with pytest.raises(AccessDeniedError) as caught:
        apply_requests(cib, [request_], subject=Subject(user))
    assert caught.value.text.endswith(deed)
    assert cib.to_bytes() == document().to_bytes()


def test_reordering_resources_requires_write_access() -> None:
    web = '<primitive id="web" class="lsb" type="web"/>'
    turned = readable("builder").replace(web, "").replace("<resources>", f"<resources>{web}")
    changed = change("builder", Request("replace", xml=turned.encode()))
    assert changed.version.epoch == 6
    resources = changed.section("resources")
    assert resources is not None
    assert [each.get("id") for each in resources] == ["web", "db"]
    assert len(resources[1]) == 1, "what he could not see is still there"
    turned = CIB.replace(web, "").replace("<resources>", f"<resources>{web}")
    request = Request("replace", xml=turned.encode())
    with pytest.raises(AccessDeniedError, match="move <primitive"):
        change("operator", request)
    # What an XPath names is replaced by a new last child: that moves it as well.
    text = (
        '<meta_attributes id="db-meta"><nvpair id="db-role" name="target-role" value="Stopped"/><nvpair id="db-other"'
    )
    database = (
        f'<primitive id="db" class="lsb" type="db">{text} name="priority" value="1"/></meta_attributes></primitive>'
    )
    with pytest.raises(AccessDeniedError, match="move <primitive"):
        change("operator", Request("replace", xpath="//primitive[@id='db']", xml=database.encode()))


def test_one_rejected_request_rolls_back_the_write() -> None:
    cib = document()
    allowed, refused = section('<nvpair id="db-role" value="Stopped"/>'), Request("bump")
    with pytest.raises(AccessDeniedError):
        apply_requests(cib, [allowed, refused], subject=Subject("operator"))
    assert cib.to_bytes() == document().to_bytes()


def test_permissions_on_a_new_element_apply_to_later_requests() -> None:
    cib = document()
    new = '<primitive id="web"><meta_attributes id="m"><nvpair id="n" name="target-role" value="x"/></meta_attributes>'
    requests = [section(f"{new}</primitive>"), section('<nvpair id="n" value="Stopped"/>')]
    apply_requests(cib, requests, subject=Subject("operator"))
    assert b'<nvpair id="n" name="target-role" value="Stopped"/>' in cib.to_bytes()


def test_query_within_a_write_returns_only_readable_data() -> None:
    query = Request("query", xpath="//primitive[@id='web']")
    with pytest.raises(NotFoundError):
        apply_requests(document(), [query], subject=Subject("blind"))
    assert apply_requests(document(), [query], subject=Subject("operator")).results[0].startswith(b"<primitive")


def test_cleanup_requires_write_access_to_the_status() -> None:
    assert may_change_status(document(), Subject("chief"), "n1", "web")
    assert may_change_status(document(), Subject(""), "n1", "web")
    assert not may_change_status(document(), Subject("operator"), "n1", "web")
    assert not may_change_status(document(), Subject("operator"), "absent")


@pytest.mark.parametrize("subject", [Subject("anna"), Subject("anna", ("haclient", "domain users"))])
def test_subject_round_trips_as_text(subject: Subject) -> None:
    assert Subject.of(str(subject)) == subject


def test_invalid_xpath_is_ignored() -> None:
    broken = CIB.replace('xpath="/cib"/>\n        <acl_permission id="p8"', 'xpath="//["/>\n <acl_permission id="p8"')
    with pytest.raises(AccessDeniedError):
        apply_requests(Document.from_bytes(broken.encode()), [Request("bump")], subject=Subject("chief"))


DENIED = """
<cib admin_epoch="0" epoch="5" num_updates="2" validate-with="pacemaker-3.9">
  <configuration>
    <crm_config>
      <cluster_property_set id="options"><nvpair id="acl" name="enable-acl" value="true"/></cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"><instance_attributes id="n"><nvpair id="n-m" name="master-dark" value="5"/>
        <nvpair id="n-r" name="rack" value="5"/></instance_attributes></node>
    </nodes>
    <resources>
      <template id="base" class="lsb" type="x"/>
      <primitive id="dark" class="lsb" type="x"/>
      <primitive id="web" class="lsb" type="x"/>
      <primitive id="db" class="lsb" type="x"/>
      <primitive id="heir" template="base"/>
      <clone id="copies"><primitive id="copy" class="lsb" type="x"/></clone>
    </resources>
    <constraints>
      <rsc_location id="where" rsc="dark" node="n1" score="1"/>
      <rsc_location id="where-web" rsc="web" node="n1" score="1"/>
      <rsc_location id="where-copies" rsc="copies" node="n1" score="1"/>
      <rsc_colocation id="together" rsc="web" with-rsc="dark" score="1"/>
      <rsc_order id="two">
        <resource_set id="s2"><resource_ref id="dark"/><resource_ref id="web"/></resource_set>
      </rsc_order>
      <rsc_order id="three">
        <resource_set id="s3"><resource_ref id="dark"/><resource_ref id="web"/><resource_ref id="db"/></resource_set>
      </rsc_order>
    </constraints>
    <fencing-topology><fencing-level id="level" target="n1" index="1" devices="db,dark"/></fencing-topology>
    <tags><tag id="only"><obj_ref id="dark"/></tag><tag id="both"><obj_ref id="dark"/><obj_ref id="web"/></tag></tags>
    <acls>
      <acl_target id="ann"><role id="r"/></acl_target>
      <acl_role id="r">
        <acl_permission id="p1" kind="write" xpath="/cib"/>
        <acl_permission id="p2" kind="deny" xpath="//primitive[@id='dark' or @id='copy']"/>
        <acl_permission id="p3" kind="deny" xpath="//template | //acls"/>
      </acl_role>
    </acls>
  </configuration>
  <status>
    <node_state id="1" uname="n1">
      <lrm id="1"><lrm_resources>
        <lrm_resource id="dark"/><lrm_resource id="web"/><lrm_resource id="copy:0"/><lrm_resource id="heir"/>
      </lrm_resources></lrm>
      <transient_attributes id="1"><instance_attributes id="st">
        <nvpair id="st-1" name="fail-count-dark#start_0" value="1"/>
        <nvpair id="st-2" name="last-failure-dark#start_0" value="1"/>
        <nvpair id="st-3" name="fail-count-web#start_0" value="1"/>
      </instance_attributes></transient_attributes>
    </node_state>
  </status>
</cib>
"""


def test_denied_resource_is_hidden_everywhere() -> None:
    cib = Document.from_bytes(DENIED.encode())
    access = access_for(cib, Subject("ann"))
    assert access is not None
    seen = access.readable(cib)
    assert not {"dark", "copy", "copies", "base", "heir"} & set(seen.to_bytes().decode().replace('"', " ").split())
    ids = [each.get("id") for each in seen.root.iter("*") if each.get("id")]
    assert ids == [
        "options", "acl", "1", "n", "n-r", "web", "db", "where-web", "three", "s3", "web", "db", "both", "web",
        "1", "1", "web", "1", "st", "st-3",
    ]  # fmt: skip
    assert validate(seen) == (), "what is left is a valid configuration"


@pytest.mark.parametrize(("value", "is_shown"), [("web,dark", False), ("copy:0=promoted/9", False), ("web,db", True)])
@pytest.mark.parametrize("name", ["left-running", "not-ready"])
def test_a_list_of_resources_is_hidden_if_it_names_a_denied_one(name: str, value: str, is_shown: bool) -> None:
    mark = f'<nvpair id="left" name="{name}" value="{value}"/>'
    cib = Document.from_bytes(DENIED.replace('<nvpair id="n-r"', f'{mark}<nvpair id="n-r"').encode())
    access = access_for(cib, Subject("ann"))
    assert access is not None
    assert mark.encode() in cib.to_bytes()
    assert (name.encode() in access.readable(cib).to_bytes()) == is_shown


def test_denying_status_does_not_hide_configuration() -> None:
    text = DENIED.replace("//primitive[@id='dark' or @id='copy']", "//lrm_resource[@id='dark']")
    cib = Document.from_bytes(text.encode())
    access = access_for(cib, Subject("ann"))
    assert access is not None
    seen = access.readable(cib)
    assert seen.find("/cib/configuration/resources/primitive[@id='dark']") is not None
    assert not any(each.get("id") == "dark" for each in seen.root.iter("lrm_resource"))


@pytest.mark.parametrize("name", ["dark", "absent"])
def test_denied_resource_cannot_be_referenced_or_cleaned_up(name: str) -> None:
    cib = Document.from_bytes(DENIED.encode())
    new = f'<rsc_location id="new" rsc="{name}" node="n1" score="1"/>'
    with pytest.raises(SchemaError) as caught:
        apply_requests(cib, [Request("create", "constraints", xml=new.encode())], subject=Subject("ann"))
    assert f"attribute 'rsc' refers to '{name}', which does not exist" in caught.value.details[0]
    assert not may_change_status(cib, Subject("ann"), "n1", name)
    assert not may_change_status(cib, Subject("ann"), "n1"), "what is denied is among all of it"
    assert may_change_status(cib, Subject("ann"), "n1", "web")


def test_hidden_elements_survive_changes_to_their_parent() -> None:
    cib = Document.from_bytes(DENIED.encode())
    access = access_for(cib, Subject("ann"))
    assert access is not None
    seen = access.readable(cib)
    wanted = seen.copy()
    wanted.root.set("epoch", "6")
    for path in ("resources/primitive[@id='db']", "constraints/rsc_order[@id='three']"):
        element = wanted.find(f"/cib/configuration/{path}")
        assert element is not None
        wanted.remove(element)
    section = wanted.section("resources")
    assert section is not None
    wanted.insert(section, detached(parse_input(b'<primitive id="new" class="lsb" type="x"/>', "a test")), 0)
    for request in (Request("patch", xml=diff(seen, wanted).to_xml()), Request("replace", xml=wanted.to_bytes())):
        cib = Document.from_bytes(DENIED.encode())
        apply_requests(cib, [request], subject=Subject("ann"))
        order = [each.get("id") for each in cib.root.iterfind("configuration/resources/*")]
        assert order == ["base", "dark", "new", "web", "heir", "copies"]
        assert len(cib.root.findall("configuration/constraints/*")) == 5
        assert validate(cib) == ()


def test_hidden_elements_move_with_their_parent() -> None:
    """The builder puts a resource in which something is denied into a new group, as `crm configure group` does."""
    cib = document()
    group = '<group id="g"><primitive id="db" class="lsb" type="db"/></group>'
    patch = f"""<diff format="2">
      <change operation="delete" path="/cib/configuration/resources/primitive[@id='db']"/>
      <change operation="create" path="/cib/configuration/resources" position="1">{group}</change>
    </diff>"""
    before = cib.copy()
    applied = apply_requests(cib, [Request("patch", xml=patch.encode())], subject=Subject("builder"))
    assert [each.get("id") for each in cib.root.iterfind("configuration/resources/*")] == ["web", "g"]
    there = "/cib/configuration/resources/group[@id='g']/primitive[@id='db']/meta_attributes[@id='db-meta']"
    assert cib.find(f"{there}/nvpair[@id='db-role']") is not None
    assert applied.patch is not None
    before.apply(applied.patch)
    assert before.to_bytes() == cib.to_bytes(), "the other nodes get the same"


OPTION = """
<nvpair id="acl" name="enable-acl" value="true"/><nvpair id="mode" name="maintenance-mode" value="false"/>"""
RENAMED = b'<nvpair id="mode" name="enable-acl" value="false"/>'


def with_option(xpath: str) -> Document:
    """The operator may write an option, and what `xpath` says."""
    text = CIB.replace('<nvpair id="acl" name="enable-acl" value="true"/>', OPTION)
    permission = f'<acl_permission id="more" kind="write" xpath="{xpath}"/>'
    return Document.from_bytes(
        text.replace('<acl_role id="switches">', f'<acl_role id="switches">{permission}').encode()
    )


def test_write_access_to_one_option_does_not_cover_others() -> None:
    cib = with_option("//nvpair[@name='maintenance-mode']")
    on = Request("modify", "crm_config", xml=b'<nvpair id="mode" value="true"/>')
    apply_requests(cib, [on], subject=Subject("operator"))
    with pytest.raises(AccessDeniedError, match="change <nvpair id='mode'>"):
        apply_requests(cib, [Request("modify", "crm_config", xml=RENAMED)], subject=Subject("operator"))


@pytest.mark.parametrize(
    ("allowed", "section_", "xml"),
    [
        ("//crm_config", "crm_config", '<nvpair id="acl" value="false"/>'),
        ("//acl_role", "acls", '<acl_permission id="p1" xpath="//nvpair"/>'),
        ("//acl_role", "acls", '<acl_role id="switches"><acl_permission id="n" kind="write" xpath="/cib"/></acl_role>'),
        ("//acl_target", "acls", '<acl_target id="operator"><role id="all-but-db"/></acl_target>'),
        ("//nvpair[../nvpair/@value='free']", "resources", '<nvpair id="db-role" value="free"/>'),
    ],
)  # fmt: skip
def test_users_cannot_escalate_their_permissions(allowed: str, section_: str, xml: str) -> None:
    cib = with_option(allowed)
    before = cib.to_bytes()
    with pytest.raises(AccessDeniedError, match="widen their own permissions"):
        apply_requests(cib, [Request("modify", section_, xml=xml.encode())], subject=Subject("operator"))
    assert cib.to_bytes() == before
    allowed_to = with_option("//acls | //crm_config | //primitive")
    apply_requests(allowed_to, [Request("modify", section_, xml=xml.encode())], subject=Subject("operator"))


@pytest.mark.parametrize("letter", ["h", "x"])
def test_denied_value_cannot_be_guessed(letter: str) -> None:
    text = CIB.replace('name="priority" value="1"', 'name="fake" value="hidden"')
    cib = Document.from_bytes(text.replace('reference="db-meta"', "xpath=\"//nvpair[@name='fake']\"").encode())
    guess = Request("delete", xpath=f"//nvpair[@name='fake' and starts-with(@value,'{letter}')]")
    before = cib.to_bytes()
    assert apply_requests(cib, [guess], subject=Subject("builder")).results == (b"",)
    assert cib.to_bytes() == before


def test_errors_reveal_no_hidden_names() -> None:
    cib = Document.from_bytes(DENIED.encode())
    twice = Request("create", "resources", xml=b'<group id="dark"><primitive id="p" class="lsb" type="x"/></group>')
    wrong = Request("create", "resources", xml=b'<primitive id="p" class="lsb" type="x" colour="red"/>')
    told = []
    for request in (twice, wrong):
        with pytest.raises(SchemaError) as caught:
            apply_requests(cib, [request], subject=Subject("ann"), validator=validate)
        told.append(caught.value.details)
    assert told[0] == ("the id 'dark' is already in use",)
    assert told[1][0].startswith("primitive 'p': attribute 'colour' is not allowed here")
