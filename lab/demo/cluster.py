"""The three-node cluster of the demo and the playground, apart from how its nodes are isolated."""

import os
import secrets
import shlex
import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from pathlib import Path

from heartbeat.config.initial_timeouts import FAST
from heartbeat.status_query import running_status
from ipc.files.node_directories import NodeDirectories
from ipc.module_command import child_command
from ipc.system.programs import ProgramTimeout, run_program
from lab.console import Call
from lab.demo.invocation import CLUSTER_VARIABLE
from lab.namespaces.lab import AGENTS
from lab.namespaces.node import UMASK, LabError
from lab.namespaces.parent_pipe import Lifeline
from lab.outage import Recording

TIMEOUTS = FAST
FENCE_DEVICE = "power"
WEB_SERVER = "web"
SETTINGS = f"""\
keepalive {TIMEOUTS.keepalive_ms}ms
warntime {TIMEOUTS.warntime_ms}ms
deadtime {TIMEOUTS.deadtime_ms}ms
initdead {TIMEOUTS.initdead_ms}ms
auto_failback on
"""
_COMMAND_S_MAX = 120
_HTTPD = """\
#!/bin/sh
### BEGIN INIT INFO
# Provides:          httpd
# Short-Description: The demo's web server
### END INIT INFO
exec env HTTPD_ENGINE=python {command} "$@"
"""


class DemoCluster(ABC):
    """A cluster with a web service and a power switch. It runs for as long as the process that created it.

    The methods may raise LabError.
    """

    place: str
    """How the nodes run, for display."""
    url: str
    """The address of the web service."""
    cib_file: str
    """The path of cib.xml in a node's shell."""
    limitations: tuple[str, ...] = ()

    def __init__(self, directory: Path, nodes: Sequence[str]) -> None:
        self.directory, self.nodes = directory, tuple(nodes)
        self._lifeline = Lifeline()
        # This process removes the cluster if its owner is killed.
        self._cleaner = subprocess.Popen(
            ["sh", "-c", 'read -r word || exec "$@"', "sh", *child_command("lab.kept"), "stop"],
            env=os.environ | {CLUSTER_VARIABLE: str(directory)}, start_new_session=True,
            stdin=self._lifeline.reader, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        )  # fmt: skip
        self._lifeline.handed_over()

    def configuration(self) -> list[str]:
        """Return the `crm configure` commands that define the fence device and the service."""
        primitives = self._primitives() | {WEB_SERVER: "lsb:httpd"}
        return [
            f"primitive {FENCE_DEVICE} stonith:fence_lab socket={shlex.quote(str(self.directory / 'power'))}",
            *(f"primitive {name} {definition} op monitor interval=2s" for name, definition in primitives.items()),
            f"group website {' '.join(primitives)}",
            f"location first-choice website 100: {self.nodes[0]}",
            f"location second-choice website 50: {self.nodes[1]}",
        ]

    def command(self, node: str, *argv: str, stdin: str = "") -> str:
        """Run a command on a node and return its output."""
        command, environment = self.call(node, argv)
        try:
            done = run_program(
                command, check=False, timeout_s=_COMMAND_S_MAX, stdin=stdin, env=environment, umask=UMASK
            )
        except ProgramTimeout:
            raise LabError(f"{node}: '{shlex.join(argv)}' did not finish within {_COMMAND_S_MAX} s") from None
        if done.code:
            raise LabError(f"{node}: '{shlex.join(argv)}' exited with {done.code}\n{done.output}{done.errors}")
        return done.output

    def is_running(self, node: str) -> bool:
        """Return whether a node has power and runs the cluster software."""
        try:
            return running_status(self.directories(node)) is not None
        except LabError:
            return False

    def close(self) -> None:
        """Stop the cluster and remove its files."""
        self._remove()
        self._lifeline.release()
        self._cleaner.wait()

    @abstractmethod
    def _primitives(self) -> dict[str, str]:
        """Return the definitions of the resources that the web server depends on, by id."""

    @abstractmethod
    def _remove(self) -> None: ...

    @abstractmethod
    def power_on(self, node: str) -> None:
        """Power on a node if it is off, without starting the cluster software."""

    @abstractmethod
    def start(self, nodes: Iterable[str]) -> None:
        """Connect and power on the nodes, and run `heartbeat start` on them."""

    @abstractmethod
    def kill(self, node: str) -> None:
        """Cut a node's power."""

    @abstractmethod
    def disconnect(self, node: str) -> None:
        """Cut a node's link to the other nodes until the next `start`. The power switch stays reachable."""

    @abstractmethod
    def fenced_at_ms(self, node: str) -> int | None:
        """Return when the power switch last fenced a node, in milliseconds of CLOCK_BOOTTIME."""

    @abstractmethod
    def directories(self, node: str) -> NodeDirectories:
        """Return the directories through which the client API reaches a node."""

    @abstractmethod
    def call(self, node: str, argv: Sequence[str]) -> Call:
        """Return the command line and environment that run a command in the home directory of one of `machines`."""

    @property
    def machines(self) -> tuple[str, ...]:
        """The names of the nodes, and of the client if it is a separate machine."""
        return self.nodes

    @abstractmethod
    def probe(self) -> Recording:
        """Start requesting the web page continuously."""

    @abstractmethod
    def double_mounts(self) -> list[str]:
        """Describe each occasion on which two nodes had the shared disk mounted."""

    @abstractmethod
    def console(self, node: str) -> str:
        """Start the web console on all nodes that have power, and return a login URL for the given node."""

    @abstractmethod
    def log(self, node: str) -> str:
        """Return the contents of a node's log. Raises OSError."""


def new_authkeys() -> str:
    """Return the text of an authkeys file with a random key. Commands between the nodes require encryption."""
    return f"auth 1\n1 aes256-gcm {secrets.token_hex(32)}\n"


def write_fence_agent(path: Path) -> None:
    """Install `fence_lab` with an explicit interpreter, because the PATH may have no `python3`."""
    _write_script(path, f"#!/bin/sh\nexec {shlex.join([sys.executable, '-I', str(AGENTS / 'fence_lab')])}\n")


def write_init_script(path: Path, example: Path, **settings: object) -> None:
    """Install an init script that runs the example's web server with the given `HTTPD_` variables."""
    variables = (f"HTTPD_{name.upper()}={value}" for name, value in (settings | {"python": sys.executable}).items())
    _write_script(path, _HTTPD.format(command=shlex.join([*variables, "sh", str(example / "init.d/httpd")])))


def write_ssh_refusal(path: Path) -> None:
    """Install a replacement for ssh or scp that fails without contacting any host."""
    _write_script(path, "#!/bin/sh\necho 'SSH is not available in the demo cluster' >&2\nexit 255\n")


def _write_script(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)
