"""Runs clusters without root privileges, using one loopback address for each node."""

import hashlib
import itertools
import os
import re
import shutil
import signal
import socket
import subprocess
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from heartbeat.command import BIND_VARIABLE, KEEP_VARIABLE
from ipc.files.node_directories import RUN_VARIABLE, NodeDirectories
from ipc.system.node_name import store_node_name
from ipc.system.programs import run_program
from ipc.system.waiting import wait_for
from lab.namespaces.node import COMMANDS, LabError
from ocf.lib import process_table

PREFIX = "pacekeeper-loopback-"
KILL_S_MAX = 10.0


class LoopbackCluster:
    """A cluster of ordinary processes in which each node has its own directories and loopback address."""

    def __init__(self, directory: Path, addresses: Mapping[str, str]) -> None:
        """`addresses` maps each node's name to its loopback address."""
        self.directory, self.addresses = directory, addresses
        self.variables: dict[str, dict[str, str]] = {}
        """Additional environment variables, by node."""

    def write_files(self, settings: str, authkeys: str, port: int) -> None:
        """Create the nodes' directories and files. `settings` is ha.cf without its log, link and node directives."""
        links = "".join(f"ucast lo {address}\n" for address in self.addresses.values())
        for name in self.addresses:
            base = self.directory / name
            for each in ("config", "state", "run", "log", "home"):
                (base / each).mkdir(parents=True)
            (base / "config/ha.cf").write_text(
                f"logfile {base / 'log/ha-log'}\n{settings}udpport {port}\n{links}node {' '.join(self.addresses)}\n"
            )
            (base / "config/authkeys").touch(0o600)
            (base / "config/authkeys").write_text(authkeys)
            store_node_name(self.directories(name), name)

    def start(self, *nodes: str) -> None:
        """Run `heartbeat start` in parallel on the given nodes or on all nodes."""
        starting = [
            subprocess.Popen(
                self.marked(name, [str(COMMANDS / "heartbeat"), "start"]),
                env=self.environment(name),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                start_new_session=True,
            )
            for name in nodes or self.addresses
        ]
        for process in starting:
            output, _ = process.communicate()
            if process.returncode != 0:
                raise LabError(f"heartbeat start exited with {process.returncode}\n{output}")

    def kill(self, node: str) -> None:
        """Kill all of a node's processes, including its resources. Raises LabError if any survive."""

        def kill_all() -> bool:
            pids = list(self.processes(node))
            # Freeze all processes first, so that none can react to the death of another.
            for number, pid in itertools.product((signal.SIGSTOP, signal.SIGKILL), pids):
                with suppress(ProcessLookupError):
                    os.kill(pid, number)
            return not pids

        if not wait_for(kill_all, KILL_S_MAX, 0.002):
            raise LabError(f"cannot kill these processes of {node}: {', '.join(map(str, self.processes(node)))}")
        # /run is empty after a power cut.
        for path in self.directories(node).run.glob("*"):
            if path.is_dir():
                shutil.rmtree(path, ignore_errors=True)
            else:
                path.unlink(missing_ok=True)

    def processes(self, node: str) -> Iterator[int]:
        """Yield the ids of other processes that have the node's mark, or that refer to the node's directories."""
        mark = re.compile(rf"Max realtime timeout +{self._mark(node)} ")
        variable, base = f"{RUN_VARIABLE}={self.directories(node).run}", f"{self.directory / node}/"
        for each in process_table.scan():
            if each.pid == os.getpid():
                continue
            is_related = each.uid() == os.getuid() and (variable in each.environment() or base in each.title())
            if is_related or mark.search(each.read("limits")):
                yield each.pid

    def marked(self, node: str, command: Sequence[str]) -> list[str]:
        """Return a command line whose process and descendants belong to the node, even if they clear their environment.

        The mark is a soft RLIMIT_RTTIME of thousands of years, which is inherited and has no effect.
        """
        return ["prlimit", f"--rttime={self._mark(node)}:", "--", *command]

    def _mark(self, node: str) -> int:
        return 1 << 60 | int.from_bytes(hashlib.sha256(os.fsencode(self.directory / node)).digest()[:7])

    def directories(self, node: str) -> NodeDirectories:
        """Return the directories through which the client API reaches a node."""
        base = self.directory / node
        return NodeDirectories(base / "config", base / "state", base / "run", base / "log")

    def environment(self, node: str) -> dict[str, str]:
        """Return the environment in which commands act on the given node."""
        return {
            "PATH": f"{COMMANDS}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "LANG": "C.UTF-8",
            "HOME": str(self.directory / node / "home"),
            "HA_VARRUN": str(self.directories(node).run),
            KEEP_VARIABLE: "HA_VARRUN",
            BIND_VARIABLE: self.addresses[node],
            **self.directories(node).environment(),
            **self.variables.get(node, {}),
        }

    def command(self, node: str, *argv: str) -> str:
        """Run a command in a node's environment and return its output."""
        done = run_program([COMMANDS / argv[0], *argv[1:]], check=False, timeout_s=30, env=self.environment(node))
        if done.code:
            raise LabError(f"{' '.join(argv)} exited with {done.code}\n{done.output}{done.errors}")
        return done.output

    def log(self, node: str) -> str:
        """Return the contents of a node's log."""
        return (self.directories(node).log / "ha-log").read_text(errors="replace")

    def close(self) -> None:
        """Kill the processes of all nodes and remove their directories."""
        try:
            for node in self.addresses:
                self.kill(node)
        finally:
            shutil.rmtree(self.directory, ignore_errors=True)


def drop_heartbeats(address: str, peers: Iterable[str], port: int) -> ExitStack:
    """Drop the datagrams between a node and its peers until the result is closed. This needs no privileges.

    Linux delivers a datagram to a connected socket in preference to an unconnected socket on the same address and port.
    The nodes close their TCP connections themselves when they no longer receive heartbeats.
    """
    with ExitStack() as sinks:
        for peer in peers:
            for receiver, sender in ((address, peer), (peer, address)):
                sink = sinks.enter_context(socket.socket(type=socket.SOCK_DGRAM))
                sink.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                sink.bind((receiver, port))
                sink.connect((sender, port))
        return sinks.pop_all()


def free_port(addresses: tuple[str, ...]) -> int:
    """Return a port that is free for UDP and TCP on all the addresses. Raises LabError."""
    reason = "no port is free"
    for _ in range(20):
        port = 0
        sockets: list[socket.socket] = []
        try:
            for address in addresses:
                for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                    sockets.append(socket.socket(socket.AF_INET, kind))
                    sockets[-1].bind((address, port))
                    port = sockets[-1].getsockname()[1]
            return int(port)
        except OSError as error:
            reason = f"{address}: {error.strerror}"
        finally:
            for each in sockets:
                each.close()
    raise LabError(f"cannot use the loopback addresses: {reason}")
