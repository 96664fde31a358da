"""`undo` reverts exactly one recorded change, and waits for the archive as `checkpoints` does."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from cib.document import Document
from cib.replication.events import Persist
from cib.replication.version_history import extend
from cib.store import Store
from ipc.change_intent import AUTOMATIC, Intent, current_intent
from ipc.files.node_directories import STATE_VARIABLE
from manage.cib_backend import FileBackend
from manage.resources.secrets.secret_parameters import set_secret
from manage.resources.secrets.secrets import Secret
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
        self.record(TWO_NODES.replace("192.0.2.10", f"192.0.2.{epoch}"), epoch=epoch, journal=journal)

    def change(self, old, new, *intents, is_stored=True):
        """Commit a replacement in the current configuration."""
        assert old in self.file.read_text()
        self.record(self.file.read_text().replace(old, new), intents, is_stored=is_stored)

    def record(self, text, intents=(), *, epoch=0, journal=True, is_stored=True):
        document = Document.from_bytes(text.encode())
        epoch = epoch or self.point.version.epoch + 1
        document.root.set("epoch", str(epoch))
        self.point = extend(self.point, document.version, document.configuration_digest(), ("alpha",), intents=intents)
        if is_stored:
            self.store.perform(Persist(epoch, document.to_disk_bytes(), self.point), journal=journal)
        self.file.write_bytes(document.to_bytes())

    def client(self):
        """Return a connection to a controller that has no peers."""
        return SimpleNamespace(state=lambda: SimpleNamespace(node="alpha", members=("alpha",)))

    def sleep(self, seconds):
        self.now += seconds
        if self.disk_works and self.now > 2:
            assert self.store.catch_up()

    def crm(self, line):
        return run(self.file, line, backend=self)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv(STATE_VARIABLE, str(tmp_path))
    monkeypatch.setattr(
        "manage.configuration.checks.precommit_checks.check_change", lambda *_: []
    )  # Needs a controller.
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


ALICE, BOB = Intent("a", "applied a configuration file"), Intent("b")
ADDRESS, SCORE = ("192.0.2.21", "192.0.2.99"), ('score="100"', 'score="7"')
FENCING = 'name="stonith-enabled" value="false"', 'name="stonith-enabled" value="no"'


def refused(cluster):
    before = cluster.file.read_text()
    ran = cluster.crm("configure undo")
    assert (ran.failed, ran.cib) == (True, before)
    return ran.err


def test_later_commits_of_agents_are_kept(cluster):
    cluster.change(*ADDRESS, Intent())
    for score in range(100, 104):
        cluster.change(f'score="{score}"', f'score="{score + 1}"', AUTOMATIC)
    ran = cluster.crm("configure undo")
    assert ran.err == "INFO: the change 'changed resource vip' was undone\n"
    assert '"192.0.2.21"' in ran.cib
    assert 'score="104"' in ran.cib


def test_commits_of_agents_are_recognised_without_an_intent(cluster):
    cluster.change(*ADDRESS, BOB)
    score = '<instance_attributes id="n"><nvpair id="s" name="db-data-status" value="5"/></instance_attributes>'
    cluster.change('uname="beta"/>', f'uname="beta">{score}</node>')
    ran = cluster.crm("configure undo")
    assert '"192.0.2.21"' in ran.cib
    assert 'name="db-data-status"' in ran.cib


def test_all_commits_of_a_command_are_undone_but_not_those_in_between(cluster):
    cluster.change(*ADDRESS, ALICE)
    cluster.change(*FENCING, BOB)
    cluster.change(*SCORE, ALICE)
    ran = cluster.crm("configure undo")
    assert "the change 'applied a configuration file' was undone" in ran.err
    assert all(each in ran.cib for each in (ADDRESS[0], SCORE[0], FENCING[1]))


def test_a_version_that_no_node_has_prevents_the_undo(cluster):
    cluster.change(*ADDRESS, ALICE, is_stored=False)
    cluster.change(*SCORE, BOB)
    assert "nothing was undone: no online node has archived version 0.22" in refused(cluster)


def test_simultaneous_commits_are_not_undone_together(cluster):
    cluster.change(*ADDRESS, ALICE, BOB)
    assert "combines the simultaneous commits of several clients" in refused(cluster)


def test_a_conflict_changes_nothing(cluster):
    cluster.change(*ADDRESS, ALICE)
    cluster.change(ADDRESS[1], "192.0.2.98", AUTOMATIC)
    assert "a later change modified group site" in refused(cluster)


def test_a_change_without_effect_is_not_skipped(cluster):
    cluster.change(*ADDRESS, ALICE)
    cluster.change(*reversed(ADDRESS), ALICE)
    assert "there is nothing to undo" in refused(cluster)


def test_the_undo_of_a_creation_does_not_remove_a_running_resource_without_consent(cluster):
    cluster.record(TWO_NODES.replace('<primitive id="web"', '<primitive id="former"'))
    cluster.record(TWO_NODES, (BOB,))
    assert "web is running but not in the new configuration" in refused(cluster)


def test_undo_after_a_new_value_of_a_secret_does_not_revert_the_change_before_it(cluster, monkeypatch):
    cluster.change('value="192.0.2.21"', 'value="lrm://"', BOB)
    monkeypatch.setattr("manage.resources.secrets.secret_parameters.other_nodes", lambda backend: [])
    monkeypatch.setattr(cluster, "apply", lambda *_: cluster.record(cluster.file.read_text(), (current_intent(),)))
    set_secret(cluster, Secret("vip", "ip"), "192.0.2.22", force=False)
    assert "'replaced the secret ip of vip' has no remaining effect" in refused(cluster)
