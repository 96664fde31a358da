"""Generates random CIBs with ACLs, and random requests from a restricted user."""

from __future__ import annotations

from random import Random

from cib.document import Document
from cib.patchset import diff
from cib.requests import Request

USER = "u"
_KINDS = ("read", "read", "write", "write", "deny")
_PATHS = (
    "/cib", "/cib/configuration", "/cib/status", "//resources", "//constraints", "//primitive", "//primitive[@id='a']",
    "//primitive[@id='b']", "//group", "//nvpair", "//nvpair[@name='role']", "//nvpair[@name='password']",
    "//nvpair[@name='password']/@value", "//meta_attributes", "//crm_config", "//nvpair[@name='maintenance-mode']",
    "//nvpair[@name='enable-acl']", "//acls", "//acl_role[@id='r']", "//lrm_resource", "//rsc_location", "//tags",
    "//primitive[@description='mine']", "//nvpair[../../@description='mine']",
)  # fmt: skip
_NAMES = ("role", "password", "priority")
_VALUES = ("hidden", "house", "xylophone", "1")


def random_document(chance: Random) -> Document:
    """A valid document whose lists are in force for `USER`."""
    primitives = [_primitive(name, chance) for name in "abc"]
    member = _primitive("d", chance)
    lists = "".join(
        f'<acl_permission id="p{number}" kind="{chance.choice(_KINDS)}" xpath="{chance.choice(_PATHS)}"/>'
        for number in range(chance.randint(1, 4))
    )
    if chance.random() < 0.5:
        # Most lists let their users read all but a little.
        lists += '<acl_permission id="all" kind="read" xpath="/cib"/>'
    histories = "".join(f'<lrm_resource id="{name}" class="ocf" type="T"/>' for name in "abcd")
    text = (
        '<cib crm_feature_set="3.10.0" validate-with="pacemaker-3.9" admin_epoch="1" epoch="5" num_updates="3">'
        '<configuration><crm_config><cluster_property_set id="o"><nvpair id="o-a" name="enable-acl" value="true"/>'
        '<nvpair id="o-m" name="maintenance-mode" value="false"/></cluster_property_set></crm_config>'
        f'<nodes><node id="1" uname="n1"/></nodes><resources>{"".join(primitives)}<group id="g">{member}</group>'
        "</resources><constraints>"
        '<rsc_location id="l-a" rsc="a" node="n1" score="5"/><rsc_location id="l-b" rsc="b" node="n1" score="5"/>'
        '<rsc_order id="order" first="a" then="g"/></constraints><tags><tag id="t"><obj_ref id="b"/></tag></tags>'
        f'<acls><acl_target id="{USER}"><role id="r"/></acl_target><acl_role id="r">{lists}</acl_role></acls>'
        '</configuration><status><node_state id="1" uname="n1"><lrm id="1"><lrm_resources>'
        f'{histories}</lrm_resources></lrm><transient_attributes id="1"><instance_attributes id="status-1">'
        '<nvpair id="status-1-f" name="fail-count-b#monitor_1000" value="3"/>'
        "</instance_attributes></transient_attributes></node_state></status></cib>"
    )
    return Document.from_bytes(text.encode())


def _primitive(identity: str, chance: Random) -> str:
    pairs = "".join(
        pair(f"{identity}-{name}", name, chance.choice(_VALUES)) for name in _NAMES if chance.random() < 0.7
    )
    said = f' description="{chance.choice(["mine", "yours"])}"' if chance.random() < 0.5 else ""
    inside = f'<meta_attributes id="{identity}-m">{pairs}</meta_attributes>'
    return f'<primitive id="{identity}" class="ocf" provider="p" type="T"{said}>{inside}</primitive>'


def pair(identity: str, name: str, value: str) -> str:
    """An nvpair."""
    return f'<nvpair id="{identity}" name="{name}" value="{value}"/>'


def random_request(chance: Random, seen: Document) -> Request:
    """What the user may ask, who knows the document as `seen`."""
    who, name, value = chance.choice("abcd"), chance.choice(_NAMES), chance.choice(_VALUES)
    ask = chance.choice([_modify, _delete, _by_xpath, _create, _replace, _whole, _patch, _simple])
    return ask(chance, seen, (who, name, value))


_Words = tuple[str, str, str]


def _modify(chance: Random, _: Document, words: _Words) -> Request:
    who, name, value = words
    new = pair(f"{who}-{chance.choice(_NAMES)}", name, value)
    section, xml = chance.choice([
        ("resources", new),
        ("resources", f'<primitive id="{who}" description="{chance.choice(["mine", "yours", "hers"])}"/>'),
        ("resources", f'<primitive id="{who}"><meta_attributes id="{who}-m">{new}</meta_attributes></primitive>'),
        ("resources", f'<meta_attributes id="{who}-m"><!-- {value} --></meta_attributes>'),
        ("crm_config", pair("o-m", chance.choice(["maintenance-mode", "enable-acl"]), "false")),
        ("crm_config", pair("o-a", "enable-acl", "false")),
        ("constraints", f'<rsc_location id="l-a" rsc="{who}" node="n1" score="7"/>'),
        ("acls", f'<acl_permission id="p0" kind="write" xpath="{chance.choice(_PATHS)}"/>'),
        ("acls", '<acl_role id="r"><acl_permission id="new" kind="write" xpath="/cib"/></acl_role>'),
        ("status", pair("status-1-f", "fail-count-b#monitor_1000", "1")),
    ])  # fmt: skip
    return Request("modify", section, xml=xml.encode(), allow_create=chance.random() < 0.7)


def _delete(chance: Random, _: Document, words: _Words) -> Request:
    who, name, value = words
    section, xml = chance.choice([
        ("resources", f'<nvpair name="{name}" value="{value}"/>'),
        ("resources", f'<nvpair id="{who}-{name}"/>'),
        ("resources", f'<primitive id="{who}"/>'),
        ("resources", '<group id="g"/>'),
        ("constraints", f'<rsc_location rsc="{who}"/>'),
        ("status", f'<lrm_resource id="{who}"/>'),
        ("acls", '<acl_permission id="p0"/>'),
    ])  # fmt: skip
    return Request("delete", section, xml=xml.encode())


def _by_xpath(chance: Random, _: Document, words: _Words) -> Request:
    who, name, value = words
    xpath = chance.choice([
        f"//nvpair[@name='{name}' and starts-with(@value,'{value[0]}')]",
        f"//primitive[@id='{who}' and .//nvpair[@value='{value}']]",
        f"//primitive[@id='{who}']/meta_attributes/nvpair[1]",
        "/cib/configuration/resources/*[last()]",
        f"//*[@id='{who}']",
        f"//rsc_location[@rsc='{who}']",
    ])  # fmt: skip
    op = chance.choice(["delete", "modify", "replace", "query", "query"])
    xml = pair(f"{who}-{name}", name, value) if op in ("modify", "replace") else ""
    paths = op == "query" and chance.random() < 0.5
    return Request(op, xpath=xpath, xml=xml.encode(), multiple=chance.random() < 0.5, node_path=paths)  # type: ignore[arg-type]


def _create(chance: Random, _: Document, words: _Words) -> Request:
    who, name, value = words
    inside = f'<meta_attributes id="new-m">{pair("new-p", name, value)}</meta_attributes>'
    section, xml = chance.choice([
        ("resources", f'<primitive id="new" class="ocf" provider="p" type="T">{inside}</primitive>'),
        ("resources", '<primitive id="new"/>'),
        ("crm_config", '<cluster_property_set id="new"/>'),
        ("constraints", f'<rsc_location id="new" rsc="{who}" node="n1" score="1"/>'),
        ("tags", f'<tag id="new"><obj_ref id="{who}"/></tag>'),
    ])  # fmt: skip
    return Request("create", section, xml=xml.encode())


def _changed(chance: Random, seen: Document) -> Document:
    """What the user read, with a change in it."""
    changed = seen.copy()
    elements = list(changed.root.iterdescendants("*"))
    if not elements:
        return changed
    element = chance.choice(elements)
    parent = element.getparent()
    assert parent is not None
    match chance.choice(["value", "remove", "last", "elsewhere"]):
        case "value":
            element.set("description" if element.get("value") is None else "value", chance.choice(_VALUES))
        case "remove":
            parent.remove(element)
        case "elsewhere":
            primitives = list(changed.root.iter("primitive"))
            group = changed.find("/cib/configuration/resources/group[@id='g']")
            if primitives and group is not None:
                (group if chance.random() < 0.7 else changed.root[0]).append(chance.choice(primitives))
        case _:
            parent.append(element)
    return changed


def _replace(chance: Random, seen: Document, _: _Words) -> Request:
    changed = _changed(chance, seen)
    section = chance.choice(["resources", "constraints", "crm_config", "tags", "configuration"])
    element = changed.section(section)
    if element is None:
        return Request("bump")
    return Request("replace", section, xml=Document(element).to_compact_bytes())


def _whole(chance: Random, seen: Document, _: _Words) -> Request:
    return Request("replace", xml=_changed(chance, seen).to_compact_bytes())


def _patch(chance: Random, seen: Document, _: _Words) -> Request:
    changed = _changed(chance, seen)
    if chance.random() < 0.5:
        changed.root.set("epoch", str(changed.version.epoch + 1))
    return Request("patch", xml=diff(seen, changed).to_xml())


def _simple(chance: Random, _: Document, __: _Words) -> Request:
    return Request(chance.choice(["bump", "erase", "upgrade", "query"]))  # type: ignore[arg-type]
