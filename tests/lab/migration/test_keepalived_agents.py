"""Test the track, routing, vmac and ipvs agents in private namespaces."""

import os
import shutil
from collections.abc import Iterator

import pytest

from lab.namespaces.lab import available
from tests.lab.agent_room import Result, Room, room

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long(
        seconds=15, watches=("ocf/track.py", "ocf/routing.py", "ocf/vmac.py", "ocf/lib/virtual_mac_probe.py")
    ),
]
VMAC = {"nic": "eth0", "name": "vrrp.7", "mac": "00:00:5e:00:01:07"}


@pytest.fixture
def here(tmp_path) -> Iterator[Room]:
    """eth0 with a neighbour at its other end, and an attrd_updater that writes down its calls."""
    if reason := available():
        pytest.skip(reason)
    with room(tmp_path) as made:
        (tmp_path / "attrd_updater").write_text(f'#!/bin/sh\necho "$3" >>{tmp_path}/told\n')
        (tmp_path / "attrd_updater").chmod(0o755)
        made.run(
            "mount -t tmpfs run /run; ip netns add other; ip link add name eth0 type veth peer name eth0 netns other\n"
            "for at in '1 ' '2 -n other'; do ip ${at#? } link set dev eth0 up\n"
            "ip ${at#? } address add 192.0.2.${at%% *}/24 dev eth0\n"
            "ip ${at#? } address add 2001:db8::${at%% *}/64 dev eth0 nodad; done"
        )
        yield made


def look(here: Room, action: str = "monitor", interval: str = "1000", **parameters: str) -> str:
    """What the cluster is told by one action of track."""
    (here.path / "told").write_text("")
    more = {"type": "track", "HA_SBIN_DIR": str(here.path), "OCF_RESKEY_CRM_meta_interval": interval}
    assert here.agent(action, {"name": "well", **parameters}, **more) == Result(0, "")
    return (here.path / "told").read_text().strip().removeprefix("--").removeprefix("update=")


def test_track_applies_rise_and_fall_and_reports_only_changes(here: Room) -> None:
    given = {"script": f"test -e '{here.path}/all well'", "rise": "2", "fall": "3"}
    told = [look(here, "start", **given)]
    for good in (1, 0, 1, 1, 0, 0, 0):
        here.run(f"{'touch' if good else 'rm -f'} '{here.path}/all well'")
        told.append(look(here, **given))
    assert told == ["0", "", "", "", "1", "", "", "0"]
    assert [look(here, interval="0", **given), look(here, "stop", script="'")] == ["0", "delete"]


@pytest.mark.parametrize(
    ("given", "value"),
    [
        ({"script": "sleep 100", "timeout": "1"}, "0"),
        ({"script": "/no/such/program"}, "0"),
        ({"script": "sh -c 'test $(id -un) = nobody'", "user": "nobody"}, "1"),
        ({"script": "true", "init_fail": "true", "rise": "2"}, "0"),
        ({"interface": "eth0"}, "1"),
        ({"interface": "eth0", "ip_version": "4", "virtual_ips": "192.0.2.10"}, "1"),
        ({"interface": "eth0", "ip_version": "4", "virtual_ips": "192.0.2.1"}, "0"),
        ({"interface": "eth0", "ip_version": "6"}, "1"),
        ({"interface": "eth9"}, "0"),
        ({"process": "sleep", "quorum": "3"}, "1"),
        ({"process": "sleep", "quorum_max": "2"}, "0"),
        ({"process": "slee"}, "0"),
        ({"process": "sleep 10"}, "0"),
        ({"process": "sleep 10", "param_match": "initial"}, "1"),
        ({"file": "/no/such/file", "missing": "3", "multiplier": "-100"}, "-300"),
    ],
)
def test_track_reports_the_initial_value(here: Room, given: dict[str, str], value: str) -> None:
    assert look(here, "start", **given) == value


def test_track_rejects_a_reserved_name_only_in_validation(here: Room) -> None:
    given = {"name": "maintenance", "file": "/no/such/file"}
    assert "controls the whole node" in here.agent("validate-all", given, type="track").reason
    assert look(here, "start", **given) == "0"


@pytest.mark.parametrize("fault", ["ip address flush dev eth0", "ip link set dev eth0 down"])
def test_routing_retries_a_route_until_the_network_is_back(here: Room, fault: str) -> None:
    given = {"routes": "10.1.0.0/16 via 192.0.2.2; 10.2.0.0/16 dev eth0 src 192.0.2.1", "retry_unreachable": "true"}
    here.run(fault)
    assert here.agent("start", given, type="routing").code == 0
    here.run("ip link set dev eth0 up; ip address replace 192.0.2.1/24 dev eth0")
    assert here.agent("monitor", given, type="routing", OCF_RESKEY_CRM_meta_interval="5000").code == 0
    assert here.run("ip route").count(".0.0/16") == 2
    assert here.agent("start", {**given, "routes": "10.3.0.0/16 nonsense"}, type="routing").code == 1


def test_routing_start_is_idempotent_and_stop_keeps_the_hosts_routes(here: Room) -> None:
    given = {
        "routes": "default via 192.0.2.2; 10.1.0.0/16 nexthop via 192.0.2.2 nexthop via 192.0.2.3; fd00::/8 dev eth0",
        "rules": "from 192.0.2.10 table 7 preference 9; inet6 fwmark 1 table 7 preference 9",
    }
    show = "for family in -4 -6; do ip $family route | grep -v fe80; ip $family rule; done"
    here.run("ip route add default via 192.0.2.2")
    before = here.run(show)
    assert [here.agent(action, given, type="routing").code for action in ("monitor", "start", "start")] == [7, 0, 0]
    assert [here.run(show).count(text) for text in ("default via", "nexthop", "fd00::/8", "lookup 7")] == [2, 2, 1, 2]
    assert here.agent("stop", {"routes": "changed meanwhile"}, type="routing").code == 0
    assert here.run(show) == before
    wrong = {"routes": "10.2.0.0/16 dev eth0; 10.3.0.0/16 dev eth9"}
    assert 'Cannot find device "eth9"' in here.agent("start", wrong, type="routing").reason
    assert (here.agent("stop", wrong, type="routing").code, here.run(show)) == (0, before)


@pytest.mark.parametrize("witness", ["192.0.2.2", "2001:db8::2"])
@pytest.mark.parametrize("direction", ["ingress", "egress"])
def test_vmac_distinguishes_a_filtered_mac_address_from_a_silent_neighbour(
    here: Room, witness: str, direction: str
) -> None:
    def start(asked: str) -> Result:
        result = here.agent("start", {**VMAC, "witnesses": asked}, type="vmac", timeout="4000")
        assert here.agent("stop", VMAC, type="vmac").code == 0
        assert here.run("ip link show type macvlan; cat /proc/sys/net/ipv4/conf/eth0/arp_ignore") == "0\n"
        return result

    assert start(witness) == Result(0, "")
    field = "saddr" if direction == "ingress" else "daddr"
    here.run(
        f"ip netns exec other nft 'add table netdev t; add chain netdev t c {{ type filter hook {direction} "
        f"device eth0 priority 0; }}; add rule netdev t c ether {field} {VMAC['mac']} drop'"
    )
    assert f"a switch drops frames from {VMAC['mac']}" in start(witness).reason
    assert start(f"{witness}0") == Result(0, "")


def test_vmac_does_not_change_an_unrelated_interface(here: Room) -> None:
    given = {**VMAC, "name": "eth0"}
    assert [here.agent(action, given, type="vmac").code for action in ("monitor", "start", "stop")] == [7, 1, 0]
    assert "192.0.2.1/24" in here.run("ip address show dev eth0")


def test_missing_ipvs_support_is_reported(here: Room) -> None:
    if os.path.exists("/lib/modules") or os.path.exists("/proc/net/ip_vs") or not shutil.which("keepalived"):
        pytest.skip("needs keepalived, and a kernel without IPVS")
    given = {"config": str(here.path / "ipvs.conf")}
    (here.path / "ipvs.conf").write_text(
        "virtual_server 192.0.2.1 80 {\n protocol TCP\n real_server 192.0.2.2 80 {\n }\n}\n"
    )
    assert here.agent("start", given, type="ipvs") == Result(
        5, "the kernel does not support IPVS: cannot load the ip_vs module"
    )
    assert [here.agent(action, given, type="ipvs").code for action in ("stop", "monitor")] == [0, 7]
