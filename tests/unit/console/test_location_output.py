"""Each form of location constraint in the dot graph, crm_resource and the metrics."""

from pathlib import Path

from console.metrics.exporter import metrics
from manage.configuration.editing.graphviz_output import dot_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.constraint_listing import listing
from tests.unit.console.clusters import WELL
from tests.unit.console.test_status_summary import picture_of

LOCATIONS = """
<rsc_location id="plain" rsc="web" node="n1" score="+INFINITY"/><!-- a remark -->
<rsc_location id="in-role" rsc="web" role="Started" node="n2" score="-5"/>
<rsc_location id="by-pattern" rsc-pattern="^j" node="n2" score="7"/>
<rsc_location id="of-set" node="n1" score="8">
  <resource_set id="set"><resource_ref id="web"/></resource_set></rsc_location>
<rsc_location id="by-rule" rsc="web">
  <rule id="rule" score="9"><expression id="is" attribute="rack" operation="defined"/></rule></rsc_location>
"""
DOCUMENT = WELL.replace("<constraints>", f"<constraints>{LOCATIONS}")


def test_the_graph_has_an_arrow_for_each_node_location() -> None:
    assert [line.strip() for line in dot_of(WorkingCopy.from_bytes(DOCUMENT.encode())).splitlines() if ">" in line] == [
        '"web" -> "n1" [style=dotted, label="+INFINITY"];',
        '"web" -> "n2" [style=dotted, label="-5"];',
        '"^j" -> "n2" [style=dotted, label="7"];',
        '"web" -> "n1" [style=dotted, label="8"];',
        '"web" -> "job";',
    ]


def test_crm_resource_lists_direct_node_locations() -> None:
    assert listing(WorkingCopy.from_bytes(DOCUMENT.encode()), "web", recursive=False).splitlines() == [
        "Locations:",
        "  * Node n1 (score=+INFINITY, id=plain, rsc=web)",
        "  * Node n2 (score=-5, id=in-role, rsc=web)",
    ]


def test_metrics_have_the_score_of_each_node_location(tmp_path: Path) -> None:
    name, lines = "ha_cluster_pacemaker_location_constraints", metrics(picture_of(tmp_path / "cib.xml", DOCUMENT))
    assert [line.removeprefix(name) for line in lines.splitlines() if line.startswith(name)] == [
        '{constraint="plain",node="n1",resource="web",role=""} +Inf',
        '{constraint="in-role",node="n2",resource="web",role="started"} -5',
        '{constraint="by-pattern",node="n2",resource="",role=""} 7',
        '{constraint="of-set",node="n1",resource="",role=""} 8',
    ]
