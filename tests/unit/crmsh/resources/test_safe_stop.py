"""`crm resource stop --safe` changes nothing if other resources would be affected."""

import pytest
from lxml import etree

from tests.transcripts.pengine.clusters import read
from tests.unit.crmsh.shell import run

CLUSTER = """\
option stonith-enabled=false
cib dc-uuid=id-n1
node n1
node n2
primitive fs ocf:heartbeat:Dummy meta resource-stickiness=100
primitive db ocf:heartbeat:Dummy meta resource-stickiness=100
primitive batch ocf:heartbeat:Dummy meta resource-stickiness=1
group site fs db
history n1 fs start 0
history n1 db start 0
history n2 batch start 0
"""
DISPLACED = "colocation apart -inf: batch site; location near batch 10: n1"


def test_dry_run_predicts_nothing_from_a_partial_cib(tmp_path, monkeypatch):
    path = tmp_path / "cib.xml"
    path.write_bytes(etree.tostring(read(CLUSTER).root))
    monkeypatch.setattr("manage.cib_backend.FileBackend.is_filtered", lambda _: True)
    assert "ACLs hide part" in run(path, "resource stop --safe db --dry-run").err


@pytest.mark.parametrize(
    ("lines", "words", "error"),
    [
        ("", "db", ""),
        ("", "site", ""),
        ("", "fs db", ""),
        ("tag both fs db", "both", ""),
        ("clone batches batch", "batches", ""),
        ("location away batch -inf: n2", "db", ""),
        ("", "fs", "would stop db on n1"),
        ("", "--allow-moves fs", "would stop db on n1"),
        (DISPLACED, "site", "would move batch from n2 to n1"),
        (DISPLACED, "--allow-moves site", ""),
        ("primitive new Dummy; colocation with inf: new batch", "batch", "would no longer start new"),
        ("property maintenance-mode=true", "fs", "cannot be predicted"),
    ],
)
def test_safe_stop(tmp_path, lines, words, error):
    path = tmp_path / "cib.xml"
    path.write_bytes(etree.tostring(read(CLUSTER).root))
    before = run(path, "configure", *lines.split(";"))
    assert not before.failed, before.err
    ran = run(path, f"resource stop --safe {words}")
    assert error in ran.err
    assert (ran.failed, ran.cib == before.cib) == (bool(error), bool(error)), ran.err
