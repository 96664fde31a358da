"""Run each built-in agent and its upstream namesake through the same steps, on identical machines.

After every action, the exit codes and the state of the machines must be equal. A deliberate difference has a reason,
and pins our own result instead. PACEKEEPER_UPSTREAM_OCF_ROOT selects another version of the upstream agents.
"""

import os
import shlex
import shutil
from pathlib import Path
from typing import NamedTuple

import pytest

from ocf import PROVIDERS
from tests.lab.agent_room import UPSTREAM, room
from tests.lab.agent_stop_cases import CASES as STOP_CASES
from tests.lab.warm_agents import warm_agents

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root to create namespaces"),
    pytest.mark.long(seconds=3, watches=("ocf/",)),
]

MACHINE = r"""
mount -t tmpfs run /run; mount -t sysfs sysfs /sys; mount -t tmpfs fs /proc/fs
for place in /var/log/nginx /var/lib/nginx /var/lib/nfs; do [ ! -d $place ] || mount -t tmpfs private $place; done
mkdir /run/upper /run/work; mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work etc /etc
mkdir /run/bin /run/attributes /run/data /run/own /run/lock; echo precious >/run/own/file
echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad; ip link set lo up
script() { printf '#!/bin/sh\n%s\n' "$2" >/run/bin/$1; chmod +x /run/bin/$1; }
script await 'until ip link show $1 | grep -q "state $2"; do sleep 0.02; done'
for n in 0 1; do
    ip link add eth$n type veth peer name peer$n
    for end in eth peer; do ip link set $end$n addrgenmode none; ip link set $end$n up; done
done
/run/bin/await eth0 UP; /run/bin/await eth1 UP
ip address add 192.0.2.1/24 brd + dev eth0; ip address add fd00::1/64 dev eth0 nodad
ip address add 198.51.100.1/24 brd + dev eth1
for name in modprobe systemctl logger crm_attribute crm_master; do script $name true; done
script attrd_updater 'cd /run/attributes; while [ $# -gt 0 ]; do case $1 in
    -n|--name) name=$2;; -[UBv]|--update*) verb=set value=$2;; -D|--delete) verb=delete;; esac; shift; done
    case $verb in set) echo "$value" >"$name";; delete) rm -f "$name";;
    *) [ -e "$name" ] && echo "name=\"$name\" host=\"here\" value=\"$(cat "$name")\"";; esac'
script smartctl 'read verdict degrees </run/drive; echo "SMART support is: Enabled"
    echo "SMART overall-health self-assessment test result: $verdict"
    echo "194 Temperature_Celsius     0x0022   036   045   000    Old_age   Always       -       $degrees"'
"""
STATE = r"""
ip -o address | cut -d' ' -f2-; ip addrlabel; ip -4 route; ip -6 route
grep ' /run/data' /proc/self/mounts | sed 's/loop[0-9]*/loop/'; cat /var/lib/nfs/etab /run/signals 2>/dev/null || true
ss -Hltn | awk '{print "listening", $4}'; ps -eo args= | grep '^/bin/slee[p]' || true
cd /run/attributes; grep -r . | sed -E 's/^(ram_free|free_swap|root_free):.*/\1/; /^cpu_load/d'
"""
"""Prints the state of the machine, without the values that change by themselves."""
LIFE = "probe; start; monitor; stop; probe"
DETACHED = ("sh", "-c", 'exec "$0" "$@" >>/run/output 2>&1')
"""Keeps an agent's background processes from holding the test's pipes open."""
ACTIONS = ("probe", "start", "monitor", "stop", "promote", "demote", "migrate_to", "migrate_from", "reload")


class Case(NamedTuple):
    agent: str
    parameters: str
    shows: str = ""
    """Text that the state must contain after one of our actions."""
    setup: str = ""
    steps: str = LIFE
    """Shell commands, and actions with optional changes to the parameters."""
    codes: str = "70007"
    """Our exit codes, one digit per action."""
    differs: str = ""
    """The reason why some or all upstream versions behave differently."""
    needs: str = ""
    """A word that the upstream agent contains if it is recent enough for the comparison."""


def address(parameters: str, *more: str, **named: str) -> Case:
    return Case("IPaddr2", f"arp_count=1 arp_bg=true lvs_ipv6_addrlabel=false {parameters}", *more, **named)


WIDE = "ip address add 192.0.0.1/16 brd + dev eth1"
TMPFS = "device=t directory=/run/data fstype=tmpfs"
BUSY = """(cd /run/data; trap 'echo got USR1 >/run/signals; exit' USR1; trap '' TERM; mkfifo /run/never
    exec 3<>/run/never; touch /run/ready; read line <&3) >/dev/null 2>&1 &
    until [ -e /run/ready ]; do sleep 0.02; done""".replace("; ", "\n")
DISK = "truncate -s 8M /run/disk; mkfs.ext4 -q /run/disk"
EXPORTABLE = f"{DISK}; mount -o loop /run/disk /run/data; touch /var/lib/nfs/etab /var/lib/nfs/rmtab"
CLONE = "device=/run/disk directory=/run/data fstype=ext4 CRM_meta_clone_max=2 CRM_meta_clone=0"
BRIDGE = "ip link add br0 type bridge; ip link set br0 addrgenmode none"
BRIDGE += "; ip link set eth0 master br0; ip link set eth1 master br0"
NO_CARRIER = "start; ip link set peer0 down; await eth0 '.*DOWN'; monitor; probe; stop; probe"
STILL_THERE = "an address that is still configured is never reported as stopped"
RELEASED = "released clusters rely on it"
CASES = {
    "connected subnet": address("ip=192.0.2.9", "eth0 inet 192.0.2.9/24"),
    "label and dotted mask": address("ip=198.51.100.9 cidr_netmask=255.255.255.0 iflabel=web", "eth1:web"),
    "explicit broadcast": address("ip=192.0.2.9 nic=eth0:a broadcast=-", "brd 192.0.2.0"),
    "own subnet": address("ip=10.1.0.9 nic=eth1 cidr_netmask=16 broadcast=+", "10.1.0.0/16 dev eth1"),
    "no prefix route": address("ip=10.1.0.9 nic=eth1 cidr_netmask=16 broadcast=+ noprefixroute=true", "noprefixroute"),
    "longest prefix": address("ip=192.0.2.9", "eth0 inet 192.0.2.9/24", WIDE),
    "mask selects the subnet": address("ip=192.0.2.9 cidr_netmask=16", "eth1 inet 192.0.2.9/16", WIDE),
    "interface selects the subnet": address("ip=192.0.2.9 nic=eth1", "eth1 inet 192.0.2.9/16", WIDE),
    "lowest metric": address(
        "ip=10.1.0.9", "eth1 inet 10.1.0.9/24",
        "ip address add 10.1.0.1/24 brd + dev eth0 metric 200; ip address add 10.1.0.2/24 brd + dev eth1 metric 100",
        differs="older upstream versions ignore the metric"),
    "gateway route inside the subnet": address(
        "ip=192.0.2.9", "eth0 inet 192.0.2.9/24", "ip route add 192.0.2.8/29 via 198.51.100.254"),
    "protocol": address(
        "ip=192.0.2.9 proto=kernel broadcast=+", "eth0 inet 192.0.2.9/24", "ip route add 192.0.2.8/29 dev eth1",
        needs='"proto"'),
    "loopback": address("ip=127.0.0.9", "lo inet 127.0.0.9/8"),
    "copy on lo": address("ip=192.0.2.9", "eth0 inet 192.0.2.9/24", "ip address add 192.0.2.9/32 dev lo"),
    "removed by hand": address(
        "ip=192.0.2.9", steps="start; ip address del 192.0.2.9/24 dev eth0; monitor; stop", codes="070"),
    "IPv6": address("ip=FD00:0::9 nodad=true preferred_lft=0", "eth0 inet6 fd00::9/64"),
    "IPv6 copy on lo": address(
        "ip=fd00::9 cidr_netmask=64 lvs_ipv6_addrlabel=true preferred_lft=forever", "fd00::9/128 label 99",
        "ip address add fd00::9/128 dev lo nodad"),
    "link-local on two links": address(
        "ip=fe80::1 cidr_netmask=64 nic=eth0 check_link_status=false preferred_lft=forever", "eth1 inet6 fe80::1/64",
        steps="start; probe nic=eth1; start nic=eth1; stop; probe; monitor nic=eth1; stop nic=eth1", codes="0700700"),
    "link not checked": address("ip=192.0.2.9 check_link_status=false", steps=NO_CARRIER, codes="00007"),
    "link checked": address(
        "ip=192.0.2.9 check_link_status=true", steps=f"{NO_CARRIER}; start", codes="011071", differs=STILL_THERE),
    "link checked by the other name": address(
        "ip=192.0.2.9 monitor_link=true", steps=NO_CARRIER, codes="01107", differs="upstream lacks the name"),
    "link not checked by default": address("ip=192.0.2.9", steps=NO_CARRIER, codes="00007", differs=RELEASED),
    "link checked after bringing it up": address(
        "ip=198.51.100.9 nic=eth1 cidr_netmask=24 check_link_status=true", setup="ip link set eth1 down",
        differs="the link may take time to come up"),
    "interface renamed": address(
        "ip=198.51.100.9 nic=eth1", codes="0107", differs=STILL_THERE,
        steps="start; ip link set eth1 down; ip link set eth1 name new; probe; stop; probe nic=new"),
    "nic changed": address(
        "ip=192.0.2.9 nic=eth0", steps="start; probe nic=eth1; stop nic=eth1; probe", codes="0107",
        differs=STILL_THERE),
    "route removed": address(
        "ip=192.0.2.9", steps="start; ip route flush dev eth0; probe; start; stop; probe", codes="00007",
        differs=STILL_THERE),
    "only a gateway route": address(
        "ip=172.20.0.9", "eth0 inet 172.20.0.9/32", "ip route add 172.16.0.0/12 via 192.0.2.254 metric 100",
        differs=RELEASED),
    "only a default route": address(
        "ip=172.20.0.9", "eth0 inet 172.20.0.9/32", "ip route add default via 192.0.2.254", differs=RELEASED),
    "lvs_support": address(
        "ip=192.0.2.9 lvs_support=true", "eth0 inet 192.0.2.9/24", "ip address add 192.0.2.9/32 dev lo",
        differs="the copy on lo belongs to the machine, and can stay"),
    "invalid values": address(
        "ip=192.0.2.9", steps="start broadcast=x; start proto=x; stop proto=x broadcast=x", codes="600",
        differs="the broadcast address is invalid on every node, and released agents ignored proto"),
    "mount options": Case("Filesystem", f"{TMPFS} options=size=1m,noexec", "noexec"),
    "bind mount": Case("Filesystem", "device=/run/own directory=/run/data fstype=none options=bind", "/run/data tmpfs"),
    "signals": Case(
        "Filesystem", f"{TMPFS} term_signals='TERM USR1' signal_delay=0.2 force_unmount=safe,xargs", "got USR1",
        steps=f"start; {BUSY}; stop; probe", codes="007", needs="noxargs"),
    "long signal delay": Case(
        "Filesystem", f"{TMPFS} kill_signals=USR1 signal_delay=999 CRM_meta_timeout=8000", "got USR1",
        steps=f"start; {BUSY}; stop; probe", codes="007", needs="kill_signals"),
    "no signals despite a modifier": Case(
        "Filesystem", f"{TMPFS} force_unmount=false,nops CRM_meta_timeout=2000",
        steps=f"start; {BUSY}; stop; probe", codes="010", needs="noxargs"),
    "read-only clone with a journal": Case(
        "Filesystem", f"{CLONE} options=loop,ro", "norecovery", DISK,
        "start; probe; start options=loop,ro,norecovery; monitor; stop", "27000",
        differs="instances that already run are not stopped, and norecovery prevents the replay"),
    **{name: Case(name, f"{STOP_CASES[name].valid} {more}", shows, STOP_CASES[name].setup) for name, more, shows in (
        ("Dummy", "", ""),
        ("anything", "", "/bin/sleep 1000"),
        ("exportfs", "options=rw,no_root_squash", "fsid=7"),
        ("nginx", "", "listening 127.0.0.1:8081"),
        ("apache", "statusurl=http://127.0.0.1:8081/file testregex=precious", "listening 127.0.0.1:8081"),
        ("ping", "multiplier=7 attempts=1", "pingd:7"),
    )},
    **{name: Case("exportfs", f"directory=/run/data clientspec=192.0.2.0/24 {more}", shows, EXPORTABLE,
                  needs="CURRENT_FSID=`")
       for name, more, shows in (("fsid option", "options=fsid=5,rw", "fsid=5"), ("no fsid", "options=rw", "/24(rw"))},
    "Stateful": Case("Stateful", "", steps="probe; start; promote; monitor; demote; monitor; stop", codes="7008000"),
    "attribute": Case("attribute", "", "opa-tested:0"),
    "attribute changed": Case(
        "attribute", "name=a active_value='on air' inactive_value=off", "a:on air", codes="0010710",
        steps="migrate_from; monitor; attrd_updater -n a -U x; monitor; migrate_to; probe; attrd_updater -n a -U x; "
        "probe; stop"),
    "ifspeed": Case("ifspeed", "iface=eth0 weight_base=10", "ifspeed:100", steps=NO_CARRIER, codes="00007"),
    "ifspeed by address": Case("ifspeed", "ip=192.0.2.9", "ifspeed:10000"),
    "ifspeed of a bridge": Case("ifspeed", "iface=br0", "ifspeed:20000", f"{BRIDGE}; ip link set br0 up; await br0 UP"),
    "HealthCPU": Case(
        "HealthCPU", "yellow_limit=0 red_limit=0", "#health-cpu:green", "", "start; monitor; stop", "000"),
    "HealthIOWait": Case(
        "HealthIOWait", "yellow_limit=100 red_limit=100", "#health-iowait:green", "", "start; monitor; stop", "000"),
    "HealthSMART": Case(
        "HealthSMART", "smartctl=/run/bin/smartctl state=/run/on", "#health-smart:yellow", "touch /run/on",
        codes="0" * 9,
        steps="; ".join(f"echo {drive} >/run/drive; monitor"
                        for drive in (*(f"PASSED {n}" for n in (-1, 0, 4, 5, 55, 56, 60, 61)), "FAILED! 30"))),
    "SysInfo": Case(
        "SysInfo", "disks=/run/data disk_unit=M min_disk_free=5 delay=0", "#health_disk:red",
        "mount -t tmpfs -o size=16m t /run/data",
        "probe; start; fallocate -l 12M /run/data/big; monitor; stop", "7000"),
}  # fmt: skip


def history(case: Case, provider: str, path: Path) -> list[tuple[int, list[str]]]:
    """Return the exit code of each action, and the lines that describe the machine afterwards."""
    (path / "state").mkdir(parents=True)
    search = f"/run/bin:{os.environ['PATH']}"
    found = []
    with room(path, reaps=True) as place, warm_agents(place) as ours:
        place.run(f"PATH={shlex.quote(search)}\n{MACHINE}\n{case.setup}")
        for step in case.steps.split("; "):
            word, _, changes = step.partition(" ")
            if word not in ACTIONS:
                place.run(f"PATH={shlex.quote(search)}\n{step}")
                continue
            action = word.replace("probe", "monitor")
            given = dict(each.split("=", 1) for each in shlex.split(f"{case.parameters} {changes}"))
            given |= {"CRM_meta_name": action, "CRM_meta_interval": "10000" if word == "monitor" else "0"}
            more = {"PATH": search, "HA_SBIN_DIR": "/run/bin", "OCF_RESOURCE_INSTANCE": "tested"}
            if provider == "pacekeeper":
                result = ours.call(case.agent, action, given, **more)
            else:
                result = place.agent(action, given, provider=provider, within=DETACHED, type=case.agent, **more)
            # Recent upstream versions state IPv6's default metric explicitly.
            lines = place.run(STATE).replace(" metric 256", "").splitlines()
            found.append((result.code, sorted(" ".join(line.split()) for line in lines)))
    return found


@pytest.mark.parametrize("name", CASES)
def test_exit_codes_and_machine_state(name: str, tmp_path: Path) -> None:
    assert_like_upstream(CASES[name], tmp_path)


def assert_like_upstream(case, tmp_path, history=history):
    """Check the built-in agent's results, and compare them with upstream's unless the case lists a difference."""
    if shutil.which(program := STOP_CASES[case.agent].needs) is None:
        pytest.skip(f"{program} is not installed")
    ours = history(case, "pacekeeper", tmp_path / "ours")
    assert "".join(str(code) for code, _ in ours) == case.codes
    assert any(case.shows in line for _, lines in ours for line in lines), ours
    upstream = UPSTREAM / "resource.d" / PROVIDERS[case.agent] / case.agent
    if not upstream.exists():
        pytest.skip(f"{upstream} is not installed")
    if not case.differs and case.needs in upstream.read_text(encoding="utf-8"):
        theirs = history(case, PROVIDERS[case.agent], tmp_path / "upstream")
        assert [code for code, _ in ours] == [code for code, _ in theirs]
        for number, ((_, own), (_, other)) in enumerate(zip(ours, theirs, strict=True)):
            assert own == other, f"after action {number}: {sorted(set(own) ^ set(other))}"
