"""`undo` and `checkpoints` count from the last commit, although the store archives it later."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from cib.document import Document
from cib.replication.events import Persist
from cib.replication.version_history import extend
from cib.store import Store
from ipc.files.node_directories import STATE_VARIABLE
from manage.cib_backend import FileBackend
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


class Cluster(FileBackend):
    """A running cluster whose store writes cib.xml and the archive only while the shell waits."""

    live = True

    def __init__(self, directory):
        super().__init__(str(directory / "live.xml"))
        self.file = directory / "live.xml"
        self.store = Store.open(directory / "cib", lambda _: ())
        self.point = self.store.point
        self.now = 0
        self.disk_works = True

    def commit(self, epoch, *, journal=True):
        """Commit a version in which the last byte of the virtual IP is the epoch."""
        document = Document.from_bytes(TWO_NODES.replace("192.0.2.10", f"192.0.2.{epoch}").encode())
        document.root.set("epoch", str(epoch))
        self.point = extend(self.point, document.version, document.configuration_digest(), ("alpha",))
        self.store.perform(Persist(epoch, document.to_disk_bytes(), self.point), journal=journal)
        self.file.write_bytes(document.to_bytes())

    def sleep(self, seconds):
        self.now += seconds
        if self.disk_works and self.now > 2:
            assert self.store.catch_up()

    def crm(self, line):
        return run(self.file, line, backend=self)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv(STATE_VARIABLE, str(tmp_path))
    monkeypatch.setattr("manage.configuration.precommit_checks.check_change", lambda *_: [])  # Needs a controller.
    cluster = Cluster(tmp_path)
    clock = SimpleNamespace(sleep=cluster.sleep, monotonic=lambda: cluster.now)
    monkeypatch.setattr("ipc.system.waiting.time", clock)
    cluster.commit(20, journal=False)
    cluster.commit(21, journal=False)
    return cluster


@pytest.mark.parametrize("line", ["configure undo", "configure checkpoints 1"])
@pytest.mark.parametrize("last", [22, 23, 25], ids=["one commit", "two commits", "four commits"])
def test_only_the_last_commit_is_undone(cluster, line, last):
    for epoch in range(22, last + 1):
        cluster.commit(epoch)
    ran = cluster.crm(line)
    assert f'"192.0.2.{last - 1}"' in ran.cib
    assert "more than one commit" not in ran.err


def test_a_commit_that_bypasses_the_journal_keeps_its_predecessor(cluster):
    cluster.commit(22)
    cluster.commit(23, journal=False)
    assert '"192.0.2.22"' in cluster.crm("configure undo").cib


def test_no_version_is_archived_twice(cluster):
    for epoch in (22, 23):
        cluster.commit(epoch)
    assert cluster.store.catch_up()
    cluster.commit(24)
    listed = cluster.crm("configure checkpoints").out.splitlines()
    assert [line.split()[2].rstrip(";,") for line in listed] == ["0.23", "0.22", "0.21", "0.20"]


def test_a_version_that_expires_during_the_listing_is_omitted(cluster, monkeypatch):
    listed = Path.iterdir
    monkeypatch.setattr(Path, "iterdir", lambda directory: [*listed(directory), directory / "cib-7.raw"])
    assert '"192.0.2.20"' in cluster.crm("configure undo").cib


def test_nothing_is_undone_if_the_last_commit_is_never_archived(cluster):
    cluster.disk_works = False
    cluster.commit(22)
    ran = cluster.crm("configure undo")
    assert ran.failed
    assert "does not have the current version, 0.22" in ran.err
    assert '"192.0.2.22"' in ran.cib


def test_undo_warns_if_the_node_missed_commits(cluster):
    cluster.commit(25)
    ran = cluster.crm("configure undo")
    assert "no version between 0.21 and 0.25, so more than one commit may be undone" in ran.err
    assert '"192.0.2.21"' in ran.cib
