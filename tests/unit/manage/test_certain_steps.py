"""The progress of a wait announces no start that a probe may make needless."""

from cib.document import Document
from manage.state.command_outcomes.predicted_actions import certain_steps_of

CIB = """<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1"><configuration>
<crm_config><cluster_property_set id="o"><nvpair id="f" name="stonith-enabled" value="false"/></cluster_property_set>
</crm_config><nodes><node id="1" uname="n1"/></nodes>
<resources><primitive id="web" class="ocf" provider="pacekeeper" type="Dummy"/></resources><constraints/>
</configuration><status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="1"><lrm_resources>{}</lrm_resources></lrm></node_state></status></cib>"""
PROBED = """<lrm_resource id="web" class="ocf" provider="pacekeeper" type="Dummy"><lrm_rsc_op id="web_last_0"
operation="monitor" transition-key="1:1:7:x" call-id="1" rc-code="7" op-status="0" interval="0"/></lrm_resource>"""


def test_a_start_is_named_only_after_the_probe():
    assert certain_steps_of(Document.from_bytes(CIB.format("").encode())) == ["probe web"]
    assert certain_steps_of(Document.from_bytes(CIB.format(PROBED).encode())) == ["start web on n1"]
