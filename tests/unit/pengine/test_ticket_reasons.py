"""Explanations distinguish a revoked ticket from a granted ticket that is in standby."""

import pytest
from lxml import etree

from pengine.explain.resource_placement import explain
from pengine.scheduler import schedule
from pengine.unpack import unpack_element

PRIMITIVE = '<primitive id="{}" class="ocf" provider="heartbeat" type="Stateful"/>'
ONLINE = 'in_ccm="true" crmd="online" join="member" expected="member"'


@pytest.mark.parametrize(
    ("state", "start_reason", "promotion_reason"),
    [
        ('granted="true" standby="true"', "ticket-standby", "ticket-standby"),
        ('granted="false" standby="true"', "ticket", "promotion-ticket"),
        ('granted="false"', "ticket", "promotion-ticket"),
    ],
)
def test_the_reason_matches_the_ticket_state(state, start_reason, promotion_reason):
    cib = etree.fromstring(f"""
        <cib have-quorum="1"><configuration>
          <crm_config><cluster_property_set id="options">
            <nvpair id="fencing" name="stonith-enabled" value="false"/>
          </cluster_property_set></crm_config>
          <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
          <resources>{PRIMITIVE.format("web")}<master id="db-clone">{PRIMITIVE.format("db")}</master></resources>
          <constraints>
            <rsc_ticket id="web-site" rsc="web" ticket="site"/>
            <rsc_ticket id="db-site" rsc="db-clone" rsc-role="Promoted" ticket="site"/>
          </constraints>
        </configuration><status>
          <node_state id="1" uname="n1" {ONLINE}/><node_state id="2" uname="n2" {ONLINE}/>
          <tickets><ticket_state id="site" {state}/></tickets>
        </status></cib>""")
    cluster = schedule(unpack_element(cib), 1_700_000_000, complete=True).cluster

    assert [cause.kind for cause in explain(cluster, "web").parts[0].causes] == [start_reason]
    assert [part.promotion.kind for part in explain(cluster, "db").parts] == [promotion_reason] * 2
