"""One node of the lab: a set of namespaces with its own network, processes, mounts, name and files."""

import contextlib
import itertools
import os
import signal
import subprocess
import sys
import sysconfig
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO

import msgspec

from heartbeat.config.cluster_stack import recorded_engine
from ipc.files.node_directories import NodeDirectories
from ipc.system.waiting import wait_for
from lab.namespaces.mounts import HOME, RootPlan
from lab.namespaces.network import Bridge
from lab.namespaces.parent_pipe import Lifeline
from ocf.lib import process_table

HANGS_S = 600.0
"""The time after which a wait is considered hung. It is generous so that slow hosts do not cause failures."""
INTERFACE = "eth0"
UMASK = 0o022
"""The umask of commands on a node, regardless of the caller's."""
PREFIX = 16
COMMANDS = Path(sysconfig.get_path("scripts"))
"""The directory in which Pacekeeper's commands are installed."""


class LabError(RuntimeError):
    """Raised if setting up or controlling the lab fails."""


class WaitTimeout(LabError):
    """A condition did not become true in time."""


class CommandFailed(LabError):
    """Raised if a checked command on a node exits with a non-zero status."""

    def __init__(self, node: str, result: subprocess.CompletedProcess[str]) -> None:
        super().__init__(
            f"{node}: {' '.join(map(str, result.args[result.args.index('--') + 1 :]))} exited with "
            f"{result.returncode}\n{result.stdout}{result.stderr}"
        )
        self.result = result


class Node:
    """A machine of the lab. It is off until `boot`; its files survive `kill`, its processes and mounts do not."""

    def __init__(self, name: str, address: str, directory: Path, switch: Bridge, port: str) -> None:
        """`port` is the name of the node's port on the switch."""
        self.name = name
        self.address = address
        self.directory = directory
        self.extra_directories: tuple[str, ...] = ()
        self.commands = COMMANDS
        """The first directory on the node's PATH. Change it to run another version of Pacekeeper."""
        self.after_boot: list[Callable[[], None]] = []
        """Steps that complete each boot, including a boot by the fence device."""
        self._switch = switch
        self._port = port
        self._holder: subprocess.Popen[bytes] | None = None
        self._lifeline: Lifeline | None = None
        self._pid = 0
        self.power_lock = threading.RLock()
        """Serialises power changes, which both the test and the power switch's threads make."""

    @property
    def is_on(self) -> bool:
        """Whether the node has power."""
        if self._holder is not None:
            return self._holder.poll() is None
        return self._pid != 0 and Path(f"/proc/{self._pid}/ns/pid").exists()

    def outlive(self) -> None:
        """Keep the node running after this process exits."""
        if self._lifeline is not None:
            self._lifeline.release()

    def adopt(self, pid: int) -> None:
        """Attach to a node that another process left running. `pid` is the node's init process."""
        self._pid = pid

    @property
    def pid(self) -> int:
        """The host pid of the node's init process. Raises LabError if the node is off."""
        if not self.is_on:
            raise LabError(f"{self.name} is off")
        return self._pid

    def file(self, path: str) -> Path:
        """Return the host path of a file in the node's /etc, /usr or /var. It is readable even if the node is off."""
        return self.directory / path.lstrip("/")

    def boot(self) -> None:
        """Create the node's namespaces, mounts and network, without starting any daemon. Raises LabError."""
        with self.power_lock:
            if self.is_on:
                raise LabError(f"{self.name} is already on")
            self._boot()
            for step in self.after_boot:
                step()

    def ensure_on(self) -> None:
        """Boot the node if it is off. If another thread is booting it, wait until that boot is complete."""
        with self.power_lock:
            if not self.is_on:
                self.boot()

    def _boot(self) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        plan = self.directory / "plan.json"
        plan.write_bytes(
            msgspec.json.encode(
                RootPlan(hostname=self.name, directory=str(self.directory), directories=self.extra_directories)
            )
        )
        holder = self._unshare(plan)
        children = Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text().split()
        self._pid = int(children[-1])
        self._holder = holder  # Other threads now see the node as powered on.
        self._connect()

    def _connect(self) -> None:
        self._switch.connect(self._port, self._pid, INTERFACE, self.address, PREFIX)

    @property
    def _ports(self) -> dict[str, str]:
        """The switch port of each interface."""
        return {INTERFACE: self._port}

    def _unshare(self, plan: Path) -> subprocess.Popen[bytes]:
        readable, writable = os.pipe()
        lifeline = self._lifeline = Lifeline()
        with (self.directory / "console").open("ab") as console:
            holder = self._start_holder(plan, writable, lifeline.reader, console)
        os.close(writable)
        lifeline.handed_over()
        try:
            self._wait_ready(holder, readable)
        except BaseException:
            holder.kill()
            holder.wait()
            lifeline.cut()
            raise
        finally:
            os.close(readable)
        return holder

    def _start_holder(self, plan: Path, ready: int, lifeline: int, console: IO[bytes]) -> subprocess.Popen[bytes]:
        """Start the process that holds the namespaces; the node's process 1 writes to `ready` when it has booted."""
        isolated = ["-I"] if sys.flags.isolated else []
        command = ["unshare", "--net", "--pid", "--mount", "--uts", "--ipc", "--fork", "--kill-child"]
        command += [sys.executable, *isolated, "-m", "lab.namespaces.reaper", str(plan), str(ready), str(lifeline)]
        return subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=console,
            stderr=console,
            pass_fds=(ready, lifeline),
            start_new_session=True,
            umask=UMASK,
        )

    def _wait_ready(self, holder: subprocess.Popen[bytes], readable: int) -> None:
        os.set_blocking(readable, False)
        said = bytearray()

        def has_booted_or_exited() -> bool:
            with contextlib.suppress(BlockingIOError):
                said.extend(os.read(readable, 64))
            return b"ready" in said or holder.poll() is not None

        wait_for(has_booted_or_exited, HANGS_S, 0.002)
        if b"ready" not in said:
            console_text = (self.directory / "console").read_text(errors="replace")[-2000:]
            raise LabError(f"{self.name} failed to boot:\n{console_text}")

    # -- power and faults ------------------------------------------------------------------------------------------

    def kill(self) -> None:
        """Cut the node's power: take its link down, kill all its processes, and discard its mounts and addresses."""
        with self.power_lock:
            if self.is_on:
                self._cut_power()

    def _cut_power(self) -> None:
        self.unplug()
        with contextlib.suppress(ProcessLookupError):  # The node may have died since the caller checked.
            os.kill(self._pid, signal.SIGKILL)
        if self._holder is not None:
            self._holder.wait(timeout=10)
        self._clear()

    def _clear(self) -> None:
        """Release the pipe and switch port of a node that is off."""
        if self._lifeline is not None:
            self._lifeline.cut()
        for port in self._ports.values():
            self._switch.remove_port(port)
        self._holder = None
        self._pid = 0

    def reboot(self) -> None:
        """Power-cycle the node without starting its daemons."""
        self.kill()
        self.boot()

    def unplug(self) -> None:
        """Pull the network cables."""
        for port in self._ports.values():
            self._switch.set_port(port, up=False)

    def plug(self) -> None:
        """Put the network cables back."""
        for port in self._ports.values():
            self._switch.set_port(port, up=True)

    def processes(self) -> Iterator[tuple[int, list[str]]]:
        """Yield the host pid and command line of each of the node's processes except init."""
        try:
            namespace = os.readlink(f"/proc/{self.pid}/ns/pid")
        except FileNotFoundError:  # The node has just lost power.
            return
        for each in process_table.scan():
            if each.pid != self._pid and each.link("ns/pid") == namespace:
                yield each.pid, each.arguments()

    def daemon_pids(self, daemon: str) -> list[int]:
        """Return the pids of `heartbeat`, `crmd`, `lrmd`, `pengine` or `corosync` on this node."""
        found = []
        for pid, command in self.processes():
            module = command[command.index("-m") + 1].partition(".")[0] if "-m" in command[:-1] else ""
            if module == daemon or (daemon == "corosync" and command and Path(command[0]).name == daemon):
                found.append(pid)
        return sorted(found)

    def kill_daemon(self, daemon: str) -> int:
        """Kill the oldest process of a daemon and return its pid. Raises LabError if the daemon is not running."""
        pids = self.daemon_pids(daemon)
        if not pids:
            raise LabError(f"{daemon} is not running on {self.name}")
        os.kill(pids[0], signal.SIGKILL)
        return pids[0]

    def pause(self, daemon: str | None = None) -> None:
        """Send SIGSTOP to one daemon, or to all processes on the node."""
        with self.power_lock:  # Pausing a step of `after_boot` would block all power changes.
            self._signal(signal.SIGSTOP, daemon)

    def resume(self, daemon: str | None = None) -> None:
        """Undo `pause`."""
        self._signal(signal.SIGCONT, daemon)

    @contextlib.contextmanager
    def stalled(self) -> Iterator[None]:
        """Pause all processes inside the `with` block, as a hypervisor does. The node may be fenced meanwhile."""
        with self.power_lock:
            init = self.pid
            pids = self._own_pids()  # A second search would prolong the stall on a busy host.
            _send_signal(signal.SIGSTOP, pids)
        try:
            yield
        finally:
            with self.power_lock:
                if self.is_on and self.pid == init:
                    _send_signal(signal.SIGCONT, pids)

    def _signal(self, number: signal.Signals, daemon: str | None) -> None:
        _send_signal(number, self.daemon_pids(daemon) if daemon else self._own_pids())

    def _own_pids(self) -> list[int]:
        """Return the node's pids, except for commands that the lab started from outside.

        Pausing such a command would also stop its parent on the host, which would never be resumed.
        """
        pids = [pid for pid, _ in self.processes()]
        inside = {self.pid, *pids}
        return [pid for pid in pids if _parent(pid) in inside]

    # -- commands --------------------------------------------------------------------------------------------------

    def command(self, argv: Sequence[str]) -> list[str]:
        """Return the command line that runs `argv` in this node's home directory."""
        # Without an argument, --wd uses the directory of the node's init. A path would be resolved on the host.
        return ["nsenter", "--target", str(self.pid), "--all", "--wd", "--", *argv]

    def environment(self) -> dict[str, str]:
        """Return a clean login environment for the node, with Pacekeeper's commands on the PATH."""
        return {
            "PATH": f"{self.commands}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": HOME,
            "LANG": "C.UTF-8",
            "TERM": os.environ.get("TERM", "dumb"),
        }

    def run(
        self,
        argv: Sequence[str],
        *,
        check: bool = True,
        timeout: float = HANGS_S,
        stdin: str = "",
        env: Mapping[str, str] | None = None,
    ) -> subprocess.CompletedProcess[str]:
        """Run a command on the node. With `check`, raise CommandFailed if it exits with a non-zero status."""
        result = subprocess.run(
            self.command(argv),
            input=stdin,
            capture_output=True,
            text=True,
            timeout=timeout,
            env={**self.environment(), **(env or {})},
            umask=UMASK,
            check=False,
        )
        if check and result.returncode != 0:
            raise CommandFailed(self.name, result)
        return result

    def spawn(self, argv: Sequence[str]) -> subprocess.Popen[str]:
        """Start a command on the node with its output in pipes; the caller ends it."""
        return subprocess.Popen(
            self.command(argv),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env=self.environment(),
            umask=UMASK,
        )

    def start(self) -> None:
        """Run `heartbeat start` on the node."""
        self.run(["heartbeat", "start"])

    def stop(self, timeout: float = HANGS_S) -> None:
        """Leave the cluster cleanly with `heartbeat stop`. Also stop Corosync if it is the cluster stack."""
        self.run(["heartbeat", "stop"], timeout=timeout)
        if self.daemon_pids("corosync") and recorded_engine(self.directories().state) == "corosync":
            stop = "from heartbeat.corosync import service_control; service_control.stop()"
            self.run([sys.executable, "-Ic", stop], timeout=timeout)

    def directories(self) -> NodeDirectories:
        """Return the host paths of the node's directories, for use with the client API."""
        inside = Path(f"/proc/{self.pid}/root")
        return NodeDirectories(
            config=inside / "etc/ha.d",
            state=inside / "var/lib/pacekeeper",
            run=inside / "run/pacekeeper",
            log=inside / "var/log/pacekeeper",
        )

    def mounted(self, device: str) -> bool:
        """Whether the block device is mounted in the node's mount namespace."""
        number = os.stat(device).st_rdev
        wanted = f" {os.major(number)}:{os.minor(number)} /"
        try:
            with open(f"/proc/{self.pid}/mountinfo", "rb", buffering=0) as table:
                return wanted.encode() in table.read()  # spaces within a field are escaped
        except OSError, LabError:
            return False

    def has_address(self, address: str) -> bool:
        """Whether an IPv4 address is configured on the node."""
        try:
            table = Path(f"/proc/{self.pid}/net/fib_trie").read_text()
        except OSError, LabError:
            return False
        lines = table.splitlines()
        return any(
            address in line.split() and "host LOCAL" in following for line, following in itertools.pairwise(lines)
        )


def _send_signal(number: signal.Signals, pids: Sequence[int]) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def _parent(pid: int) -> int:
    """Return the parent pid of a process, or 0 if the process has exited."""
    found = process_table.find(pid)
    return 0 if found is None else found.parent
