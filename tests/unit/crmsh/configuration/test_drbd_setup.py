"""The wizards move a service's directories onto DRBD without ever losing a write."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from msgspec.structs import replace

from crmsh.levels.configuration import wizards
from ipc import exit_codes
from ipc.tool_error import Failure
from lab.simulator.scenario import Scenario
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.drafts.wizards import place_wizard, wizard_parts
from manage.procedures.procedure import ProcedureError
from manage.state.status.queries import active_nodes
from manage.wizards import drbd_setup, preflight
from manage.wizards.arguments import WizardError, fill
from manage.wizards.definition import load
from manage.wizards.drbd_checks import DrbdPlan
from manage.wizards.drbd_record import SetupRecord
from manage.wizards.drbd_request import request_of
from manage.wizards.postgresql_checks import Checked
from manage.wizards.saved_parameters import ParameterStore
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run
from tests.unit.fake_nodes import FakeNodes, Killed, RecordingContext

GIVEN = {"disk": "/dev/sdb1", "service": "g-mail", "directories": "/var/vmail", "node": "n1", "peer": "n2"}
EXISTING = "script run drbd disk=/dev/sdb1 service=g-mail directories=/var/vmail"
NEW = "script run service id=new unit=a,b virtual-ip:ip=192.0.2.10 drbd:disk=/dev/sdb1 drbd:directories=/var/vmail"
FACTS = """\
script /usr/lib/ocf/resource.d/linbit/drbd
script /usr/lib/drbd/crm-fence-peer.sh
script /usr/lib/drbd/crm-unfence-peer.sh
version 8.4.11
bytes 1000000000
resolved /var/vmail
directory /var/vmail
"""
STATUS = """\
exists resource name:r role:Secondary suspended:no
exists connection name:r conn-name:peer connection:Connected role:Secondary
exists device name:r volume:0 minor:0 disk:UpToDate size:100
exists peer-device name:r conn-name:peer volume:0 replication:Established peer-disk:UpToDate out-of-sync:0
"""
CHANGES = "^(write-file|erase|drbdadm|drbd-up|drbd-down|mkfs|mount|unmount|systemctl stop)"


class Pair(FakeNodes):
    """Two nodes with empty disks. The group g-mail runs on n1."""

    def __init__(self, monkeypatch, root):
        fencing = "primitive power stonith:fence_sim outlet=fence pcmk_host_list=n1,n2", "property stonith-enabled=true"
        service = "primitive mail ocf:pacekeeper:Dummy", "group g-mail mail", "location here g-mail 1: n1"
        super().__init__(monkeypatch, root, *fencing, *service)
        self.facts = {node: f"{FACTS}hostname {node}\n" for node in self.names}
        self.signatures = {node: set() for node in self.names}
        self.filesystem, self.mounts, self.checked = "", 0, "then"
        self.copies, self.users = [], []
        monkeypatch.setattr(os, "geteuid", lambda: 0)
        monkeypatch.setattr(preflight, "check_nodes", lambda *_: Checked())
        monkeypatch.setattr(drbd_setup, "copy_directories", self._copy)
        monkeypatch.setattr(drbd_setup, "processes_using", lambda _: self.users)
        self.on(r"^(drbdadm|drbd-up|drbd-down|drbd-link|unmount|sync|find|od|rsync) |^sh -c .*lsblk")
        self.on("^drbd-facts ", lambda call: self.facts[call.node])
        self.on("^data-contents ", "bytes 1000\npasswd vmail\n")
        self.on("^getent (passwd|group) ", "root:x:0:\nvmail:x:5000:\n")
        self.on("^getent ahosts ", lambda call: f"192.0.2.{call.words[2][1]} STREAM")
        self.on("^ip -oneline address", lambda call: f"2: eth0 inet 192.0.2.{call.node[1]}/24")
        self.on("^wipefs ", lambda call: "\n".join(self.signatures[call.node]))
        self.on("^disk-content ", self._content)
        self.on("^erase ", lambda call: self.signatures[call.node].clear())
        self.on("^drbdadm create-md ", lambda call: self.signatures[call.node].add("drbd"))
        self.on("^mkfs.ext4 ", self._format)
        self.on("^mount ", lambda _: setattr(self, "mounts", self.mounts + 1))
        self.on("^drbdsetup events2 ", STATUS)
        self.on("^systemctl is-active ", "active\ninactive\n")

    def where(self, resource):
        self.cluster.settle()
        return active_nodes(read_copy(self.context().backend).cib, resource)

    def _copy(self, _context, _directories, _target, *, is_final):
        self.copies.append((is_final, active_nodes(self.cluster.controller("n1").document.root, "g-mail")))
        if self._run("n1", ["rsync", "final" if is_final else "first"], 0, b"").code:
            raise ProcedureError("rsync could not copy the directories")

    def _format(self, call):
        self.filesystem, self.mounts = call.words[-2], 0
        for each in self.signatures.values():
            each.add("ext4")

    def _content(self, call):
        lines = [f"Signature: {each}" for each in self.signatures[call.node]]
        if "ext4" in self.signatures[call.node]:
            lines += [f"Filesystem UUID:  {self.filesystem}", f"Mount count:  {self.mounts}"]
            lines += ["Filesystem created:  then", f"Last checked:  {self.checked}"]
        return "\n".join(lines)


@pytest.fixture
def pair(monkeypatch, tmp_path):
    return Pair(monkeypatch, tmp_path)


def test_the_last_copy_is_made_while_the_service_is_stopped_and_the_storage_follows_it(pair, monkeypatch):
    monkeypatch.setattr(Scenario, "is_exclusive", False)  # The simulator would mistake the clone for a primitive.
    pair.succeeds(EXISTING)
    assert pair.copies == [(False, ["n1"]), (True, [])]
    assert "target-role" not in pair.succeeds("configure show").out
    assert list(pair.directories.state.glob("drbd-setup-*")) == []
    pair.succeeds(*(f"node attribute {node} set master-drbd-data 10000" for node in pair.names))
    assert pair.where("g-mail") == ["n1"]
    pair.succeeds("resource move g-mail")
    assert pair.where("g-mail") == pair.where("drbd-data-var-vmail") == ["n2"]
    assert "fence-peer /usr/lib/drbd/crm-fence-peer.sh;" in pair.path("n2", "/etc/drbd.d/drbd0.res").read_text()


def test_json_run_sets_the_disk_up_too(pair):
    reply = pair.succeeds(f"script json '{json.dumps(['run', 'drbd', GIVEN])}'").out
    assert json.loads(reply)["rc"]
    assert len(pair.copies) == 2


@pytest.mark.parametrize("line", [EXISTING.replace("run", "verify"), f"{EXISTING} --dry-run"])
def test_a_preview_changes_nothing(pair, line):
    assert "format /dev/sdb1 on n1 and n2" in pair.succeeds(line).err
    assert pair.ran(CHANGES) == []
    assert "drbd" not in pair.succeeds("configure show").out


def test_minors_and_ports_of_both_nodes_are_avoided(pair):
    pair.facts["n1"] += "drbd device /dev/drbd0;\nport 7789\n"
    pair.facts["n2"] += "drbd device minor 1; address 10.0.0.1:7788;\ndrbd drbd2\n"
    pair.succeeds(EXISTING)
    written = pair.path("n2", "/etc/drbd.d/drbd0.res").read_text()
    assert "/dev/drbd3;" in written
    assert "192.0.2.2:7790;" in written


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("version 8.4.11\n", "", "has no drbd module"),
        ("version", "missing rsync\nversion", "n2 lacks rsync"),
        ("bytes 1000000000", "bytes 1000000", "the directories need 64 MiB"),
        ("bytes 1000000000\n", "", "is not a block device on n2"),
        ("hostname n2", "hostname other", "has the host name other"),
        ("resolved /var/vmail", "resolved /data", "symbolic link"),
        ("version", "configured it\nversion", "drbd0.res exists on n2"),
        ("version", "occupied it\nversion", "/srv/drbd-data is not empty"),
        ("version", "mount 1 1 8:1 / /var/vmail/a rw - ext4 /dev/sdc rw\nversion", "/dev/sdc is mounted"),
    ],
)
def test_a_problem_on_the_peer_is_refused_even_with_force(pair, old, new, message):
    pair.facts["n2"] = pair.facts["n2"].replace(old, new)
    assert message in pair.fails(f"{EXISTING} force")
    assert pair.ran(CHANGES) == []


def test_unsafe_clusters_disks_and_owners_are_refused(pair):
    pair.on("^getent passwd ", "root:x:0:\nvmail:x:999:\n", node="n2", once=True)
    assert "usermod --uid 5000 vmail" in pair.fails(EXISTING)
    pair.signatures["n2"] = {"xfs"}
    assert "not empty (xfs)" in pair.fails(EXISTING)
    pair.facts = {node: f"{text}wwn 0x5000\n" for node, text in pair.facts.items()}
    assert "the same disk" in pair.fails(EXISTING)
    pair.succeeds("configure location there g-mail inf: n2")
    assert pair.where("g-mail") == ["n2"]
    assert "g-mail runs on n2" in pair.fails(EXISTING)
    pair.succeeds("configure property stonith-enabled=false")
    assert "need fencing" in pair.fails(EXISTING)
    assert pair.ran(CHANGES) == []


def test_a_shared_disk_without_a_wwn_is_found_before_the_service_is_touched(pair):
    pair.signatures["n2"] = pair.signatures["n1"]
    assert "the same disk" in pair.fails(EXISTING)
    assert (pair.signatures["n1"], pair.copies) == (set(), [])


@pytest.mark.parametrize("fault", ["copy", "process", "write"])
def test_after_a_failure_the_service_runs_on_its_original_data(pair, fault):
    if fault == "copy":
        pair.on("^rsync final", (11, "disk full"))
    elif fault == "process":
        pair.users = ["cron (PID 7)"]
    else:
        pair.on("^find ", "/var/vmail/new")
    assert "keeps its original data" in pair.fails(EXISTING)
    assert pair.where("g-mail") == ["n1"]
    assert "drbd" not in pair.succeeds("configure show").out


def test_after_a_failure_only_the_units_that_ran_are_started(pair):
    pair.on("^rsync final", (11, "disk full"))
    assert "rsync could not copy" in pair.fails(f"{NEW} force")  # The units do not exist.
    changes = [call.line for call in pair.calls if call.line.startswith(("systemctl stop", "systemctl start"))]
    assert changes == ["systemctl stop -- b", "systemctl stop -- a", "systemctl start -- a"]


@pytest.mark.parametrize(("code", "starts"), [(exit_codes.ERROR, ["n1"]), (exit_codes.TIMEOUT, [])])
def test_the_units_start_on_the_originals_only_if_the_commit_has_certainly_failed(pair, monkeypatch, code, starts):
    def fail(*_, **__):
        raise Failure(code, "no commit")

    monkeypatch.setattr(wizards, "commit_generated", fail)
    assert "no commit" in pair.fails(f"{NEW} force")
    assert pair.ran("^systemctl start") == starts


@pytest.mark.parametrize(
    "step",
    ["write-file", "erase", "drbdadm create-md", "drbd-up", "mkfs", "mount", "rsync first", "rsync final", "find"],
)
def test_a_killed_run_can_be_repeated(pair, step):
    pair.kill_at(f"^{step}")
    with pytest.raises(Killed):
        pair.crm(EXISTING)
    pair.cluster.run(120_000)
    pair.succeeds(EXISTING)
    assert len(pair.ran("^mkfs")) == 1 + (step == "mkfs")
    assert pair.copies[-1] == (True, [])
    assert "target-role" not in pair.succeeds("configure show").out


@pytest.mark.parametrize("use", ["mount", "fsck", "finished"])
def test_a_filesystem_that_has_been_in_use_is_never_overwritten(pair, use):
    pair.on("^find ", (1, "interrupted"), once=True)
    pair.fails(EXISTING)
    if use == "mount":
        pair.mounts += 1
    elif use == "fsck":
        pair.mounts, pair.checked = 0, "later"
    else:
        next(pair.directories.state.glob("drbd-setup-*")).unlink()
    pair.calls.clear()
    assert "has been in use" in pair.fails(f"{EXISTING} force")
    assert pair.ran(CHANGES) == []


@pytest.mark.parametrize(
    ("changed", "message"),
    [
        ({"disk": ""}, "disk is missing"),
        ({"peer": ""}, "peer is missing"),
        ({"disk": "vg0"}, "a volume group such as vg0 with size"),
        ({"size": "1G"}, "without size"),
        ({"directories": "/a /a/b"}, "/a/b is within /a"),
        ({"directories": "/srv"}, "/srv/drbd-data is within /srv"),
        ({"directories": "/var"}, "a service's own directory"),
        ({"drbd_resource": "a; b"}, "expected letters"),
        ({"filesystem:directory": "/d", "filesystem:fstype": "xfs"}, "cannot be combined"),
    ],
)
def test_contradictory_parameters_are_rejected(changed, message):
    with pytest.raises(WizardError, match=message):
        request_of(fill(load("drbd"), GIVEN | changed, prepares_disks=True))


def test_interfaces_that_change_only_the_configuration_refuse_a_disk(tmp_path):
    (cib := tmp_path / "cib.xml").write_text(TWO_NODES)
    ran = run(cib, f"{EXISTING} node=alpha peer=beta")
    assert "without a shadow CIB or a file" in ran.err
    assert ran.cib == TWO_NODES
    copy, store = WorkingCopy.from_bytes(TWO_NODES.encode()), ParameterStore(tmp_path)
    with pytest.raises(Failure, match="crm script run drbd"):
        place_wizard(copy, load("drbd"), GIVEN)
    with pytest.raises(WizardError, match="crm script run service"):
        store.create("saved", [load("service")], {"drbd:disk": "/dev/sdb1"}, replace=False)
    (tmp_path / "edited").write_text("[drbd]\ndisk = /dev/sdb1\n")
    with pytest.raises(WizardError, match="crm script run drbd"):
        store.objects("edited", copy)
    forms = repr([wizard_parts(load(name), {}, []) for name in ("drbd", "service")])
    assert "drbd_resource" in forms
    assert "directories'" not in forms


@pytest.mark.skipif(shutil.which("drbdadm") is None, reason="needs drbd-utils")
@pytest.mark.parametrize(("version", "address"), [("8.4.11", "192.0.2."), ("9.2.0", "2001:db8::")])
def test_drbdadm_accepts_the_resource_file(tmp_path, version, address):
    request = request_of(fill(load("drbd"), GIVEN | {"node": os.uname().nodename}, prepares_disks=True))
    addresses = {node: f"{address}{number}" for number, node in enumerate(request.nodes, 1)}
    plan = DrbdPlan(request, SetupRecord("/dev/sdb1", "n2", 0, 7788, ""), addresses, False, 0)
    (file := tmp_path / "drbd.conf").write_text(drbd_setup.resource_file(replace(plan, is_drbd_9=version[0] == "9")))
    program = "drbdadm" if version[0] == "9" else "/usr/lib/drbd/drbdadm-84"
    done = subprocess.run([program, "-c", file, "dump", "drbd0"], capture_output=True, text=True, check=False)
    assert "resource-and-stonith" in done.stdout, done.stderr


@pytest.mark.skipif(shutil.which("rsync") is None, reason="needs rsync")
def test_the_second_copy_is_exact(tmp_path):
    first, second, target = (tmp_path / name for name in ("a b", "c", "target"))
    for each in (first, second, target):
        each.mkdir()
    (first / "kept").write_text("old")
    (first / "deleted").touch()
    (second / "link").hardlink_to(first / "kept")
    os.utime(first / "kept", ns=(0, 1))
    drbd_setup.copy_directories(RecordingContext(), [str(first), str(second)], str(target), is_final=False)
    (first / "kept").write_text("new")
    os.utime(first / "kept", ns=(0, 2))
    (first / "deleted").unlink()
    drbd_setup.copy_directories(RecordingContext(), [str(first), str(second)], str(target), is_final=True)
    copy = Path(f"{target}{tmp_path}")
    assert {each.name: each.read_text() for each in (copy / "a b").iterdir()} == {"kept": "new"}
    assert (copy / "c/link").samefile(copy / "a b/kept")
    with pytest.raises(ProcedureError, match="rsync could not copy"):
        drbd_setup.copy_directories(RecordingContext(), [f"{tmp_path}/absent"], str(target), is_final=True)


def test_a_process_with_an_open_file_is_found(tmp_path):
    (data := tmp_path / "data").mkdir()
    with (data / "file").open("w") as file:
        writer = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=file)
    with writer:
        assert drbd_setup.processes_using([str(data)]) == [f"cat (PID {writer.pid})"]
        assert drbd_setup.processes_using([str(tmp_path / "dat")]) == []
    assert drbd_setup.processes_using([str(data)]) == []
