"""Simulated BMCs for the real `fence_ipmilan`, served by OpenIPMI's `ipmi_sim` on the lab's network.

A BMC acknowledges a power command immediately and executes it later, even if the sender has lost power by then. The
BMCs are independent, so two nodes can power each other off. The file formats are described in ipmi_lan(5).
"""

import os
import shutil
import signal
import threading
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import NamedTuple

from lab.namespaces.lab import NETWORK, Lab, boottime
from lab.namespaces.node import INTERFACE, PREFIX, LabError

LOGIN = "lanplus=1 cipher=3 username=admin password=secret"
"""Parameters for `fence_ipmilan`. Without `cipher`, ipmitool waits for a list that older simulators do not send."""
_FIRST_ADDRESS = 101
_START_TIMEOUT_S = 60
_SETTINGS = """\
name "{node}"
set_working_mc 0x20
startlan 1
  addr {address} 623
  priv_limit admin
  allowed_auths_admin md5
  guid a123456789abcdefa123456789abcdef
endlan
chassis_control "sh {directory}/chassis"
user 2 true "admin" "{password}" admin 60 md5
"""
_CONTROLLER = "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\nmc_enable 0x20\n"
_CHASSIS = 'cd "${0%/*}"; echo "$*" >requests; read -r reply <replies; echo "$reply"\n'
_POWER_COMMANDS = {"set power 0": "off", "set power 1": "on"}


class PowerCommand(NamedTuple):
    """An `off` or `on` command, with its arrival time in seconds since the host booted."""

    received_at: float
    action: str


class Bmc:
    """The BMC of one node. It stays reachable while the node is off."""

    def __init__(self, lab: Lab, name: str, address: str, *, boots_node: bool) -> None:
        self.address = address
        self.latency_s = 1.0
        """The time from an `off` command until the node's processes are killed."""
        self.status_delay_s = 0.0
        """The shortest time from an `off` command until the status is "off". The kernel needs a varying time to end a
        node, so an exact response time requires a delay above `latency_s`."""
        self.commands: list[PowerCommand] = []
        self._lab = lab
        self._node = lab[name]
        self._boots_node = boots_node
        self._self_test = threading.Event()
        self._node.after_boot.append(self._self_test.clear)
        self._relay = ThreadPoolExecutor(max_workers=1)
        self._executions: list[Future[None]] = []
        self._directory = lab.directory / f"bmc-{name}"
        self._directory.mkdir()
        (self._directory / "controller").write_text(_CONTROLLER)
        (self._directory / "chassis").write_text(_CHASSIS)
        self._requests = _create_fifo(self._directory / "requests")
        self._replies = _create_fifo(self._directory / "replies")
        self._server = threading.Thread(target=self._serve, name=f"bmc-{name}", daemon=True)
        self._server.start()

    @property
    def has_power(self) -> bool:
        """Whether the node is running or in its power-on self-test."""
        return self._self_test.is_set() or self._node.is_on

    @property
    def is_switching(self) -> bool:
        """Whether a command has been acknowledged but not yet executed."""
        return not all(execution.done() for execution in self._executions)

    def actions(self, since_s: float = 0) -> list[str]:
        """Return the actions of the commands that arrived at or after `since_s`."""
        return [command.action for command in self.commands if command.received_at >= since_s]

    def start(self, password: str = "secret") -> None:
        """Start the simulator, and wait until it listens."""
        host = self._lab.device_host
        settings = self._directory / "settings"
        settings.write_text(
            _SETTINGS.format(node=self._node.name, address=self.address, directory=self._directory, password=password)
        )
        host.ensure_on()
        host.run(["ip", "address", "replace", f"{self.address}/{PREFIX}", "dev", INTERFACE])
        simulator = ["ipmi_sim", "-n", "-c", str(settings), "-f", f"{self._directory}/controller", "-s", "/run"]
        host.run(["sh", "-c", '"$@" >/dev/null 2>&1 &', "sh", *simulator])
        self._lab.wait_for(f"the BMC of {self._node.name} listens", self._is_listening, _START_TIMEOUT_S)

    def stop(self) -> None:
        """Stop the simulator, as if the BMC had crashed."""
        for pid, command in self._lab.device_host.processes():
            if str(self._directory / "settings") in command:
                os.kill(pid, signal.SIGKILL)
        self._lab.wait_for(f"the BMC of {self._node.name} has stopped", lambda: not self._is_listening())

    def close(self) -> None:
        """Finish the acknowledged commands, and raise the error of any that failed."""
        os.write(self._requests, b"\n")
        self._server.join()
        os.close(self._replies)
        self._relay.shutdown()
        for execution in self._executions:
            execution.result()

    def _is_listening(self) -> bool:
        return bool(self._lab.device_host.run(["ss", "-Hlun", "src", f"{self.address}:623"]).stdout)

    def _serve(self) -> None:
        with open(self._requests, encoding="ascii") as requests:
            while request := requests.readline().strip():
                if action := _POWER_COMMANDS.get(request):
                    self._executions.append(self._relay.submit(self._execute, action))
                    self.commands.append(PowerCommand(boottime(), action))
                reply = f"power:{int(self._reports_on())}" if request == "get power" else ""
                os.write(self._replies, f"{reply}\n".encode())

    def _reports_on(self) -> bool:
        return self.has_power or "off" in self.actions(boottime() - self.status_delay_s)

    def _execute(self, action: str) -> None:
        if action == "off":
            time.sleep(self.latency_s)
            self._lab.power_cut(self._node.name)
            self._self_test.clear()
        elif self._boots_node:
            self._node.ensure_on()
        elif not self._node.is_on:
            self._self_test.set()
        self._lab.fencings.append((boottime(), action, self._node.name))


def missing() -> str:
    """Return the reason why this host cannot simulate BMCs, or an empty string if it can."""
    return "" if shutil.which("ipmi_sim") else "the command ipmi_sim (package openipmi) is missing"


@contextmanager
def simulated_bmcs(lab: Lab, names: Iterable[str] = (), *, boot_nodes: bool = True) -> Iterator[dict[str, Bmc]]:
    """Yield the BMCs of the given nodes, or of all nodes. Their addresses are 172.16.20.101 and upwards.

    Without `boot_nodes`, a node that is switched on stays in its self-test until the caller boots it. A real server's
    self-test outlasts the failover too.
    """
    if reason := missing():
        raise LabError(f"cannot simulate BMCs: {reason}")
    with ExitStack() as stack:
        bmcs = {}
        for number, name in enumerate(names or lab.nodes, _FIRST_ADDRESS):
            bmcs[name] = stack.enter_context(closing(Bmc(lab, name, f"{NETWORK}{number}", boots_node=boot_nodes)))
            bmcs[name].start()
        yield bmcs


def _create_fifo(path: Path) -> int:
    """Create a FIFO and open both its ends, so that a script can open it without blocking."""
    os.mkfifo(path)
    return os.open(path, os.O_RDWR)
