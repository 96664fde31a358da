"""Unmanaged resources are identified from the configuration alone."""

import pytest

from cib.document import Document
from cib.typed_views.unmanaged_resources import unmanaged

CIB = """<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="o">{options}</cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"><instance_attributes id="n1-a">{node}</instance_attributes></node></nodes>
<resources>
<primitive id="a" class="ocf" provider="heartbeat" type="Dummy">
<meta_attributes id="a-m">{a}</meta_attributes></primitive>
<group id="g"><meta_attributes id="g-m">{g}</meta_attributes>
<primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="c" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="c-m">
<nvpair id="c-1" name="is-managed" value="true"/></meta_attributes></primitive></group>
</resources><constraints/>
<rsc_defaults><meta_attributes id="d">{defaults}</meta_attributes></rsc_defaults></configuration><status/></cib>"""


def pair(name, value):
    return f'<nvpair id="x-{name}" name="{name}" value="{value}"/>'


@pytest.mark.parametrize(
    ("where", "name", "value", "expected"),
    [
        ("options", "maintenance-mode", "true", "abc"),
        ("node", "maintenance", "on", "abc"),
        ("a", "is-managed", "false", "a"),
        ("a", "maintenance", "true", "a"),
        ("g", "is-managed", "false", "b"),
        ("g", "maintenance", "true", "bc"),
        ("defaults", "is-managed", "false", "ab"),
        ("a", "target-role", "Stopped", ""),
    ],
)
def test_unmanaged_resources_are_identified(where, name, value, expected):
    parts = dict.fromkeys(("options", "node", "a", "g", "defaults"), "")
    document = Document.from_bytes(CIB.format(**{**parts, where: pair(name, value)}).encode())
    assert unmanaged(document, "n1") == set(expected)
