"""The stop of every shipped agent leaves the machine unchanged, and succeeds if nothing can have started.

Each test runs in private network, mount and pid namespaces.
"""

import importlib
import os
import shlex
import shutil
from collections.abc import Iterator

import msgspec
import pytest

from ocf import AGENTS
from ocf.agent import Exit
from tests.lab import released
from tests.lab.agent_room import DEBIANS, room
from tests.lab.agent_stop_cases import CASES, MACHINE, MOCK_CRM_NODE
from tests.lab.warm_agents import WarmAgents, warm_agents
from tests.unit.lrmd.process import script

pytestmark = [pytest.mark.lab, pytest.mark.skipif(os.geteuid() != 0, reason="needs root to create namespaces")]

CANNOT_START = ("ClusterMon", "HealthSMART", "attribute", "ipvs", "postgresql", "remote")
"""These agents need a cluster, a disk or a kernel with IPVS, which the test machine lacks."""
BAD_VALUES = (
    "",
    "-1",
    "a 'b",
    "x" * 300,
    "fe80::5%eth0",
    "\u00b2",
    "/run/own/file/below",
    "/run/own/directory",
    "/run/own/fifo",
)
SNAPSHOT = """
ip -brief address | awk '{$2 = ""; print}'; ls /run/netns 2>/dev/null || true
for family in -4 -6; do ip $family route; ip $family rule; done | sed 's/ linkdown//'
grep . /proc/sys/net/ipv4/conf/*/arp_*; grep -v " /run/netns/pkhb" /proc/self/mounts
ls /run/own; grep -r . /run/own; cat /var/lib/nfs/etab /run/site2.pid 2>/dev/null || true
ps -eo ppid=,stat=,pid=,comm= | awk '$1 == 1 && $2 !~ /Z/ {print $3, $4}'
"""


@pytest.fixture
def machine(name, tmp_path) -> Iterator[WarmAgents]:
    case = CASES[name]
    if shutil.which(case.needs) is None:
        pytest.skip(f"{case.needs} is not installed")
    for directory in ("state", "tools"):
        (tmp_path / directory).mkdir()
    for tool in ("attrd_updater", "crm_attribute", "crm_master"):
        (tmp_path / "tools" / tool).symlink_to("/bin/true")
    script(tmp_path / "tools/crm_node", MOCK_CRM_NODE)
    with room(tmp_path) as place:
        place.run(MACHINE + case.setup)
        with warm_agents(place) as agents:
            yield agents


@pytest.fixture(scope="module")
def released_source(tmp_path_factory):
    source = tmp_path_factory.mktemp("released")
    try:
        released.take_out(released.RELEASED, source)
    except released.NotInHistory as error:
        pytest.skip(f"the released version is not in this checkout's history: {error}")
    return source


def parameters(name, changes=""):
    return dict(word.split("=", 1) for word in shlex.split(f"{CASES[name].valid} {changes}"))


def snapshot(machine):
    return machine.place.run(SNAPSHOT).splitlines()


def assert_stops(machine, name, given):
    # The controller stops a remote connection itself. The agent only supplies meta-data, and refuses every action.
    expected = (Exit.UNIMPLEMENTED, Exit.NOT_CONFIGURED) if name == "remote" else (Exit.OK,)
    assert machine.call(name, "stop", given).code in expected, (given, machine.said)


def test_every_shipped_agent_has_a_case():
    assert sorted(name for name, case in CASES.items() if case.conflicting) == sorted(AGENTS)


@pytest.mark.parametrize("name", AGENTS)
def test_stop_keeps_what_belongs_to_the_machine(machine, name):
    before = snapshot(machine)
    for changes in CASES[name].conflicting:
        given = parameters(name, changes)
        for action in ("monitor", "start"):
            machine.call(name, action, given, probe="yes")
            assert "Traceback" not in machine.said
            assert_stops(machine, name, given)
            assert snapshot(machine) == before, f"after {action} and stop with {changes}"


@pytest.mark.parametrize("name", AGENTS)
def test_stop_succeeds_with_bad_parameters(machine, name):
    before = snapshot(machine)
    for parameter in importlib.import_module(f"ocf.{name}").AGENT.parameters:
        for value in BAD_VALUES:
            if (parameter.name, value) != ("configfile", ""):  # a valid way to name the distribution's server
                assert_stops(machine, name, parameters(name) | {parameter.name: value})
    assert snapshot(machine) == before


def assert_takes_over(machine, name, given, start):
    before = snapshot(machine)
    assert start() == (Exit.OK, "")
    assert machine.call(name, "monitor", given, probe="yes") == (Exit.OK, "")
    assert_stops(machine, name, given)
    assert machine.call(name, "monitor", given, probe="yes").code == Exit.NOT_RUNNING
    assert snapshot(machine) == before


ADDRESSES = [
    ("IPaddr2", "nic= cidr_netmask="),
    ("IPaddr2", "ip=203.0.113.9 nic=eth2"),
    ("IPaddr2", "ip=fd00::9 cidr_netmask= preferred_lft=0"),
]


@pytest.mark.parametrize(
    ("name", "changes"), [*((name, "") for name in AGENTS if name not in CANNOT_START), *ADDRESSES]
)
def test_stop_ends_what_a_released_version_started(machine, name, changes, released_source):
    given = parameters(name, changes)
    with warm_agents(machine.place, released_source) as old:
        assert_takes_over(machine, name, given, lambda: old.call(name, "start", given))


@pytest.mark.parametrize(
    ("name", "changes"),
    [
        *((name, "") for name in ("Dummy", "Stateful", "IPaddr2", "Filesystem", "anything", "exportfs", "nginx")),
        ("apache", "statusurl=http://127.0.0.1:8081/file testregex=precious"),
        *ADDRESSES,
    ],
)
def test_stop_ends_what_debians_agent_started(machine, name, changes):
    if not (DEBIANS / name).exists():
        pytest.skip("resource-agents is not installed")
    given = parameters(name, f"{changes} arp_bg=false")
    variables = {"type": name, "OCF_RESOURCE_INSTANCE": "tested", "HA_SBIN_DIR": str(machine.place.path / "tools")}

    def start():
        result = machine.place.agent("start", given, provider="heartbeat", **variables)
        if name == "anything":  # Debian's agent can return before its background shell has executed the program.
            machine.place.run(f"until grep -qx sleep /proc/$(cat {given['pidfile']})/comm; do sleep 0.05; done")
        return result

    assert_takes_over(machine, name, given, start)


@pytest.mark.parametrize("name", ["IPaddr2"])
@pytest.mark.parametrize("changes", ["ip=fe80::5%eth0", "ip=fe80::5%eth1 nic=", "ip=fd00::5%eth0"])
def test_address_with_a_zone_starts_and_stops(machine, name, changes):
    given = parameters(name, f"{changes} cidr_netmask=64")
    assert_takes_over(machine, name, given, lambda: machine.call(name, "start", given))


@pytest.mark.parametrize("name", ["IPaddr2"])
def test_added_address_is_stopped_even_if_it_looks_permanent(machine, name):
    before = snapshot(machine)
    assert machine.call(name, "start", parameters(name, "ip=203.0.113.9 nic=eth2")).code == Exit.OK
    assert_stops(machine, name, {"ip": "203.0.113.9", "cidr_netmask": "32"})
    assert snapshot(machine) == before


@pytest.mark.parametrize("name", ["IPaddr2"])
@pytest.mark.parametrize(("ip", "nic"), [("192.0.2.2", "eth0"), ("198.51.100.1", "eth1")])
def test_address_that_looks_permanent_stays_managed_if_the_cluster_ran_it(machine, name, ip, nic, tmp_path):
    given, saved = {"ip": ip, "nic": nic}, tmp_path / "lrmd/resource-tested"
    saved.parent.mkdir()

    def call(action):
        directories = {"PACEKEEPER_RUN_DIR": str(tmp_path), "PACEKEEPER_STATE_DIR": str(tmp_path)}
        return machine.call(name, action, given, probe="yes", **directories).code

    for started in ({"parameters": given}, {"parameters": given | {"ip": "192.0.2.9"}, "has_run": True}):
        saved.write_bytes(msgspec.msgpack.encode({"started": started}))
        assert call("monitor") == Exit.NOT_CONFIGURED
    saved.write_bytes(msgspec.msgpack.encode({"started": {"parameters": given, "has_run": True}}))
    assert [call(each) for each in ("monitor", "stop", "monitor")] == [Exit.OK, Exit.OK, Exit.NOT_RUNNING]
    saved.unlink()
    machine.place.run(f"ip address add {ip}/24 dev {nic}")  # as a boot would
    assert [call(each) for each in ("monitor", "stop", "monitor")] == [Exit.OK, Exit.OK, Exit.NOT_RUNNING]


@pytest.mark.parametrize("name", ["IPaddr2"])
def test_missing_namespace_is_created_for_its_loopback_interface(machine, name):
    given = parameters(name, "nic=lo network_namespace=new")
    assert machine.call(name, "start", given) == (Exit.OK, "")
    assert given["ip"] in machine.place.run("ip -n new address")


@pytest.mark.parametrize("name", ["Filesystem"])
def test_shared_disk_is_unmounted_even_if_fstab_lists_it(machine, name):
    assert_stops(machine, name, {"device": "/run/disk", "directory": "/run/home", "fstype": "ext4"})
    assert "/run/home" not in machine.place.run("cat /proc/self/mounts")


@pytest.mark.parametrize("name", ["Filesystem"])
def test_probe_finds_the_disk_on_another_directory(machine, name):
    given = {"device": "/run/disk", "directory": "/run/data", "fstype": "ext4", "options": "loop"}
    for action in ("monitor", "start"):
        assert machine.call(name, action, given, probe="yes").code == Exit.NOT_CONFIGURED
        assert "/etc/fstab mounts /run/disk on /run/home" in machine.said
    machine.place.run(": >/etc/fstab")
    assert machine.call(name, "monitor", given, probe="yes").code == Exit.GENERIC
    assert "/run/disk is mounted on /run/home" in machine.said
    assert_stops(machine, name, given)
    assert machine.call(name, "monitor", given, probe="yes").code == Exit.NOT_RUNNING


@pytest.mark.parametrize("name", ["nfsserver"])
@pytest.mark.parametrize("changes", ["nfs_shared_infodir=relative", "nfsv4_only=maybe"])
def test_invalid_resource_does_not_stop_the_machines_nfs_server(machine, name, changes):
    machine.place.run("/usr/local/sbin/rpc.nfsd 8")
    assert_stops(machine, name, parameters(name, changes))
    assert machine.place.run("cat /run/own/threads") == "8\n"
