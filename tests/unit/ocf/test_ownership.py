"""The rules that distinguish the machine's objects from a resource's, with mocks in place of the kernel.

tests/lab/agents/test_agent_stops.py checks the same rules against a real kernel.
"""

import os
import pwd
import subprocess
from dataclasses import replace
from pathlib import Path
from unittest.mock import MagicMock, Mock

import pytest

from ipc.system.programs import ProgramResult
from ocf import Dummy, Filesystem, IPaddr2, anything, controld, exportfs, nfsserver, nginx, routing, vmac
from ocf.agent import AgentError, Call, Exit
from ocf.lib import iproute, process_search, system_config_files, unmounting, web_server
from ocf.lib.machine_addresses import why_permanent
from ocf.lib.mount_matching import WantedMount
from ocf.lib.mounts import parse_mountinfo
from ocf.lib.netlink import Address, KernelInterface, NoSuchNamespace
from tests.unit.ocf.call import call

ADDRESS = Address("192.0.2.1", "192.0.2.1", 24, "eth0", 2, "", tentative=False, duplicate=False, first=True)
ETH0 = KernelInterface("eth0", 2, up=True, mac=bytes.fromhex("020000000001"), resolves=False)
VIP = {"ip": "192.0.2.1", "nic": "eth0", "cidr_netmask": "24"}
KEYFILE = "/etc/NetworkManager/system-connections/lan.nmconnection"


@pytest.fixture(autouse=True)
def write(tmp_path, monkeypatch):
    """Redirect the machine's configuration files to an empty directory, and return a function that writes one."""
    monkeypatch.setattr(system_config_files, "glob", Mock(glob=lambda pattern: map(str, tmp_path.glob(pattern[1:]))))
    monkeypatch.setattr("ocf.agent._DEFAULT_STATE_DIRECTORY", str(tmp_path))
    for variable in ("PACEKEEPER_CONFIG_DIR", "COROSYNC_MAIN_CONFIG_FILE"):
        monkeypatch.delenv(variable, raising=False)

    def write_file(name, text):
        path = tmp_path / name[1:]
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    return write_file


@pytest.fixture
def addresses(monkeypatch):
    present = [ADDRESS]
    kernel = MagicMock(addresses=lambda _: list(present), interface=lambda _: ETH0, remove=present.remove)
    kernel.add.side_effect = lambda *_, **__: present.append(ADDRESS)
    kernel.__enter__.return_value = kernel
    monkeypatch.setattr(IPaddr2, "Kernel", lambda _, **__: kernel)
    return present


@pytest.mark.parametrize(
    ("file", "text", "permanent"),
    [
        ("/etc/ha.d/ha.cf", "bcast eth1,eth0", True),
        ("/etc/ha.d/ha.cf", "ucast eth0 192.0.2.2", True),
        ("/etc/ha.d/ha.cf", "ucast eth0 fd00::2\n#bcast eth0\nping 192.0.2.1\nucast", False),
        ("/etc/corosync/corosync.conf", "node {\r\n\tring1_addr: 192.0.2.1\r\n}", True),
        ("/etc/hosts", f"192.0.2.1 {os.uname().nodename}", True),
        ("/etc/hosts", "192.0.2.1 service.example", False),
        ("/etc/network/interfaces", "auto eth0\niface eth0 inet static\n address 192.0.2.1/24", True),
        ("/etc/network/interfaces", "auto eth0\niface eth0:1 inet static\n address 192.0.2.1", False),
        ("/etc/network/interfaces.d/lvs", "auto lo:0\niface lo:0 inet static\n address 192.0.2.1", False),
        ("/run/systemd/network/10-netplan.network", "[Match]\nName=eth*\n[Network]\nAddress=192.0.2.1/24", True),
        ("/etc/systemd/network/lan.network", "[Network]\nAddress=192.0.2.10/24\nGateway=192.0.2.1", False),
        (KEYFILE, "address1=192.0.2.1/24,192.0.2.254", True),
        (KEYFILE, "address1=192.0.2.2/24,192.0.2.1", False),
        (KEYFILE, "autoconnect=false\naddress1=192.0.2.1/24", False),
        (KEYFILE.replace("/etc", "/run"), "address1=192.0.2.1/24", False),
        ("/etc/sysconfig/network/ifcfg-eth0", "IPADDR_1='192.0.2.1/24'", True),
        ("/etc/sysconfig/network-scripts/ifcfg-eth0", 'IPADDR=192.0.2.1\nONBOOT="no"', False),
        ("/etc/sysconfig/network-scripts/ifcfg-eth0.bak", "DEVICE=eth0\nIPADDR=192.0.2.1", False),
    ],
)
def test_configuration_files_identify_permanent_addresses(write, file, text, permanent):
    write(file, text)
    assert bool(why_permanent(ADDRESS)) == permanent


def test_link_address_is_kept_and_starts_nowhere(write, addresses):
    write("/etc/ha.d/ha.cf", "bcast eth0")
    codes = [call(IPaddr2.AGENT, action, VIP).code for action in ("monitor", "start", "stop")]
    assert (codes, addresses) == ([Exit.NOT_CONFIGURED, Exit.NOT_CONFIGURED, Exit.OK], [ADDRESS])


def test_first_address_with_another_prefix_is_kept(addresses):
    assert (call(IPaddr2.AGENT, "stop", VIP | {"cidr_netmask": "32"}).code, addresses) == (Exit.OK, [ADDRESS])


def test_address_that_a_start_added_is_always_removed(write, addresses):
    addresses.clear()
    write("/etc/ha.d/ha.cf", "bcast eth0")
    assert [call(IPaddr2.AGENT, action, VIP).code for action in ("start", "monitor", "stop")] == [Exit.OK] * 3
    assert addresses == []


def test_zone_must_agree_with_nic():
    given = {"ip": "fe80::5%eth0", "nic": "eth1"}
    assert call(IPaddr2.AGENT, "validate-all", given).code == Exit.NOT_CONFIGURED


def test_stop_succeeds_in_a_missing_namespace(monkeypatch):
    monkeypatch.setattr(IPaddr2, "Kernel", Mock(side_effect=NoSuchNamespace(2, "missing")))
    assert call(IPaddr2.AGENT, "stop", VIP).code == Exit.OK


@pytest.mark.parametrize(
    ("directory", "device", "unmounts"), [("/run", "own", False), ("/home", "typo", False), ("/home", "own", True)]
)
def test_mount_of_the_machine_is_kept(write, monkeypatch, directory, device, unmounts):
    write("/etc/fstab", "own /home tmpfs defaults")
    monkeypatch.setattr(Filesystem, "read_mounts", lambda: parse_mountinfo(f"9 1 0:9 / {directory} rw - tmpfs own rw"))
    monkeypatch.setattr(Filesystem, "find_owned_mounts", claim := Mock(return_value=None))
    said = call(Filesystem.AGENT, "stop", {"directory": directory, "device": device, "fstype": "tmpfs"})
    assert (said.code, claim.called) == (Exit.OK, unmounts)


def test_existing_route_is_kept(monkeypatch):
    monkeypatch.setattr(iproute, "ip", ip := Mock(return_value=ProgramResult(2, raw_errors=b"File exists")))
    for action in ("start", "stop"):
        assert call(routing.AGENT, action, {"routes": "10.0.0.0/8 dev eth0 proto static"}).code == Exit.OK
    assert [each.args[2] for each in ip.call_args_list] == ["prepend"]


def test_interface_of_another_type_is_kept(monkeypatch):
    monkeypatch.setattr(vmac, "_interface", lambda _: replace(ETH0, up=False, kind="bond"))
    monkeypatch.setattr(iproute, "change", change := Mock())
    assert call(vmac.AGENT, "stop", {"name": "eth0", "mac": ETH0.mac.hex(":")}).code == Exit.OK
    change.assert_not_called()


def test_foreign_file_is_kept(write):
    file = write("/file", "precious")
    codes = [call(Dummy.AGENT, action, {"state": str(file)}).code for action in ("monitor", "start", "stop")]
    assert (codes, file.read_text()) == ([Exit.NOT_RUNNING, Exit.GENERIC, Exit.OK], "precious")


def test_foreign_daemon_is_kept(monkeypatch, tmp_path):
    monkeypatch.setattr(controld, "LOCKSPACES", tmp_path)
    monkeypatch.setattr("ocf.processes.end", end := Mock(return_value=[]))
    assert call(controld.AGENT, "stop", {"daemon": str(Path("/proc/self/exe").resolve())}).code == Exit.OK
    assert end.call_args.args[0] == []


def test_permanent_export_is_kept(write, monkeypatch):
    write("/etc/exports", "/shared *(ro)")
    monkeypatch.setattr(exportfs, "ETAB", write("/etab", "/shared\t*(ro,sync)\n"))
    monkeypatch.setattr(exportfs, "_exportfs", program := Mock())
    given = {"directory": "/shared", "clientspec": "*", "fsid": "7", "rmtab_backup": "none"}
    assert call(exportfs.AGENT, "stop", given).code == Exit.OK
    program.assert_not_called()


def test_invalid_resource_keeps_the_nfs_server(monkeypatch, tmp_path):
    monkeypatch.setattr(nfsserver, "_RUNTIME", tmp_path)
    monkeypatch.setattr(nfsserver, "_is_installed", lambda: True)
    monkeypatch.setattr(nfsserver, "read_mounts", list)
    monkeypatch.setattr(nfsserver, "nfs_lock_recovery", Mock())
    monkeypatch.setattr(nfsserver, "_stop_units", stop := Mock())
    assert call(nfsserver.AGENT, "stop", {"nfs_shared_infodir": "relative"}).code == Exit.OK
    stop.assert_not_called()


def test_start_does_not_overwrite_a_foreign_pid_file(write, monkeypatch):
    monkeypatch.setattr(anything, "_launch", Mock(side_effect=AssertionError("started")))
    given = {"binfile": "/bin/true", "pidfile": str(write("/other.pid", str(os.getpid())))}
    assert "belongs to another program" in call(anything.AGENT, "start", given).errors


@pytest.mark.parametrize(("running", "stopped"), [("own.conf", True), ("system.conf", False)])
def test_web_server_with_another_configuration_is_kept(write, monkeypatch, tmp_path, running, stopped):
    main = Mock(title=lambda: f"nginx: master process nginx -c {write(f'/{running}', '')}")
    found = web_server.RunningServer(Mock(pid=-1), tmp_path / "pid", "/usr/sbin/nginx", "http://127.0.0.1")
    monkeypatch.setattr(web_server, "_server_from_pidfile", lambda *_: found)
    monkeypatch.setattr(web_server, "process_table", Mock(find=lambda _: main))
    monkeypatch.setattr("ocf.processes.end", end := Mock(return_value=[]))
    said = call(nginx.AGENT, "stop", {"httpd": "/bin/true", "configfile": str(write("/own.conf", ""))})
    assert (said.code, end.called) == (Exit.OK, stopped)


@pytest.mark.parametrize(("options", "claimed"), [("defaults", False), ("noauto", True)])
def test_boot_mount_of_the_same_disk_is_kept(write, monkeypatch, options, claimed):
    write("/etc/fstab", f"disk /home ext4 {options}")
    view = Mock(
        is_ours=True, mounts=parse_mountinfo("8 1 8:1 / /home rw - ext4 disk rw\n9 1 8:1 / /data rw - ext4 disk rw")
    )
    monkeypatch.setattr(unmounting, "all_mount_tables", lambda: [view])
    monkeypatch.setattr("ocf.lib.block_devices.disk_types", lambda: {"ext4"})
    claim = unmounting.find_owned_mounts("/data", WantedMount("disk", "ext4", bind=False), "/")
    assert [claim.covers(view, mount) for mount in view.mounts] == [claimed, True]


def test_marked_address_is_removed_without_a_state_file(write, addresses):
    addresses[0] = replace(ADDRESS, marked=True)
    write("/etc/ha.d/ha.cf", "bcast eth0")
    assert (call(IPaddr2.AGENT, "stop", VIP).code, addresses) == (Exit.OK, [])


def test_start_removes_an_address_that_is_neither_marked_nor_recorded(write, addresses, monkeypatch):
    addresses.clear()
    write("/etc/ha.d/ha.cf", "bcast eth0")
    monkeypatch.setattr(IPaddr2, "write_state", Mock(side_effect=AgentError(Exit.GENERIC, "no space")))
    assert (call(IPaddr2.AGENT, "start", VIP).code, addresses) == (Exit.GENERIC, [])


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can start a process as another user")
@pytest.mark.parametrize(
    ("cgroup", "is_ours"),
    [
        ("0::/user.slice/user-4711.slice/session-4711.scope", False),
        ("0::/user.slice/user-4711.slice/user@4711.service/system.slice/heartbeat.service", False),
        ("1:name=systemd:/system.slice/other.service\n0::/", False),
        ("0::/system.slice/heartbeat.service", True),
        ("0::/", True),
    ],
)
def test_mark_of_another_user_counts_only_in_the_clusters_cgroup(tmp_path, monkeypatch, cgroup, is_ours):
    own, read = Call({}, {"OCF_RESOURCE_INSTANCE": "own"}), process_search.ProcessInfo.read
    monkeypatch.setattr(process_search.Entry, "read", lambda it, name: cgroup if name == "cgroup" else read(it, name))
    mark = process_search.marker(own, "anything")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, preexec_fn=mark, user=4711, start_new_session=True):
        assert bool(process_search.marked(own, "anything")) is is_ours
        given = {"binfile": "/bin/cat", "pidfile": str(tmp_path / "pid"), "user": "root"}
        probe = call(anything.AGENT, "monitor", given, OCF_RESOURCE_INSTANCE="own")
        assert probe.code == (Exit.GENERIC if is_ours else Exit.NOT_RUNNING)


def test_mark_identifies_only_the_resources_process(tmp_path):
    own, other = (Call({}, {"OCF_RESOURCE_INSTANCE": name}) for name in ("own", "other"))
    mark = process_search.marker(own, "anything")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, preexec_fn=mark) as child:
        assert [each.pid for each in process_search.marked(own, "anything")] == [child.pid]
        assert process_search.marked(other, "anything") == []
        given = {"binfile": "/bin/cat", "pidfile": str(tmp_path / "pid"), "user": pwd.getpwuid(os.getuid()).pw_name}
        assert call(anything.AGENT, "monitor", given, OCF_RESOURCE_INSTANCE="own").code == Exit.OK
