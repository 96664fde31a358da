"""A CIB with an old schema is upgraded in memory, while the stored version stays unchanged."""

from __future__ import annotations

import pytest

from cib.access.acls import Subject, access_for
from cib.checks import check
from cib.configuration import cluster_options, fencing_devices
from cib.document import Document
from cib.errors import SchemaError
from cib.tree.xml import Element, parse_cib, serialise
from cib.upgrade.in_memory_upgrade import upgrade_in_memory, upgrade_with_status

OLD = """
<cib validate-with="pacemaker-1.2" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config><cluster_property_set id="o">
      <nvpair id="o1" name="stonith_enabled" value="false"/>
      <nvpair id="o2" name="default-resource-stickiness" value="5"/>
      <nvpair id="o3" name="expected-quorum-votes" value="2"/>
      <nvpair id="o4" name="enable-acl" value="true"/>
      <nvpair id="o5" name="crmd-transition-delay" value="2s"/>
    </cluster_property_set></crm_config>
    <nodes><node id="1" uname="n1" type="normal"/></nodes>
    <resources>
      <primitive id="f" class="stonith" type="fence_x"><instance_attributes id="p">
        <nvpair id="p1" name="pcmk_off_cmd" value="cut"/>
        <nvpair id="p2" name="pcmk_arg_map" value="port:plug"/>
        <nvpair id="p3" name="isolation" value="stays"/>
      </instance_attributes></primitive>
    </resources>
    <constraints/>
    <acls>
      <acl_user id="joe"><role_ref id="looks"/></acl_user>
      <acl_user id="eve"><read id="r1" xpath="//crm_config"/></acl_user>
      <acl_role id="looks"><read id="r2" tag="nodes"/></acl_role>
    </acls>
  </configuration>
  <status><node_state id="1" uname="n1"/></status>
</cib>
"""


def old(text: str = OLD) -> Element:
    return parse_cib(text.encode())


def test_legacy_options_are_renamed_in_a_copy() -> None:
    root = old()
    before = serialise(root)
    form = upgrade_in_memory(root)
    assert serialise(root) == before
    assert form.root.find("configuration/rsc_defaults/meta_attributes/nvpair[@name='resource-stickiness']") is not None
    assert [report.text for report in form.changes] == [
        "option expected-quorum-votes=2 is dropped: it has no effect any more"
    ]


def test_copy_includes_the_status_on_request() -> None:
    assert upgrade_with_status(old()).root.find("status/node_state") is not None


@pytest.mark.parametrize("version", ["pacemaker-2.10", "pacemaker-3.0", "none"])
def test_document_without_legacy_options_is_used_unchanged(version: str) -> None:
    sections = "<configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/>"
    root = old(f'<cib validate-with="{version}" admin_epoch="0" epoch="1" num_updates="0">{sections}</cib>')
    assert upgrade_in_memory(root).root is root


def test_an_old_document_that_cannot_be_upgraded_is_refused() -> None:
    with pytest.raises(SchemaError, match=r"cannot be upgraded from the schema pacemaker-1.2") as caught:
        upgrade_in_memory(old(OLD.replace("<constraints/>", "<constraints><nonsense/></constraints>")))
    assert "nonsense" in caught.value.details[0]


def test_daemons_accept_legacy_names() -> None:
    options = cluster_options(Document(old()))
    assert (options.stonith_enabled, options.transition_delay_ms) == (False, 2000)
    (device,) = fencing_devices(Document(old()))
    assert device.parameters == {"pcmk_off_action": "cut", "pcmk_host_argument": "plug", "isolation": "stays"}


def test_legacy_acls_are_enforced() -> None:
    document, seen = Document(old()), {}
    for user in ("joe", "eve"):
        access = access_for(document, Subject(user))
        assert access is not None
        seen[user] = [each.tag for each in access.readable(document).root.iterfind("configuration/*")]
    assert seen == {"joe": ["nodes"], "eve": ["crm_config"]}


def test_verify_accepts_legacy_names_and_reports_dropped_settings() -> None:
    assert [report.text for report in check(Document(old()))] == [
        "option expected-quorum-votes=2 is dropped: it has no effect any more"
    ]
