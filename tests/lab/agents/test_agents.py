"""Run the built-in agents and Debian's under a real executor, in private network and mount namespaces.

Tests with two providers check the shared behaviour that configurations rely on.
"""

import asyncio
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lrmd.messages import AgentName, Finished, OcfExit
from tests.unit.lrmd.process import ExecutorProcess, eventually, script

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: network and mount namespaces"),
]

NAMESPACES = ("unshare", "--net", "--mount")
OCF_ROOT = Path("/usr/lib/ocf")
PROVIDERS = [
    pytest.param("pacekeeper", id="ours"),
    pytest.param(
        "heartbeat",
        id="Debian's",
        marks=pytest.mark.skipif(
            not (OCF_ROOT / "resource.d/heartbeat/IPaddr2").exists(), reason="package resource-agents is not installed"
        ),
    ),
]
VIP = {"ip": "10.11.0.9", "nic": "eth0", "cidr_netmask": "24"}

Body = Callable[[ExecutorProcess], Coroutine[None, None, None]]


def in_namespaces(tmp_path: Path, body: Body, prefix: tuple[str, ...] = NAMESPACES) -> None:
    """Run the body with an executor that has its own network: eth0 (10.11.0.1/24), whose other end is peer0."""

    async def whole() -> None:
        environ = {"OCF_ROOT": str(OCF_ROOT), "PATH": f"{os.environ['PATH']}:{stand_ins(tmp_path)}"}
        async with ExecutorProcess.running(tmp_path, prefix, environ) as node:
            if prefix == NAMESPACES:
                inside(node, "ip link set lo up")
                inside(node, "ip link add eth0 type veth peer name peer0")
                inside(node, "ip link set eth0 up")
                inside(node, "ip link set peer0 up")
                inside(node, "ip address add 10.11.0.1/24 dev eth0")
            await body(node)

    asyncio.run(whole())


def stand_ins(tmp_path: Path) -> Path:
    """A directory with `modprobe`, for machines that have no modules to load and so no such command."""
    directory = tmp_path / "bin"
    directory.mkdir()
    script(directory / "modprobe", "exit 0")
    return directory


def inside(node: ExecutorProcess, command: str) -> str:
    """What a command prints in the executor's namespaces."""
    words = ["nsenter", "-t", str(node.pid), "-n", "-m", *command.split()]
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout


def addresses(node: ExecutorProcess, interface: str = "eth0") -> list[str]:
    """`address/prefix label` of the IPv4 addresses of an interface."""
    # one a line: index, interface, inet, address, …, label and lifetimes behind a backslash
    lines = inside(node, f"ip -o -4 address show dev {interface}").splitlines()
    words = [line.partition("\\")[0].split() for line in lines]
    return [f"{each[3]} {each[-1]}" for each in words]


@contextmanager
def process_inside(node: ExecutorProcess, *command: str) -> Iterator[subprocess.Popen[bytes]]:
    """A process in the executor's namespaces that has printed a line; killed at the end."""
    words = ["nsenter", "-t", str(node.pid), "-n", "-m", "--", *command]
    with subprocess.Popen(words, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            assert process.stdout.readline() == b"ready\n"
            yield process
        finally:
            process.kill()


async def codes(node: ExecutorProcess, agent: AgentName, actions: str, parameters: dict[str, str]) -> list[int]:
    """Exit codes of one action after the other."""
    return [(await node.run(agent, action, parameters)).exit_code for action in actions.split()]


@pytest.mark.parametrize("provider", PROVIDERS)
def test_virtual_ip_starts_and_stops(tmp_path: Path, provider: str) -> None:
    agent = AgentName("ocf", provider, "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        assert await codes(node, agent, "monitor stop start start monitor", VIP) == [7, 0, 0, 0, 0]
        assert [line for line in addresses(node) if line.startswith("10.11.0.9/24 ")] == ["10.11.0.9/24 eth0"]
        inside(node, "ip address del 10.11.0.9/24 dev eth0")
        assert await codes(node, agent, "monitor start monitor stop stop monitor", VIP) == [7, 0, 0, 0, 0, 7]
        assert "10.11.0.9" not in inside(node, "ip address")

    in_namespaces(tmp_path, body)


@pytest.mark.parametrize("provider", PROVIDERS)
def test_interface_and_netmask_default_to_those_of_the_route(tmp_path: Path, provider: str) -> None:
    agent = AgentName("ocf", provider, "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        parameters = {"ip": "10.11.0.9", "iflabel": "web"}
        assert await codes(node, agent, "monitor start monitor", parameters) == [7, 0, 0]
        assert "10.11.0.9/24 eth0:web" in addresses(node)
        assert await codes(node, agent, "stop monitor", parameters) == [0, 7]

    in_namespaces(tmp_path, body)


@pytest.mark.parametrize("provider", PROVIDERS)
def test_ipv6_address_is_usable_when_start_returns(tmp_path: Path, provider: str) -> None:
    agent = AgentName("ocf", provider, "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        parameters = {"ip": "fd00:11::9", "nic": "eth0", "cidr_netmask": "64"}
        assert await codes(node, agent, "monitor start monitor", parameters) == [7, 0, 0]
        shown = inside(node, "ip -6 address show dev eth0")
        assert "inet6 fd00:11::9/64" in shown
        assert "tentative" not in shown.split("fd00:11::9/64")[1].splitlines()[0]
        assert await codes(node, agent, "stop monitor", parameters) == [0, 7]

    in_namespaces(tmp_path, body)


def test_alternative_interface_names_are_accepted(tmp_path: Path) -> None:
    agent = AgentName("ocf", "pacekeeper", "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        for name in ("lan-service", "the-interface-of-our-service"):
            inside(node, f"ip link property add dev eth0 altname {name}")
            parameters = {"ip": "10.11.0.9", "nic": name, "iflabel": "web"}
            assert await codes(node, agent, "monitor start monitor", parameters) == [7, 0, 0]
            assert "10.11.0.9/24 eth0:web" in addresses(node)
            assert await codes(node, agent, "start stop monitor", parameters) == [0, 0, 7]
            assert "10.11.0.9" not in inside(node, "ip address")

    in_namespaces(tmp_path, body)


NEIGHBOURS = """\
address add 10.20.0.5/24 dev eth0
address add 10.20.0.6/24 dev eth0 label eth0:mail brd 10.20.0.255
address add 10.20.0.7/24 dev eth0 valid_lft 9000 preferred_lft 8000
route add 10.50.0.0/16 via 10.20.0.1 src 10.20.0.6
route add 10.60.0.0/16 via 10.20.0.1
"""
WATCH = """
import itertools, select, subprocess, sys
with open({seen!r}, "w") as seen:
    watcher = subprocess.Popen(["ip", "monitor", "address", "route"], stdout=subprocess.PIPE, text=True)
    for number in itertools.count(1):  # what happens before it listens is never told
        subprocess.run(["ip", "address", "add", f"10.98.0.{{number}}/32", "dev", "eth0"])
        if select.select([watcher.stdout], [], [], 0.2)[0]:
            break
    print("ready", flush=True)
    for line in watcher.stdout:
        print(line, end="", file=seen, flush=True)
        if "10.99.0.1" in line:
            break
watcher.kill()
"""


def test_stopping_the_primary_address_keeps_secondary_addresses_and_routes(tmp_path: Path) -> None:
    agent = AgentName("ocf", "pacekeeper", "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        setting = "cat /proc/sys/net/ipv4/conf/eth0/promote_secondaries"
        assert inside(node, setting) == "0\n"
        for command in NEIGHBOURS.splitlines():
            inside(node, f"ip {command}")
        seen = tmp_path / "seen"
        with process_inside(node, sys.executable, "-c", WATCH.format(seen=str(seen))):
            assert await codes(node, agent, "stop", {"ip": "10.20.0.5", "nic": "eth0"}) == [0]
            inside(node, "ip address add 10.99.0.1/32 dev eth0")
            await eventually(lambda: "10.99.0.1" in seen.read_text(encoding="utf-8"))
        # the routes of the others are exchanged, the addresses stay
        events = seen.read_text(encoding="utf-8").splitlines()
        gone = [event.split(" inet ")[1].split()[0] for event in events if re.match("Deleted .* inet ", event)]
        assert gone == ["10.20.0.5/24"]
        shown = inside(node, "ip -4 address show dev eth0")
        assert "10.20.0.5" not in shown
        assert "inet 10.20.0.6/24 brd 10.20.0.255 scope global eth0:mail" in shown
        assert "inet 10.20.0.7/24 scope global secondary dynamic eth0" in shown
        assert shown.count("valid_lft forever") == shown.count("valid_lft") - 1
        routes = inside(node, "ip route")
        assert "10.50.0.0/16 via 10.20.0.1 dev eth0 src 10.20.0.6" in routes
        assert "10.60.0.0/16 via 10.20.0.1 dev eth0" in routes
        assert "10.20.0.0/24 dev eth0 proto kernel" in routes
        assert inside(node, setting) == "0\n"

    in_namespaces(tmp_path, body)


def test_concurrent_stops_keep_other_addresses(tmp_path: Path) -> None:
    agent = AgentName("ocf", "pacekeeper", "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        for number in range(10, 30):
            inside(node, f"ip address add 10.20.0.{number}/24 dev eth0")
        for number in range(10, 30, 2):
            node.order(agent, "stop", {"ip": f"10.20.0.{number}", "nic": "eth0"}, resource=f"vip{number}")
        for _ in range(10, 30, 2):
            assert (await node.expect(Finished)).exit_code == OcfExit.OK
        left = [f"10.20.0.{number}/24 eth0" for number in range(11, 30, 2)]
        assert sorted(each for each in addresses(node) if each.startswith("10.20.")) == left

    in_namespaces(tmp_path, body)


CAPTURE = """
import socket, sys, time
packet = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0806))
packet.bind(("peer0", 0x0806))
with open({heard!r}, "w") as heard:
    print("ready", flush=True)
    while True:
        frame = packet.recv(2048)
        print(frame[20:22].hex(), frame[22:28].hex(":"), socket.inet_ntoa(frame[28:32]), file=heard, flush=True)
"""


def test_gratuitous_arp_is_sent_during_start_and_repeated(tmp_path: Path) -> None:
    async def body(node: ExecutorProcess) -> None:
        heard = tmp_path / "heard"
        with process_inside(node, sys.executable, "-c", CAPTURE.format(heard=str(heard))):
            agent = AgentName("ocf", "pacekeeper", "IPaddr2")
            await node.run(agent, "start", {**VIP, "arp_count": "3", "arp_interval": "20"})
            before = heard.read_text(encoding="utf-8").splitlines()
            await eventually(lambda: heard.read_text(encoding="utf-8").count("\n") == 6)
        mac = inside(node, "ip -o link show eth0").partition("link/ether ")[2].split()[0]
        both = [f"0001 {mac} 10.11.0.9", f"0002 {mac} 10.11.0.9"]
        assert before[:2] == both
        assert heard.read_text(encoding="utf-8").splitlines() == both * 3

    in_namespaces(tmp_path, body)


ADVERTISEMENTS = """
import socket
packet = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x86dd))
packet.bind(("peer0", 0x86dd))
with open({heard!r}, "w") as heard:
    print("ready", flush=True)
    while True:
        frame = packet.recv(2048)
        if frame[20] == 58 and frame[54] == 136 and frame[:6] == bytes.fromhex("333300000001"):
            print(frame[58:62].hex(), socket.inet_ntop(socket.AF_INET6, frame[62:78]), file=heard, flush=True)
"""


@pytest.mark.parametrize(("forwarding", "flags"), [("0", "20000000"), ("1", "a0000000")])
def test_neighbour_advertisement_has_the_router_flag_if_forwarding_is_on(
    tmp_path: Path, forwarding: str, flags: str
) -> None:
    async def body(node: ExecutorProcess) -> None:
        heard = tmp_path / "heard"
        inside(node, f"sysctl -q net.ipv6.conf.eth0.forwarding={forwarding}")
        with process_inside(node, sys.executable, "-c", ADVERTISEMENTS.format(heard=str(heard))):
            parameters = {"ip": "fd00:11::9", "nic": "eth0", "cidr_netmask": "64", "nodad": "yes", "arp_count": "1"}
            assert (await node.run(AgentName("ocf", "pacekeeper", "IPaddr2"), "start", parameters)).exit_code == 0
            await eventually(lambda: f"{flags} fd00:11::9\n" in heard.read_text(encoding="utf-8"))

    in_namespaces(tmp_path, body)


def test_virtual_ip_failures_have_an_exit_reason(tmp_path: Path) -> None:
    agent = AgentName("ocf", "pacekeeper", "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        async def reason(**parameters: str) -> str:
            result = await node.run(agent, "start", parameters)
            assert result.exit_code == OcfExit.GENERIC
            return result.exit_reason

        assert await reason(ip="10.11.0.9", nic="eth7") == "there is no interface eth7 on this node"
        assert await reason(ip="192.0.2.1") == "no route to 192.0.2.1. Specify the interface with the nic parameter"
        inside(node, "ip address add 10.11.0.9/24 dev peer0")
        assert await reason(**VIP) == "cannot add 10.11.0.9 to eth0: it is already on peer0"
        inside(node, "ip address del 10.11.0.9/24 dev peer0")
        await node.run(agent, "start", VIP)
        inside(node, "ip link set eth0 down")
        result = await node.run(agent, "monitor", VIP)
        assert (result.exit_code, result.exit_reason) == (OcfExit.GENERIC, "10.11.0.9 is on eth0, which is down")

    in_namespaces(tmp_path, body)


@pytest.mark.parametrize("ip", ["10.11.0.9", "fd00:11::9"])
def test_a_second_local_interface_is_not_a_duplicate(tmp_path: Path, ip: str) -> None:
    agent = AgentName("ocf", "pacekeeper", "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        inside(node, f"ip address add {ip} dev lo")  # as on an LVS real server
        inside(node, "ip link add one type veth peer name two")
        for name in ("one", "two"):
            inside(node, f"ip link set {name} up")
        result = await node.run(agent, "start", {"ip": ip, "nic": "one", "run_arping": "true"})
        assert (result.exit_code, result.exit_reason) == (OcfExit.OK, "")

    in_namespaces(tmp_path, body)


def test_run_arping_detects_a_duplicate_address(tmp_path: Path) -> None:
    agent = AgentName("ocf", "pacekeeper", "IPaddr2")

    async def body(node: ExecutorProcess) -> None:
        # the other end answers for the address from a namespace of its own
        with process_inside(node, "unshare", "--net", "sh", "-c", "echo ready; exec sleep 60") as other:
            inside(node, f"ip link set peer0 netns {other.pid}")
            for command in ("ip link set peer0 up", "ip address add 10.11.0.9/24 dev peer0"):
                inside(node, f"nsenter -t {other.pid} -n {command}")
            result = await node.run(agent, "start", {**VIP, "run_arping": "true"})
            assert result.exit_code == OcfExit.GENERIC
            assert result.exit_reason.startswith("10.11.0.9 is in use by ")

    in_namespaces(tmp_path, body)


@pytest.fixture
def image(tmp_path: Path) -> Path:
    """A file with an empty ext4 filesystem."""
    path = tmp_path / "image"
    with path.open("wb") as file:
        file.truncate(16 * 1024 * 1024)
    subprocess.run(["mkfs.ext4", "-q", str(path)], check=True)
    return path


def filesystem(tmp_path: Path, device: str, fstype: str, options: str = "") -> dict[str, str]:
    (tmp_path / "mnt").mkdir(exist_ok=True)
    return {"device": device, "directory": str(tmp_path / "mnt"), "fstype": fstype, "options": options}


@pytest.mark.parametrize("provider", PROVIDERS)
@pytest.mark.skipif(not Path("/dev/loop-control").exists(), reason="no loop devices on this machine")
def test_an_image_file_is_mounted_and_unmounted(tmp_path: Path, image: Path, provider: str) -> None:
    agent = AgentName("ocf", provider, "Filesystem")

    async def body(node: ExecutorProcess) -> None:
        parameters = filesystem(tmp_path, str(image), "ext4", "loop")
        assert await codes(node, agent, "monitor start monitor", parameters) == [7, 0, 0]
        assert "lost+found" in inside(node, f"ls {tmp_path}/mnt")
        assert await codes(node, agent, "monitor", {**parameters, "OCF_CHECK_LEVEL": "20"}) == [0]
        assert await codes(node, agent, "start monitor stop stop monitor", parameters) == [0, 0, 0, 0, 7]
        assert str(image) not in inside(node, "losetup --all")

    in_namespaces(tmp_path, body)


@pytest.mark.parametrize("provider", PROVIDERS)
@pytest.mark.parametrize(("fstype", "options"), [("tmpfs", "size=1m"), ("none", "bind")])
def test_tmpfs_and_bind_mounts_start_and_stop(tmp_path: Path, provider: str, fstype: str, options: str) -> None:
    agent = AgentName("ocf", provider, "Filesystem")

    async def body(node: ExecutorProcess) -> None:
        device = "tmpfs" if fstype == "tmpfs" else str(tmp_path / "init.d")
        parameters = filesystem(tmp_path, device, fstype, options)
        assert await codes(node, agent, "monitor start monitor", parameters) == [7, 0, 0]
        assert f" {tmp_path}/mnt " in inside(node, "cat /proc/self/mountinfo")
        assert await codes(node, agent, "stop monitor", parameters) == [0, 7]

    in_namespaces(tmp_path, body)


@pytest.mark.parametrize("provider", PROVIDERS)
def test_dummy_stores_its_state_in_the_agent_state_directory(tmp_path: Path, provider: str) -> None:
    agent = AgentName("ocf", provider, "Dummy")

    async def body(node: ExecutorProcess) -> None:
        assert await codes(node, agent, "monitor start monitor", {}) == [7, 0, 0]
        assert [entry.name for entry in (tmp_path / "run/resource-agents").iterdir()] == ["Dummy-Dummy.state"]
        assert await codes(node, agent, "stop monitor", {}) == [0, 7]

    in_namespaces(tmp_path, body)


@pytest.fixture
def public() -> Iterator[Path]:
    """A directory that every user may read; those of the test runner may be entered by root only."""
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.mark.skipif(shutil.which("apache2", path="/usr/sbin") is None, reason="package apache2 is not installed")
@pytest.mark.skipif(not (OCF_ROOT / "resource.d/heartbeat/apache").exists(), reason="no resource-agents")
def test_debians_apache_agent_runs_a_web_server(tmp_path: Path, public: Path) -> None:
    agent = AgentName("ocf", "heartbeat", "apache")
    fetch = tmp_path / "fetch.py"
    fetch.write_text("import sys, urllib.request as r; print(r.urlopen(sys.argv[1]).read().decode())", encoding="utf-8")
    site = public / "site"
    site.mkdir()
    (site / "index.html").write_text("hello from the cluster\n", encoding="utf-8")
    config = tmp_path / "httpd.conf"
    modules = "/usr/lib/apache2/modules"
    config.write_text(
        f"""\
ServerRoot {tmp_path}
ServerName localhost
User www-data
Group www-data
PidFile {tmp_path}/httpd.pid
ErrorLog {tmp_path}/error.log
Listen 127.0.0.1:8080
LoadModule mpm_event_module {modules}/mod_mpm_event.so
LoadModule authz_core_module {modules}/mod_authz_core.so
DocumentRoot {site}
""",
        encoding="utf-8",
    )

    async def body(node: ExecutorProcess) -> None:
        parameters = {"configfile": str(config), "httpd": "/usr/sbin/apache2", "port": "8080"}
        assert await codes(node, agent, "monitor start monitor", parameters) == [7, 0, 0]
        try:
            assert "hello from the cluster" in inside(
                node, f"{sys.executable} {fetch} http://127.0.0.1:8080/index.html"
            )
        finally:
            assert await codes(node, agent, "stop monitor", parameters) == [0, 7]

    in_namespaces(tmp_path, body)


def test_agents_never_inherit_real_time_priority(tmp_path: Path) -> None:
    async def body(node: ExecutorProcess) -> None:
        seen = tmp_path / "seen"
        script(tmp_path / "init.d/policy", f"grep -h policy /proc/self/sched >{seen}; chrt -p $$ >>{seen}")
        await node.run(AgentName("lsb", "", "policy"), "start")
        assert "SCHED_OTHER" in seen.read_text(encoding="utf-8")

    in_namespaces(tmp_path, body, ("chrt", "--rr", "1"))
