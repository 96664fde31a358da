"""The status summary agrees with the full status."""

from __future__ import annotations

from pathlib import Path

import pytest

from bench.generated import Situation, mixed
from cib.patches.patch import Create, Delete, Patch
from manage.frontend.cib_source import FileOrigin, LoadedCib
from manage.frontend.cluster_snapshot import NEWEST, Snapshot, SnapshotCache
from manage.frontend.view_models.last_operations import events
from manage.frontend.view_models.nodes import nodes
from manage.frontend.view_models.resources import rows
from manage.health import assessment
from manage.health.findings.health import findings
from manage.state.status.incremental_cluster_state import IncrementalState
from pengine.local_timezone import process_zone
from tests.unit.console.clusters import AT, SICK, WELL, cluster, node, operation

STARTING = operation("job", "start", 193).replace('op-status="0"', 'op-status="-1"').replace("last_failure", "last")
DOCUMENTS = {
    "well": WELL,
    "sick": SICK,
    "busy": cluster(
        node(1, ("power", operation("power", "start")), ("web", operation("web", "start").replace(str(AT), "7")))
        + node(2, ("job", STARTING))
    ),
    "lost": mixed(3, 20, "lost", fencing=True),
}


def picture_of(path: Path, document: str) -> Snapshot:
    """What the console sees."""
    path.write_text(document, encoding="utf-8")
    return SnapshotCache(FileOrigin(path, "now.xml"), assessment).snapshot()


@pytest.mark.parametrize("name", DOCUMENTS)
def test_the_summary_matches_the_full_status(tmp_path: Path, name: str) -> None:
    picture, other = (picture_of(tmp_path / "cib.xml", DOCUMENTS[name]) for _ in range(2))
    glance, whole = picture.brief_status, other.status
    whole.services = other.brief_status.services
    assert glance.under_way == whole.under_way
    assert glance.failures == whole.failures
    assert findings(glance, [], []) == findings(whole, [], [])
    assert events(glance, limit=NEWEST) == events(whole, limit=NEWEST)
    assert rows(picture.listing) == rows(whole)
    for primitive in {each.id for view in whole.resources for each in view.primitives()}:
        assert events(picture.operations_of({primitive}), primitive) == events(whole, primitive)
    told = nodes(picture)
    vars(picture)["glance"] = whole
    assert told == nodes(picture)


def test_plans_do_not_depend_on_earlier_queries(tmp_path: Path) -> None:
    looked, fresh = (picture_of(tmp_path / "cib.xml", DOCUMENTS["lost"]) for _ in range(2))
    assert looked.brief_status.nodes
    assert looked.plans == fresh.plans != []


@pytest.mark.parametrize("situation", ["idle", "lost"])
def test_incremental_and_full_scheduling_agree(tmp_path: Path, situation: Situation) -> None:
    document = mixed(3, 20, situation, fencing=True)
    followed = IncrementalState(document.encode(), process_zone())
    path = "/cib/status/node_state[@id='1']"
    for standby in ("on", "off"):
        pair = f'<nvpair id="status-1-standby" name="standby" value="{standby}"/>'
        pairs = f'<instance_attributes id="y">{pair}</instance_attributes>'
        inside = f'<transient_attributes id="x">{pairs}</transient_attributes>'
        if followed.document.find(f"{path}/transient_attributes[@id='x']") is not None:
            followed.apply_patch(Patch((Delete(f"{path}/transient_attributes[@id='x']"),)))
        followed.apply_patch(Patch((Create(path, 1, inside.encode()),)))
        document = followed.document.to_bytes().decode()
        whole = picture_of(tmp_path / "cib.xml", document)
        by_parts = LoadedCib(
            followed.document, "", whole.at, process_zone(), state=followed.state, decide=followed.decide
        )
        assert Snapshot(by_parts, assessment).plans == whole.plans
