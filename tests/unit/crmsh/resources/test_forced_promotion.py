"""`crm resource force-promote` writes the next generation of a database's replication record."""

from pathlib import Path

import pytest

from cib.editing.replication_records import stored_records
from cib.tree.xml import parse_xml
from ocf.postgres.records import parse_record
from tests.unit.crmsh.shell import Ran, run

CIB = """<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="{owner}-replication-record"><nvpair id="record" name="{owner}_REPL_INFO"
  value="generation=5 primary=a holders=a:x,b:y floor=1:0/10 system=7"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
<resources><clone id="dbs"><primitive id="db" class="ocf" provider="pacekeeper" type="postgresql"/></clone></resources>
<constraints/></configuration>
<status><node_state id="2" uname="b" in_ccm="true"><transient_attributes id="2"><instance_attributes id="status-2">
  <nvpair id="report" name="db-state" value="state=standby token=y position=1:0/20 system=7"/>
  <nvpair id="score" name="master-db" value="{score}"/>
</instance_attributes></transient_attributes></node_state></status></cib>"""


def force(directory: Path, owner: str, score: str) -> Ran:
    (cib := directory / "cib.xml").write_text(CIB.format(owner=owner, score=score))
    return run(cib, "resource force-promote dbs b", force=True)


@pytest.mark.parametrize("owner", ["db", "former-name"])
def test_a_holder_that_the_agent_rejects_can_be_forced(tmp_path: Path, owner: str) -> None:
    ran = force(tmp_path, owner, "-INFINITY")
    ((resource, stored),) = stored_records(parse_xml(ran.cib).find("configuration")).items()
    record = parse_record(stored.text)
    assert record is not None
    assert (resource, record.generation, record.primary, record.lineage) == ("db", 6, "b", 1), ran.err


def test_a_promotable_holder_needs_no_force(tmp_path: Path) -> None:
    assert "needs no force on b" in force(tmp_path, "db", "100").err
