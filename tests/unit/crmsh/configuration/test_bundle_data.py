"""A commit rejects the changes that let a bundle's replica start without its data."""

import pytest

from cib.document import Document
from manage.nodes.joining.join_checks import about_bundles
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


def bundle(replicas=2, source="source-dir", promoted=1):
    return (
        f"configure bundle dbs podman image=db replicas={replicas} promoted-max={promoted} network control-port=3121 "
        f"storage storage-mapping id=data {source}=/srv/db target-dir=/data primitive pg"
    )


@pytest.fixture
def cib(tmp_path):
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    assert not run(path, "configure primitive pg ocf:pacekeeper:Stateful").failed
    return path


@pytest.mark.parametrize(
    ("line", "reason"), [(bundle(replicas=1), "can move to another host"), (bundle(source="source-dir-root"), "swap")]
)
def test_a_layout_that_can_promote_an_empty_replica_needs_force(cib, line, reason):
    refused = run(cib, line)
    assert (refused.failed, reason in refused.err, "<bundle" in refused.cib) == (True, True, False)
    assert not run(cib, line, force=True).failed


def test_an_accepted_layout_can_still_be_changed(cib):
    run(cib, bundle(replicas=1), force=True)
    assert not run(cib, "configure node gamma").failed


def test_a_safe_layout_cannot_be_made_unsafe(cib):
    assert not run(cib, bundle()).failed
    assert run(cib, "configure set dbs.replicas 1").failed


@pytest.mark.parametrize(
    "remedy", ["configure set dbs.replicas 3", "configure location dbs-not-on-gamma dbs -inf: gamma"]
)
def test_a_join_is_refused_until_the_new_node_would_not_be_a_spare_host(cib, remedy):
    def findings(name):
        return list(about_bundles(Document.from_bytes(cib.read_bytes()), name))

    assert not run(cib, bundle()).failed
    assert [each.refuses for each in findings("gamma")] == [True]
    assert findings("beta") == []
    assert not run(cib, remedy).failed
    assert findings("gamma") == []


@pytest.mark.parametrize(("source", "is_refused"), [("source-dir-root", True), ("source-dir", False)])
def test_a_rename_needs_force_if_it_changes_the_directories(cib, source, is_refused):
    assert not run(cib, bundle(source=source, promoted=0)).failed
    ran = run(cib, "configure rename dbs stores")
    assert (ran.failed, "their data is in /srv/db/dbs-N" in ran.err) == (is_refused, is_refused)
    assert ('id="stores"' in ran.cib) != is_refused
