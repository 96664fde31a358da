"""Test the exportfs agent with the real exportfs(8).

No kernel NFS server is available, so ordinary files replace /proc/fs/nfsd and no client mounts an export.
"""

import os
import shutil
from collections.abc import Iterator

import pytest

from tests.lab.agent_room import room
from tests.lab.warm_agents import WarmAgents, warm_agents

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: network and mount namespaces"),
    pytest.mark.skipif(shutil.which("exportfs") is None, reason="exportfs is not installed (nfs-kernel-server)"),
]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[WarmAgents]:
    """A room for all tests, with tables of its own; each leaves it without exports."""
    with room(tmp_path_factory.mktemp("nfs")) as made:
        made.run("ip link set lo up; mount -t tmpfs nfs /var/lib/nfs; touch /var/lib/nfs/etab /var/lib/nfs/rmtab")
        made.run(f"mkdir {made.path}/a {made.path}/b; mount -t tmpfs a {made.path}/a; mount -t tmpfs b {made.path}/b")
        made.run(
            f"echo '127.0.0.5 long.name.example short' >{made.path}/hosts; mount --bind {made.path}/hosts /etc/hosts"
        )
        with warm_agents(made) as agents:
            yield agents


def export(server: WarmAgents, names: str = "a", **more: str) -> dict[str, str]:
    directories = " ".join(f"{server.place.path}/{name}" for name in names.split())
    return {"directory": directories, "clientspec": "10.0.0.0/24", "fsid": "7", "options": "rw", **more}


def codes(server: WarmAgents, actions: str, parameters: dict[str, str]) -> list[int]:
    return [server.call("exportfs", action, parameters).code for action in actions.split()]


def table(server: WarmAgents) -> list[str]:
    """Directory, client and fsid of every export."""
    lines = server.place.run("cat /var/lib/nfs/etab").replace(f"{server.place.path}/", "").splitlines()
    return sorted(f"{line.partition('(')[0]} {line.partition('fsid=')[2].partition(',')[0]}" for line in lines)


@pytest.mark.parametrize("client", ["10.0.0.0/24", "*", "fd00::/64", "[fd00::5]", "short", "127.0.0.5", "@group"])
def test_start_monitor_and_stop(server: WarmAgents, client: str) -> None:
    parameters = export(server, clientspec=client)
    assert codes(server, "validate-all monitor stop start start monitor", parameters) == [0, 7, 0, 0, 0, 0]
    assert len(table(server)) == 1
    assert codes(server, "stop stop monitor", parameters) == [0, 0, 7]
    assert table(server) == []


def test_several_directories_get_consecutive_fsids(server: WarmAgents) -> None:
    parameters = export(server, "a b", options="ro,fsid=99,no_subtree_check")
    assert codes(server, "start monitor", parameters) == [0, 0]
    assert table(server) == ["a\t10.0.0.0/24 7", "b\t10.0.0.0/24 8"]
    server.place.run(f"exportfs -u 10.0.0.0/24:{server.place.path}/b")
    assert server.call("exportfs", "monitor", parameters).reason == (
        f"only some exports are active: {server.place.path}/b is not exported to 10.0.0.0/24"
    )
    assert codes(server, "stop monitor", parameters) == [0, 7]
    assert table(server) == []


def test_other_exports_are_left_alone(server: WarmAgents) -> None:
    other = export(server, clientspec="192.168.0.0/16", fsid="8")
    assert server.call("exportfs", "start", other, OCF_RESOURCE_INSTANCE="other").code == 0
    assert codes(server, "monitor start stop monitor", export(server)) == [7, 0, 0, 7]
    assert table(server) == ["a\t192.168.0.0/16 8"]
    assert server.call("exportfs", "stop", other, OCF_RESOURCE_INSTANCE="other").code == 0


def test_stop_finds_the_exports_after_the_parameters_change(server: WarmAgents) -> None:
    for wrong in ({}, export(server, "gone", clientspec="10.1.0.0/16", fsid=",")):
        assert codes(server, "start", export(server)) == [0]
        assert codes(server, "stop", wrong) == [0]
        assert table(server) == []


def test_nfsv3_client_list_moves_with_the_directory(server: WarmAgents) -> None:
    parameters = export(server)
    assert codes(server, "start", parameters) == [0]
    line = f"10.0.0.9:{server.place.path}/a:0x00000001"
    server.place.run(f"echo '{line}' >/var/lib/nfs/rmtab")
    assert codes(server, "monitor stop", parameters) == [0, 0]
    server.place.run(": >/var/lib/nfs/rmtab")  # the next node knows nobody
    assert codes(server, "start start stop", parameters) == [0, 0, 0]
    assert server.place.run("cat /var/lib/nfs/rmtab").splitlines() == [line]


def test_stop_releases_locks_and_warns_if_its_timeout_is_below_the_lease_time(server: WarmAgents) -> None:
    server.place.run("mount -t tmpfs stand-in /proc/fs/nfsd && cd /proc/fs/nfsd && touch unlock_filesystem")
    server.place.run("echo 90 >/proc/fs/nfsd/nfsv4leasetime")
    parameters = export(server, wait_for_leasetime_on_stop="1")
    assert codes(server, "start", parameters) == [0]
    assert server.call("exportfs", "stop", parameters, OCF_RESKEY_CRM_meta_timeout="1500").code == 0
    assert server.said == "the stop timeout is too short to wait 92 s for NFSv4 leases to expire\n"
    assert server.place.run("cat /proc/fs/nfsd/unlock_filesystem") == f"{server.place.path}/a\n"
    server.place.run("umount /proc/fs/nfsd")


@pytest.mark.parametrize(
    ("wrong", "code", "reason"),
    [
        ({"directory": "/nowhere"}, 5, "parameter directory: /nowhere is not a directory on this node"),
        ({"directory": ""}, 6, "parameter directory is required"),
        ({"fsid": "1,2"}, 6, "parameter fsid: '1,2' is not a number, a UUID or 'root'"),
        ({"directory": "/tmp /usr", "fsid": "root"}, 6, "parameter fsid: 'root' must be a number when several"),
        ({"clientspec": "10.0.0.0/24 10.1.0.0/24"}, 6, "parameter clientspec: specify only one host"),
        ({"clientspec": "nobody.invalid"}, 1, "/a to nobody.invalid: exportfs: Failed to resolve"),
        ({"options": "rw,nonsense"}, 1, 'unknown keyword "nonsense"'),
    ],
)
def test_invalid_export_fails_with_a_reason(server: WarmAgents, wrong: dict[str, str], code: int, reason: str) -> None:
    parameters = export(server) | wrong
    refused = server.call("exportfs", "start", parameters)
    assert refused.code == code
    assert reason in refused.reason
    assert codes(server, "stop", parameters) == [0]
    assert table(server) == []
