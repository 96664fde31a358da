r"""The lab: a cluster of namespace nodes with a network switch, a shared disk and a power switch.

    with Lab.create(["node1", "node2"]) as lab:
        lab.write_cluster_files(ha_cf, authkeys="auth 1\n1 sha256 secret\n")
        lab.boot()
        lab.start()
        lab["node1"].kill()

A power cut removes a node's processes, mounts and addresses. The file `Lab.journal` on the host records agent actions
and power cuts, with times in seconds since the host booted.
"""

import contextlib
import os
import select
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import TracebackType

import msgspec

from heartbeat.messages import Engine
from ipc.system import syscalls, waiting
from ipc.system.programs import ProgramError, run_program
from lab import console
from lab.namespaces import corosync
from lab.namespaces.diagnostics import collect_diagnostics
from lab.namespaces.fencing import POWER_DROP_S, REBOOT_PAUSE_S, NoAnswer, PowerSwitch
from lab.namespaces.network import Bridge
from lab.namespaces.node import HANGS_S, INTERFACE, LabError, Node
from lab.namespaces.parent_pipe import Lifeline
from lab.namespaces.waiting import wait_for

NETWORK = "172.16.20."
FIRST_NODE = 31
CLIENT = "client.example.com"
CLIENT_ADDRESS = "172.16.20.9"
DEVICE_HOST_ADDRESS = "172.16.20.8"
DEVICE_PORT = "p-devices"
PREFIX = "pacekeeper-lab-"
KEPT = "kept.json"
DISK = "disk"
AGENTS = Path(__file__).parent / "agents"
POLL_S = 0.01
IDLE_POLL_S = 0.2


def available() -> str:
    """Return the reason why this host cannot run a lab, or an empty string if it can."""
    if os.geteuid() != 0:
        return "root privileges are required"
    for tool in ("unshare", "nsenter"):
        if shutil.which(tool) is None:
            return f"the command {tool} (package util-linux) is missing"
    probe = run_program(["unshare", "--net", "--pid", "--mount", "--uts", "--ipc", "--fork", "true"], check=False)
    return f"namespaces are not permitted here: {probe.problem}" if probe.code else ""


class KeptLab(msgspec.Struct, frozen=True):
    """The saved state of a lab that outlives the process that created it."""

    switch_pid: int
    client_pid: int
    nodes: dict[str, int]
    """The pid of each node's init process, or 0 if the node is off."""
    devices: tuple[str, ...]


class Lab:
    """A set of nodes on one switch; use as a context manager, or `close` it."""

    def __init__(
        self,
        directory: Path,
        names: Sequence[str],
        *,
        kept: KeptLab | None = None,
        kind: type[Node] = Node,
        engine: Engine | None = None,
    ) -> None:
        """Create the network and the nodes, which start powered off.

        `kept` attaches to a lab that another process left running. `engine` selects the cluster stack, and defaults to
        the environment variable `corosync.ENGINE_VARIABLE`.
        """
        self.engine = engine or corosync.usual_engine()
        self.corosync = corosync.CorosyncOptions()
        """The Corosync settings. Change them before writing the cluster files."""
        self.directory = directory
        self._kind = kind
        self.journal = directory / "journal"
        self.journal.touch()
        (directory / "faults").mkdir(exist_ok=True)
        self._lifeline = Lifeline()
        self._switch_pid = kept.switch_pid if kept else _start_switch(self._lifeline)
        self._switch = Bridge(self._switch_pid, create=kept is None)
        self.nodes: dict[str, Node] = {}
        self.devices: list[str] = []
        self.fencings: list[tuple[float, str, str]] = []
        self.fencing_refused = ""
        """If not empty, the power switch rejects every fence request with this error."""
        self.fencing_fails_first: list[str] = []
        """The errors with which the next fence requests fail, one per request."""
        self.fencing_hangs_first = 0
        """The number of upcoming fence requests that are neither executed nor answered."""
        self.fencing_lies_first = 0
        """The number of upcoming fence requests that report success without being executed."""
        self.fencing_requests = 0
        """The number of on, off and reboot requests received, including failed ones."""
        self.fencing_delay_s = 0.0
        """The delay before the power switch executes a request."""
        self.fencing_late_s = 0.0
        """The delay between executing a fence request and replying to it."""
        self.double_mounts: list[str] = []
        for name in names:
            self.add_node(name)
        (directory / "power").unlink(missing_ok=True)
        self._power = PowerSwitch(directory / "power", self._fence)
        self._watching = threading.Event()
        self._watcher = threading.Thread(target=self._watch_mounts, name="mounts", daemon=True)
        self._watcher.start()
        self.client = Node(CLIENT, CLIENT_ADDRESS, directory / "client", self._switch, "p-client")
        self.device_host = Node("devices", DEVICE_HOST_ADDRESS, directory / "device-host", self._switch, DEVICE_PORT)
        """The machine that runs the simulators of `tests.drivers.testbed.bmcs`. It is off until they start."""

    @classmethod
    def create(cls, names: Sequence[str], kind: type[Node] = Node, *, engine: Engine | None = None) -> Lab:
        """Create a lab in a new temporary directory. Raises LabError if this host cannot run one."""
        reason = available()
        if reason:
            raise LabError(f"cannot create a lab on this machine: {reason}")
        directory = Path(tempfile.mkdtemp(prefix=PREFIX))
        try:
            return cls(directory, names, kind=kind, engine=engine)
        except BaseException:
            shutil.rmtree(directory, ignore_errors=True)
            raise

    @classmethod
    def take_over(cls, directory: Path) -> Lab:
        """Attach to a lab that `write_kept` left running. Raises LabError if it is no longer running."""
        try:
            kept = msgspec.json.decode((directory / KEPT).read_bytes(), type=KeptLab)
        except (OSError, msgspec.MsgspecError) as error:
            raise LabError(f"{directory} does not contain a running lab: {error}") from error
        if not Path(f"/proc/{kept.switch_pid}/ns/net").exists():
            raise LabError(f"the cluster in {directory} is no longer running; remove its files with './run lab stop'")
        lab = cls(directory, list(kept.nodes), kept=kept)
        lab.devices = list(kept.devices)
        for name, pid in kept.nodes.items():
            lab.nodes[name].adopt(pid)
        lab.client.adopt(kept.client_pid)
        return lab

    def console(self, name: str) -> str:
        """Start the web console on all running nodes and return a login URL for the named node."""
        return console.start_on_all_nodes(self.nodes[name], self.nodes.values())

    def write_kept(self) -> None:
        """Let the lab outlive this process, and save the state that `take_over` needs."""
        kept = KeptLab(
            switch_pid=self._switch_pid,
            client_pid=self.client.pid,
            nodes={name: node.pid if node.is_on else 0 for name, node in self.nodes.items()},
            devices=tuple(self.devices),
        )
        (self.directory / KEPT).write_bytes(msgspec.json.encode(kept))
        for node in (*self.nodes.values(), self.client):
            node.outlive()
        self._lifeline.release()

    def add_node(self, name: str, kind: type[Node] | None = None) -> Node:
        """Add a powered-off node and enter its name in every node's /etc/hosts."""
        number = len(self.nodes)
        node = (kind or self._kind)(
            name,
            f"{NETWORK}{FIRST_NODE + number}",
            self.directory / name.partition(".")[0],
            self._switch,
            f"p{number + 1}",
        )
        node.extra_directories = ("/var/www/html", "/var/lib/pacekeeper", "/etc/ha.d/resource.d")
        self.nodes[name] = node
        node.directory.mkdir(parents=True, exist_ok=True)
        self._install_agents(node)
        for each in self.nodes.values():
            self._write_hosts(each)
        return node

    def __getitem__(self, name: str) -> Node:
        return self.nodes[name]

    def __enter__(self) -> Lab:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, value: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        """Power everything off, detach disks, remove the directory."""
        for node in (*self.nodes.values(), self.client, self.device_host):
            node.kill()
        self._watching.set()
        self._watcher.join(timeout=2)
        self._power.close()
        self._switch.close()
        self._lifeline.cut()
        with contextlib.suppress(ProcessLookupError):
            os.kill(self._switch_pid, signal.SIGKILL)
        detach_disks(self.directory)
        shutil.rmtree(self.directory, ignore_errors=True)

    # Node files

    def _install_agents(self, node: Node) -> None:
        sbin, ocf = node.file("/usr/sbin"), node.file("/usr/lib/ocf/resource.d/lab")
        for directory in (sbin, ocf):
            directory.mkdir(parents=True, exist_ok=True)
        shutil.copy(AGENTS / "fence_lab", sbin / "fence_lab")
        shutil.copy(AGENTS / "Logged", ocf / "Logged")
        for agent in (sbin / "fence_lab", ocf / "Logged"):
            agent.chmod(0o755)

    def _write_hosts(self, node: Node) -> None:
        lines = ["127.0.0.1 localhost"]
        lines += [f"{each.address} {each.name} {each.name.partition('.')[0]}" for each in self.nodes.values()]
        etc = node.file("/etc")
        etc.mkdir(parents=True, exist_ok=True)
        (etc / "hosts").write_text("\n".join(lines) + "\n")
        (etc / "hostname").write_text(node.name + "\n")

    def write_cluster_files(self, ha_cf: str, authkeys: str, haresources: str | None = None) -> None:
        """Write ha.cf, authkeys and optionally haresources on every node."""
        for node in self.nodes.values():
            self.write_node_files(node, ha_cf, authkeys, haresources)

    def write_node_files(self, node: Node, ha_cf: str, authkeys: str, haresources: str | None = None) -> None:
        """Write ha.cf, authkeys and optionally haresources on one node, plus Corosync's files if it is the stack."""
        if self.engine == "corosync":
            ha_cf = corosync.write_files(node, ha_cf, self.nodes, self.corosync)
        config = node.file("/etc/ha.d")
        config.mkdir(parents=True, exist_ok=True)
        (config / "ha.cf").write_text(ha_cf)
        keys = config / "authkeys"
        keys.write_text(authkeys)
        keys.chmod(0o600)
        if haresources is not None:
            (config / "haresources").write_text(haresources)

    def write_cib(self, xml: str, nodes: Iterable[str] | None = None) -> None:
        """Write the cib.xml that the daemons load at startup, on the given nodes or on all nodes."""
        for name in nodes if nodes is not None else self.nodes:
            directory = self.nodes[name].file("/var/lib/pacekeeper/cib")
            directory.mkdir(parents=True, exist_ok=True)
            (directory / "cib.xml").write_text(xml)

    def install_script(self, source: Path, target: str) -> None:
        """Copy an executable to the same path of every node's /etc or /usr."""
        for node in self.nodes.values():
            path = node.file(target)
            path.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, path)
            path.chmod(0o755)

    def slow_down_agents(self, seconds: float) -> None:
        """Make each start and stop of a `Logged` resource take this long."""
        (self.directory / "action-seconds").write_text(f"{seconds}\n")

    def shared_disk(self, size_mb: int = 32, content: str = "") -> str:
        """Create an ext4 loop device that all nodes can access, and return its path. `content` becomes its index.html.

        Raises LabError if loop devices or their tools are unavailable.
        """
        image = self.directory / f"{DISK}{len(self.devices)}"
        with image.open("wb") as stream:
            stream.truncate(size_mb * 1024 * 1024)
        source = self.shared_directory(content)
        try:
            run_program(["mkfs.ext4", "-q", "-F", "-d", source, image])
            device = run_program(["losetup", "--find", "--show", image]).output.strip()
        except ProgramError as error:
            raise LabError(": ".join((error.text, *error.details))) from None
        self.devices.append(device)
        return device

    def shared_directory(self, content: str = "") -> Path:
        """Create and return a host directory that all nodes can access. `content` becomes its index.html."""
        directory = self.directory / "shared"
        directory.mkdir(exist_ok=True)
        (directory / "index.html").write_text(content)
        return directory

    # -- power -----------------------------------------------------------------------------------------------------

    def boot(self) -> None:
        """Power every node on."""
        for node in self.nodes.values():
            if not node.is_on:
                node.boot()

    def start(self, names: Iterable[str] | None = None) -> None:
        """Run `heartbeat start` in parallel on the given nodes or on all nodes. Raises CommandFailed."""
        chosen = [self.nodes[name] for name in (names if names is not None else self.nodes)]
        with ThreadPoolExecutor(max_workers=len(chosen)) as pool:
            for started in [pool.submit(node.start) for node in chosen]:
                started.result()

    def power_cut(self, name: str) -> float:
        """Cut a node's power and return the time of the cut, in seconds since the host booted."""
        at = boottime()
        self.nodes[name].kill()
        # Write the entry last, so that an agent's final entry does not appear after the power cut.
        self.note(f"{at:.2f} {name} - power-off")
        return at

    def note_own_end(self, name: str) -> None:
        """Watch a node and add a journal entry when it powers itself off.

        Until then, `Logged` resources do not start. A real reset is immediate, but the kernel needs an unbounded time
        to end a lab node's processes, so the journal could otherwise show a failover before the power-off.
        """
        hold = self.journal.with_name("hold-starts")
        hold.touch()
        process = syscalls.pidfd_open(self.nodes[name].pid)

        def wait() -> None:
            select.select([process], [], [])
            self.note(f"{boottime():.2f} {name} - power-off")
            hold.unlink(missing_ok=True)
            os.close(process)

        threading.Thread(target=wait, name=f"power-watch-{name}", daemon=True).start()

    def note(self, line: str) -> None:
        """Append a line to the agents' journal."""
        with self.journal.open("a") as stream:
            stream.write(line + "\n")

    def _fence(self, action: str, name: str, is_sender_gone: Callable[[], bool]) -> str:
        if action == "list":
            return "ok " + " ".join(self.nodes)
        if name not in self.nodes:
            raise ValueError(f"no outlet {name}")
        node = self.nodes[name]
        if action == "status":
            return "ok on" if node.is_on else "ok off"
        self.fencing_requests += 1
        if self.fencing_delay_s:
            time.sleep(self.fencing_delay_s)
        if self.fencing_refused:
            raise ValueError(self.fencing_refused)
        if self.fencing_fails_first:
            raise ValueError(self.fencing_fails_first.pop(0))
        if self.fencing_hangs_first:
            self.fencing_hangs_first -= 1
            raise NoAnswer
        if self.fencing_lies_first:
            self.fencing_lies_first -= 1
            return "ok"
        self.fencings.append(self._switch_outlet(action, node, is_sender_gone))
        if self.fencing_late_s:
            time.sleep(self.fencing_late_s)
        return "ok"

    def _switch_outlet(self, action: str, node: Node, is_sender_gone: Callable[[], bool]) -> tuple[float, str, str]:
        """Execute a power action and return its entry for `fencings`.

        A real agent reboots with two commands. A reboot therefore ends as `off` if its sender dies in between.
        """
        if action in ("off", "reboot"):
            if node.is_on:
                time.sleep(POWER_DROP_S)
            self.power_cut(node.name)
        if action == "reboot":
            time.sleep(REBOOT_PAUSE_S)
            if is_sender_gone() or not self._power.is_reachable:
                action = "off"
        if action in ("on", "reboot"):
            # Another thread may be powering the node on, which also satisfies the request.
            with contextlib.suppress(LabError):
                node.boot()
            if not node.is_on:
                raise ValueError(f"{node.name} failed to boot")
        return boottime(), action, node.name

    # -- links -----------------------------------------------------------------------------------------------------

    def cut(self, sender: str, receiver: str, *, both: bool = True) -> None:
        """Drop all packets from `sender` to `receiver`. With `both`, also drop those in the other direction."""
        self._drop(sender, receiver, "drop")
        if both:
            self._drop(receiver, sender, "drop")

    def lose(self, sender: str, receiver: str, percent: int) -> None:
        """Randomly drop a percentage of the packets from `sender` to `receiver`."""
        self._drop(sender, receiver, f"numgen random mod 100 < {percent} drop")

    def heal(self) -> None:
        """Undo every `cut` and `lose`."""
        for node in self.nodes.values():
            if node.is_on:
                node.run(["nft", "delete", "table", "netdev", "lab"], check=False)

    @contextlib.contextmanager
    def switch_outage(self, *, hides_fence_devices: bool = True) -> Iterator[None]:
        """Drop all traffic of the nodes and the client inside the `with` block, as a reconverging switch does.

        Without `hides_fence_devices`, the BMCs and the power switch stay reachable, as on a management network.
        """
        self._power.is_reachable = not hides_fence_devices
        self._switch.set_forwarding(False, spared_ports=() if hides_fence_devices else (DEVICE_PORT,))
        try:
            yield
        finally:
            self._switch.set_forwarding(True)
            self._power.is_reachable = True

    def _drop(self, sender: str, receiver: str, verdict: str) -> None:
        address = self.nodes[sender].run(["cat", f"/sys/class/net/{INTERFACE}/address"]).stdout.strip()
        rules = (
            "add table netdev lab\n"
            f"add chain netdev lab in {{ type filter hook ingress device {INTERFACE} priority 0; }}\n"
            f"add rule netdev lab in ether saddr {address} {verdict}\n"
        )
        self.nodes[receiver].run(["nft", "-f", "-"], stdin=rules)

    # -- watching --------------------------------------------------------------------------------------------------

    def _watch_mounts(self) -> None:
        """Record whenever two nodes have a shared disk mounted.

        The nodes share one kernel and superblock, so a double mount would cause no visible corruption.
        """
        while not self._watching.wait(POLL_S if self.devices else IDLE_POLL_S):
            for device in self.devices:
                holders = self.at_once(lambda node, device=device: node.mounted(device))  # type: ignore[misc]
                if len(holders) > 1:
                    self.double_mounts.append(f"{boottime():.2f} {device} mounted on {' and '.join(holders)}")

    def at_once(self, has: Callable[[Node], bool]) -> list[str]:
        """Return the nodes for which `has` is true at the same time.

        The nodes are checked in sequence, and this process may stall in between. Earlier matches are therefore checked
        again whenever another node matches.
        """
        found: list[Node] = []
        for node in list(self.nodes.values()):
            if node.is_on and has(node):
                found = [*(earlier for earlier in found if earlier.is_on and has(earlier)), node]
        return [node.name for node in found]

    def wait_for(self, what: str, condition: Callable[[], bool], timeout_s: float = HANGS_S) -> float:
        """Poll until a condition is true and return the elapsed seconds. Raises `WaitTimeout`.

        A slow condition is polled less often. The error includes the end of each node's log.
        """
        start = time.monotonic()
        try:
            wait_for(what, condition, timeout_s, pause_s=POLL_S, backs_off=True)
        except BaseException as error:  # Includes the timeout of the whole test.
            error.add_note(f"waited for: {what}\n{collect_diagnostics(self.nodes.values(), self.journal)}")
            raise
        return time.monotonic() - start


def detach_disks(directory: Path) -> None:
    """Detach a lab's loop devices.

    They are found with losetup, because an interrupted setup may not have recorded them.
    """
    if shutil.which("losetup") is None:
        return
    for image in directory.glob(f"{DISK}*"):
        command = ["losetup", "--noheadings", "--output", "NAME", "--associated", str(image)]
        for device in run_program(command, check=False).output.split():
            run_program(["losetup", "--detach", device], check=False)


def boottime() -> float:
    """Return the seconds since the host booted (CLOCK_BOOTTIME), as used in the journal."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def _start_switch(lifeline: Lifeline) -> int:
    """Start a process that holds the switch's network namespace, and return its pid once the namespace exists."""
    holder = subprocess.Popen(
        ["unshare", "--net", "sh", "-c", "read -r word && exec sleep infinity"],
        stdin=lifeline.reader,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,  # A lab that keeps running must not hold its caller's pipe open.
        start_new_session=True,
    )
    lifeline.handed_over()
    own = os.readlink("/proc/self/ns/net")
    if not waiting.wait_for(
        lambda: holder.poll() is None and os.readlink(f"/proc/{holder.pid}/ns/net") != own, 5, 0.002
    ):
        raise LabError("cannot create the network namespace for the lab's switch")
    return holder.pid
