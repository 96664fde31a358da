"""Tests for backup contents, archive validation and restoring a single node."""

import gzip
import io
import json
import os
import shutil
import socket
import tarfile
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from cib.document import Document
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from heartbeat.config.cluster_stack import record_engine, recorded_engine
from heartbeat.crypto.datagram_auth import DatagramSealer
from heartbeat.messages import Member
from heartbeat.packets import Heartbeat
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.backups import archive, creation, procedures, restoring, running_node_detection
from manage.backups.archive import Backup, BackupOrigin, SavedFile, from_bytes, to_bytes
from manage.backups.restore_plan import plan_restore
from manage.cib_backend import BackendError, FileBackend
from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers import apply
from manage.importers.format_detection import propose
from manage.importers.proposal import Source
from manage.installation.system import compatibility_units
from manage.nodes.joining import new_node_client, node_service_control
from manage.nodes.joining.config_file_transfer import JoinFiles
from manage.nodes.joining.messages import Interface, Machine
from manage.stack.corosync.node_list import new_conf, with_node
from manage.state.command_outcomes.predicted_actions import plan_of
from tests.unit.crmsh.cluster.test_cluster_copy import ACCESS, acl

HERE = os.uname().nodename
KEYS = b"auth 1\n1 sha256 a-secret-of-this-test\n"
HA_CF = f"ucast eth0 10.0.0.1\nucast eth0 10.0.0.2\nnode {HERE} n2\n".encode()
CIB = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="7" num_updates="0"><configuration><crm_config>
<cluster_property_set id="first" score="100"><nvpair id="m" name="maintenance-mode" value="false"/>
</cluster_property_set></crm_config>
<nodes><node id="1" uname="{HERE}"/><node id="2" uname="n2"/></nodes><resources>
<primitive id="own" class="ocf" provider="site" type="Own"><instance_attributes id="own-i">
<nvpair id="own-p" name="password" value="lrm://"/></instance_attributes><meta_attributes id="own-m">
<nvpair id="own-m1" name="is-managed" value="true"/><nvpair id="own-m2" name="maintenance" value="false"/>
</meta_attributes></primitive>
<primitive id="app" class="systemd" type="app@one"/>
<primitive id="power" class="stonith" type="fence_virsh"><instance_attributes id="power-i">
<nvpair id="power-k" name="identity_file" value="/root/.ssh/id_rsa"/>
<nvpair id="power-h" name="pcmk_host_list" value="{HERE} n2"/></instance_attributes></primitive>
</resources><constraints/><alerts><alert id="pager" path="/usr/local/lib/pager"/></alerts></configuration>
<status><tickets><ticket_state id="site" granted="true"/></tickets></status></cib>""".encode()
ON_THE_MACHINE = {
    "etc/ha.d/ha.cf": HA_CF, "etc/ha.d/authkeys": KEYS, "etc/ha.d/remote/users": b"alice",
    "etc/ha.d/resource.d/script": b"#!", "var/lib/pacekeeper/secrets/own/password": b"secret",
    "usr/lib/ocf/resource.d/site/Own": b"#!", "usr/lib/ocf/resource.d/site/shared.sh": b"f()",
    "etc/systemd/system/heartbeat.service.d/disks.conf": b"[Unit]",
    "root/.ssh/id_rsa": b"key", "usr/local/lib/pager": b"#!", "etc/default/heartbeat": b"A=1",
}  # fmt: skip
NOT_OF_THE_CLUSTER = ("etc/ha.d/before-2026/authkeys", "var/lib/pacekeeper/pengine/pe-input-1.bz2", "root/.ssh/other")
ETH0 = Interface("eth0", "10.0.0.1", 24, 1500)
SMALL = Backup(
    BackupOrigin(HERE, 1_700_000_000, "0.1.0", (ETH0,)),
    CIB,
    (SavedFile("config", "ha.cf", HA_CF, 0o644), SavedFile("config", "authkeys", KEYS, 0o600)),
)


def directories(root: Path) -> NodeDirectories:
    return NodeDirectories(root / "etc/ha.d", root / "var/lib/pacekeeper", root / "run", root / "log")


def files_of(root: Path) -> dict[str, bytes]:
    return {str(path.relative_to(root)): path.read_bytes() for path in root.rglob("*") if path.is_file()}


def machine(name: str = HERE, interface: Interface = ETH0) -> Machine:
    return Machine(name, "0.1.0", 0, (interface,))


def with_ha_cf(text: str) -> Backup:
    return replace(SMALL, files=(SavedFile("config", "ha.cf", text.encode(), 0o644), SMALL.files[1]))


def content(files: tuple[SavedFile, ...], name: str) -> bytes:
    return next(file.content for file in files if file.name == name)


@pytest.fixture
def old(tmp_path: Path) -> Path:
    """The root of a node."""
    root = tmp_path / "old"
    others = {**dict.fromkeys(NOT_OF_THE_CLUSTER, b"-"), "var/lib/pacekeeper/cib/cib.xml": CIB}
    for name, data in (ON_THE_MACHINE | others).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(data)
        (root / name).chmod(0o755 if data == b"#!" else 0o600)
    return root


@pytest.fixture
def no_systemd(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Nothing is started or stopped on this machine; the list says what would have been."""
    done: list[str] = []
    monkeypatch.setattr(node_service_control, "start", lambda: done.append("start"))
    monkeypatch.setattr(node_service_control, "stop", lambda: done.append("stop"))
    monkeypatch.setattr(restoring, "systemctl", lambda *words, **_: done.append(" ".join(("systemctl", *words))))
    monkeypatch.setattr(new_node_client, "release_unit", lambda: None)
    monkeypatch.setattr(restoring.service_control, "stop", lambda: done.append("stop corosync"))
    monkeypatch.setattr(restoring.service_control, "sync_qdevice", lambda: None)
    return done


def test_restore_recreates_exactly_the_files_that_the_cluster_needs(old: Path, tmp_path: Path, no_systemd) -> None:
    compatibility_units.place(old)
    saved = from_bytes(to_bytes(creation.create_backup(Document.from_bytes(CIB), directories(old), old)), "file")
    assert saved.origin.tickets == ("site",)
    new = tmp_path / "new"
    node = plan_restore(replace(saved, origin=SMALL.origin), machine(), {}, "file")
    restoring.restore(node.files, saved.origin, directories(new), print, new)
    JoinFiles(directories(new)).commit()

    back = files_of(new)
    assert b"ticket_state" not in back.pop("var/lib/pacekeeper/cib/cib.xml")
    assert back.pop("var/lib/pacekeeper/node-name") == f"{HERE}\n".encode()
    del back["var/lib/pacekeeper/node-name.origin"]
    assert back == ON_THE_MACHINE
    assert all((new / name).stat().st_mode == (old / name).stat().st_mode for name in back)
    assert (new / "root/.ssh").stat().st_mode & 0o777 == 0o700
    assert no_systemd[-1] == "start"


def test_a_restore_that_fails_leaves_the_machine_as_it_was(old: Path, tmp_path: Path, no_systemd, monkeypatch) -> None:
    node = plan_restore(
        replace(creation.create_backup(Document.from_bytes(CIB), directories(old), old), origin=SMALL.origin),
        machine(),
        {},
        "",
    )
    (old / "usr/local/lib/pager").write_text("newer")
    (old / "etc/ha.d/authkeys").write_text("another")
    shutil.rmtree(old / "usr/lib")
    before = files_of(old), sorted(old.rglob("*"))

    def fail() -> None:
        assert (old / "etc/ha.d/authkeys").read_bytes() == KEYS
        raise Failure(1, "it does not start")

    monkeypatch.setattr(node_service_control, "start", fail)
    with pytest.raises(Failure, match="it does not start"):
        restoring.restore(node.files, SMALL.origin, directories(old), print, old)
    assert (files_of(old), sorted(old.rglob("*"))) == before


def test_restored_cluster_never_starts_resources_or_fences_nodes() -> None:
    def plan(cib: bytes) -> str:
        one = f'<node_state id="1" uname="{HERE}" in_ccm="true" crmd="online" join="member" expected="member"/>'
        head = Document.from_bytes(cib).to_disk_bytes().replace(b"<cib ", b'<cib have-quorum="1" dc-uuid="1" ')
        return "\n".join(plan_of(head.replace(b"</cib>", f"<status>{one}</status></cib>".encode()), False))

    assert "start own" in plan(CIB)
    assert "fence n2" in plan(CIB)
    restored = content(plan_restore(SMALL, machine(), {}, "file").files, "cib/cib.xml")
    assert plan(restored) == ""
    assert Document.from_bytes(restored).version.admin_epoch == 1


def test_links_are_updated_for_new_addresses_and_interface_names() -> None:
    there = machine("n2", Interface("ens3", "10.0.1.2", 24, 1500))
    assert "no such interface" in plan_restore(SMALL, there, {}, "file").findings[0].text
    node = plan_restore(SMALL, there, {"10.0.0.1": "10.0.1.1", "10.0.0.2": "10.0.1.2"}, "file")
    assert content(node.files, "ha.cf") == f"ucast ens3 10.0.1.1\nucast ens3 10.0.1.2\nnode {HERE} n2\n".encode()
    assert node.findings == ()

    swapped = plan_restore(SMALL, machine(), {"10.0.0.1": "10.0.0.2", "10.0.0.2": "10.0.0.1"}, "file")
    assert [link.address for link in swapped.config.links] == ["10.0.0.2", "10.0.0.1"]
    (finding,) = plan_restore(SMALL, machine("n2", replace(ETH0, address="10.0.0.9")), {}, "file").findings
    assert finding.text == "the address of n2 on eth0 is 10.0.0.9, but the backup lists 10.0.0.1, 10.0.0.2"
    with pytest.raises(Failure, match=r"no ucast line has the address 10\.0\.0\.7"):
        plan_restore(SMALL, machine(), {"10.0.0.7": "10.0.0.1"}, "file")


def test_ha_cf_that_lists_only_the_peer_works_on_both_nodes() -> None:
    saved = with_ha_cf(f"ucast eth0 10.0.0.2\nnode {HERE} n2\n")
    node = plan_restore(saved, machine("n2", replace(ETH0, address="10.0.0.2")), {}, "file")
    assert [link.address for link in node.config.links] == ["10.0.0.2", "10.0.0.1"]


@pytest.mark.parametrize(
    ("backup", "name", "text"),
    [
        (SMALL, "n3", "the host name n3 does not match"),
        (replace(SMALL, cib=b"<cib"), HERE, "cib.xml"),
        (replace(SMALL, cib=CIB.replace(b"<constraints/>", b"<nonsense/>")), HERE, "not a valid configuration"),
        (replace(SMALL, files=SMALL.files[:1]), HERE, "ha.cf or authkeys has errors"),
        (replace(SMALL, files=SMALL.files[1:]), HERE, "ha.cf or authkeys has errors"),
        (
            replace(SMALL, files=(*SMALL.files, SavedFile("state", "heartbeat.state", b"", 0o600))),
            HERE,
            "does not need",
        ),
    ],
)
def test_backup_unusable_on_this_machine_is_rejected(backup: Backup, name: str, text: str) -> None:
    with pytest.raises(Failure, match=text):
        plan_restore(backup, machine(name), {}, "file")


def repacked(change: dict[str, bytes | None], kind: bytes = tarfile.REGTYPE) -> bytes:
    with tarfile.open(fileobj=io.BytesIO(to_bytes(SMALL))) as tar:
        members = {member.name: tar.extractfile(member).read() for member in tar} | change
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as tar:
        for name, data in members.items():
            if data is not None:
                member = tarfile.TarInfo(name)
                member.size, member.type = len(data), kind if name in change else tarfile.REGTYPE
                tar.addfile(member, io.BytesIO(data))
    return packed.getvalue()


@pytest.mark.parametrize(
    ("data", "text"),
    [
        (b"", "is not a cluster backup"),
        (CIB, "is not a cluster backup"),
        (gzip.compress(CIB), "is not a cluster backup"),
        (to_bytes(SMALL)[:-3], "is damaged"),
        (repacked({"backup.json": None}), "backup.json is missing"),
        (repacked({"backup.json": b"{}"}), "pacekeeper_backup"),
        (repacked({"backup.json": json.dumps({"pacekeeper_backup": 2}).encode()}), "Install the version that created"),
        (repacked({"config/authkeys": None}), "'config/authkeys' is missing"),
        (repacked({"cib.xml": CIB + b" "}), "checksum of 'cib.xml' does not match"),
        (repacked({}), "checksum of the resources' files does not match"),
        (repacked({"config/more": b""}), "unlisted file 'config/more'"),
        (repacked({"config/../../more": b""}), "not a regular file with a path inside"),
        (repacked({"/more": b""}), "not a regular file with a path inside"),
        (repacked({"config/authkeys": b""}, tarfile.SYMTYPE), "not a regular file with a path inside"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_invalid_or_incomplete_archive_is_rejected(data: bytes, text: str) -> None:
    with pytest.raises(Failure, match=text):
        from_bytes(data, "file")


def test_every_corrupted_byte_is_detected() -> None:
    data = to_bytes(SMALL)
    for place in range(len(data)):
        try:
            read = from_bytes(data[:place] + bytes([data[place] ^ 0x10]) + data[place + 1 :], "file")
        except Failure:
            continue
        assert read == SMALL  # gzip's head has a time and a system's name


def test_oversized_backup_is_neither_written_nor_read(monkeypatch: pytest.MonkeyPatch) -> None:
    large = replace(SMALL, files=(*SMALL.files, SavedFile("config", "large", bytes(2 << 20), 0o600)))
    data = to_bytes(large)
    monkeypatch.setattr(archive, "BYTES_MAX", 1 << 20)
    with pytest.raises(Failure, match="the largest file is config/large"):
        to_bytes(large)
    with pytest.raises(Failure, match="is larger than 1 MiB"):
        from_bytes(data, "file")


class Stopped(FileBackend):
    """A machine whose cluster does not run."""

    live = True

    def client(self):
        raise BackendError(102, "not connected")


@pytest.fixture
def crm(old: Path, monkeypatch: pytest.MonkeyPatch, no_systemd):
    """Enter a line on the old node; returns whether it succeeded, and what it said."""
    for name, value in directories(old).environment().items():
        monkeypatch.setenv(name, value)
    take = creation.create_backup
    monkeypatch.setattr(creation, "create_backup", lambda document, places: take(document, places, old))
    monkeypatch.setattr(procedures, "other_software", lambda **_: ())

    def entered(line: str) -> tuple[bool, str]:
        said = io.StringIO()
        session = ShellSession(
            Stopped("/nonexistent"), display="plain", out_stream=said, err_stream=said, line_number=1
        )
        session.path = [LEVEL]
        return run_line(session, line), said.getvalue()

    return entered


def test_backup_of_a_stopped_node_is_private_and_overwrites_only_backups(crm, old: Path, tmp_path) -> None:
    file, before = tmp_path / "cluster.tar.gz", files_of(old)
    assert "/usr/local/lib/pager\n" in crm(f"cluster backup {file} --dry-run")[1]
    assert not file.exists()
    file.write_text("notes")
    assert "exists and is not a backup" in crm(f"cluster backup {file}")[1]
    assert file.read_text() == "notes"
    for force in ("-F", ""):
        file.chmod(0o644)
        done, said = crm(f"cluster backup {force} {file}")
        assert (done, file.stat().st_mode & 0o777) == (True, 0o600)
        assert "another node may have a newer configuration" in said
    assert b'id="pager"' in creation.read(file).cib
    assert files_of(old) == before


def test_backup_fails_if_a_secret_is_missing(crm, old: Path, tmp_path: Path) -> None:
    (old / "var/lib/pacekeeper/secrets/own/password").unlink()
    done, said = crm(f"cluster backup {tmp_path}/file")
    assert (done, "no value for the secret parameter password of own" in said, (tmp_path / "file").exists()) == (
        False,
        True,
        False,
    )


@pytest.mark.parametrize("force", ["-y", "-F"])
def test_restore_is_refused_while_a_node_of_the_same_name_is_running(
    crm, old: Path, tmp_path, monkeypatch, force
) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    saved = with_ha_cf(f"keepalive 20ms\nudpport {port}\nucast lo 127.0.0.1\nnode {HERE} n2\n")
    creation.write(saved, tmp_path / "file")
    loopback = machine(interface=Interface("lo", "127.0.0.1", 8, 1500))
    monkeypatch.setattr(procedures, "this_machine", lambda: loopback)
    namesake = Member(HERE, 1)
    beat = msgspec.msgpack.encode(Heartbeat(namesake, 1, "active", None, 0, 0, 0, (), True, "up"))
    datagram = DatagramSealer(plan_restore(saved, loopback, {}, "").keys, namesake, bytes(16)).seal(beat)
    open_links = running_node_detection.open_links

    def with_a_heartbeat(*arguments):
        links = open_links(*arguments)
        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            sender.sendto(b"of another cluster", ("127.0.0.1", port))
            sender.sendto(datagram, ("127.0.0.1", port))
        return links

    monkeypatch.setattr(running_node_detection, "open_links", with_a_heartbeat)
    monkeypatch.setattr(running_node_detection, "_BEATS", 50)
    before = files_of(old)
    done, said = crm(f"cluster restore {force} {tmp_path}/file")
    assert (done, f"another machine named {HERE} is running" in said, files_of(old)) == (False, True, before)


@pytest.mark.parametrize(
    ("line", "text"),
    [
        ("backup", "FILE is missing"),
        ("backup one two", "unexpected argument 'two'"),
        ("restore --all file", "Unknown option --all"),
        ("restore file 10.0.0.1", "expected a node's old and new address"),
        ("restore file 10.0.0.1=10.0.0.3 10.0.0.2=10.0.0.3", "each address may be given only once"),
        ("restore /nonexistent", "cannot read /nonexistent"),
    ],
)
def test_invalid_arguments_are_reported(crm, line: str, text: str) -> None:
    done, said = crm(f"cluster {line}")
    assert (done, text in said) == (False, True), said


def test_ipv6_cluster_is_restored_in_another_network() -> None:
    text = f"ucast6 eth0 fd00::2\nnode {HERE} n2\n".encode()
    origin = replace(SMALL.origin, interfaces=(Interface("eth0", "fd00::1", 64, 1500),))
    backup = replace(SMALL, origin=origin, files=(replace(SMALL.files[0], content=text), SMALL.files[1]))
    here = Machine(HERE, "1", 0, (ETH0, Interface("ens3", "fd11::1", 64, 1500)))
    node = plan_restore(backup, here, {"fd00::1": "fd11::1", "fd00::2": "fd11::2"}, "saved")
    assert [(link.device, link.address) for link in node.config.links] == [("ens3", "fd11::2"), ("ens3", "fd11::1")]
    assert node.findings == ()
    (finding,) = plan_restore(backup, here, {}, "saved").findings
    assert finding.text.endswith("link on eth0, but this machine has no such interface with an IPv6 address")


def test_corosync_files_are_restored_with_current_addresses(old: Path, tmp_path: Path, no_systemd) -> None:
    conf = with_node(new_conf("shop", HERE, ["10.0.0.1"]), "n2", {0: "10.0.0.2"})
    of_ring = {
        "etc/ha.d/ha.cf": b"engine corosync\n",
        "etc/corosync/authkey": b"k",
        "etc/corosync/qdevice/net/db": b"c",
    }
    for name, data in (of_ring | {"etc/corosync/corosync.conf": conf.encode(), "etc/corosync/qnetd/db": b"-"}).items():
        (old / name).parent.mkdir(parents=True, exist_ok=True)
        (old / name).write_bytes(data)
    compatibility_units.place(old, keeps_corosync=True)
    saved = from_bytes(to_bytes(creation.create_backup(Document.from_bytes(CIB), directories(old), old)), "file")
    assert "corosync" in saved.origin.packaged.values()
    there = machine(interface=replace(ETH0, address="10.0.0.2"))
    assert (
        "the address 10.0.0.1, which this machine does not have"
        in plan_restore(saved, there, {}, "file").findings[0].text
    )
    with pytest.raises(Failure, match=r"no node with the address 10\.9\.9\.9"):
        plan_restore(saved, there, {"10.9.9.9": "10.0.0.2"}, "file")

    node = plan_restore(saved, there, {"10.0.0.1": "10.0.0.2", "10.0.0.2": "10.0.0.1"}, "file")
    assert (node.findings, node.ring.addresses) == ((), {HERE: ("10.0.0.2",), "n2": ("10.0.0.1",)})
    new = tmp_path / "new"
    directories(new).state.mkdir(parents=True)
    record_engine(directories(new).state, "heartbeat")
    restoring.restore(node.files, saved.origin, directories(new), print, new, node.config.engine)
    JoinFiles(directories(new)).commit()
    assert recorded_engine(directories(new).state) == "corosync"
    back = {name: data for name, data in files_of(new).items() if not name.endswith(("cib.xml", "engine"))}
    assert back.pop("etc/corosync/corosync.conf") == content(node.files, "etc/corosync/corosync.conf")
    assert back.pop("var/lib/pacekeeper/node-name") == f"{HERE}\n".encode()
    del back["var/lib/pacekeeper/node-name.origin"]
    assert back == ON_THE_MACHINE | of_ring


def test_scripts_imported_from_keepalived_are_restored(old: Path) -> None:
    text = """
        vrrp_script alive { script "/bin/sh /opt/alive.sh /var/log/alive" }
        vrrp_instance web.1 {
            virtual_router_id 1
            virtual_ipaddress { 192.0.2.10 }
            track_script { alive }
            notify "/usr/local/bin/tell /etc/keepalived/keepalived.conf"
        }
        virtual_server 192.0.2.10 80 { real_server 10.0.0.1 80 { MISC_CHECK { misc_path /opt/asks } } }"""
    copy = WorkingCopy.from_bytes(CIB)
    proposal = propose([Source("k", text.encode())], copy)
    apply.apply_proposal(copy, proposal)
    needed = {file.path[1:]: file.text for file in proposal.files}
    needed |= dict.fromkeys(("opt/alive.sh", "opt/asks", "usr/local/bin/tell"), "#!")
    for name, data in (needed | dict.fromkeys(("etc/keepalived/keepalived.conf", "var/log/alive"), "-")).items():
        (old / name).parent.mkdir(parents=True, exist_ok=True)
        (old / name).write_text(data)
    saved = replace(creation.create_backup(copy.document, directories(old), old), origin=SMALL.origin)
    back = {file.name for file in plan_restore(saved, machine(), {}, "file").files if file.place == "machine"}
    of_resources = {name for name in needed if name.endswith((".conf", "/asks"))}
    assert back - ON_THE_MACHINE.keys() == needed.keys() - of_resources >= {"etc/sudoers.d/notify-web_1"}


def test_a_geo_site_is_restored_with_booth(old: Path, tmp_path: Path, no_systemd) -> None:
    (old / "etc/booth").mkdir()
    for name in ("booth.conf", "authkey"):
        (old / "etc/booth" / name).write_text(name)
        (old / "etc/booth" / name).chmod(0o600)
    copy = WorkingCopy.from_bytes(CIB)
    before = creation.create_backup(copy.document, directories(old), old)
    assert not any("booth" in file.name for file in before.files)
    copy.enter("primitive booth ocf:pacemaker:booth-site")
    data = to_bytes(creation.create_backup(copy.document, directories(old), old))
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        assert not any("booth" in name for name in tar.getnames()), "earlier releases reject such members"

    new = tmp_path / "new"
    node = plan_restore(replace(from_bytes(data, "file"), origin=SMALL.origin), machine(), {}, "file")
    restoring.restore(node.files, SMALL.origin, directories(new), print, new)
    assert files_of(new / "etc/booth") == files_of(old / "etc/booth")
    assert (new / "etc/booth/authkey").stat().st_mode & 0o777 == 0o600
    assert (new / "etc/systemd/system/booth@booth.service").readlink() == Path("/dev/null")


@pytest.mark.parametrize("name", ["etc/booth/../passwd", "etc/booth/..", "/etc/booth/authkey"])
def test_booth_entries_cannot_name_other_files(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(archive, "is_booth_file", lambda *_: True)
        data = to_bytes(replace(SMALL, files=(SavedFile("machine", name, b"-", 0o600),)))
    with pytest.raises(Failure, match="is damaged"):
        from_bytes(data, "file")


def test_units_in_a_backup_of_release_1_2_are_restored(tmp_path: Path, no_systemd) -> None:
    unit = SavedFile("machine", "etc/systemd/system/app@.service", b"[Unit]", 0o644)
    with tarfile.open(fileobj=io.BytesIO(to_bytes(replace(SMALL, files=(*SMALL.files, unit))))) as tar:
        contents = json.load(tar.extractfile("backup.json"))
    del contents["services"]
    data = repacked({"backup.json": json.dumps(contents).encode(), f"machine/{unit.name}": unit.content})
    node = plan_restore(from_bytes(data, "file"), machine(), {}, "file")
    restoring.restore(node.files, SMALL.origin, directories(tmp_path), print, tmp_path)
    assert (tmp_path / unit.name).read_bytes() == unit.content


def test_a_backup_with_an_ha_cf_in_utf_16_is_converted() -> None:
    files = tuple(replace(each, content=each.content.decode().encode("utf-16")) for each in SMALL.files)
    restored = from_bytes(to_bytes(replace(SMALL, files=files)), "file")
    assert content(restored.files, "ha.cf") == content(SMALL.files, "ha.cf")


def test_a_key_with_an_acl_does_not_become_readable_by_its_group(old: Path) -> None:
    os.setxattr(old / "etc/ha.d/remote/users", ACCESS, acl(os.getuid()))
    saved = creation.create_backup(Document.from_bytes(CIB), directories(old), old)
    assert [each.mode for each in saved.files if each.name == "remote/users"] == [0o600]
