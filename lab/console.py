"""Makes the web console of a lab cluster reachable from a browser on the host."""

import re
import socket
import subprocess
import sys
from collections.abc import Callable, Iterable
from importlib.util import find_spec

from ipc.system.programs import run_program
from ipc.system.waiting import wait_for
from lab.namespaces.node import LabError, Node
from manage.installation.system.installed_paths import console_install_command

PORT = 7630
OPENING = ("crm", "console", "open")
START_S = 60.0
NOT_INSTALLED = f"The web console is not installed. To add it, run: {console_install_command()}"
_KEYS = "/etc/ha.d/remote"

Call = tuple[list[str], dict[str, str]]
"""A command line with its environment."""


def is_installed() -> bool:
    """Return whether the console's optional dependencies are installed."""
    return all(find_spec(name) is not None for name in ("starlette", "uvicorn"))


def address(opening: Call, serving: Callable[[], Call]) -> str:
    """Return a single-use login URL that is valid for one minute, starting the console if necessary.

    `opening` runs `OPENING` on a node. `serving` returns the command that starts its console. Raises LabError.
    """
    found = login_url(opening)
    if found:
        return found
    _start(serving())
    if not (found := wait_for(lambda: login_url(opening), START_S, 0.2)):
        raise LabError(f"the console did not start within {START_S:g} s")
    return found


def start_on_all_nodes(node: Node, nodes: Iterable[Node]) -> str:
    """Return a login URL for a node in a network namespace.

    The console is started on every running node, so that it can show the history of the whole cluster.
    """

    def started(each: Node) -> str:
        serving = each.command(["pacekeeper", "console", "--port", str(PORT)]), each.environment()
        return address((each.command(OPENING), each.environment()), lambda: serving)

    running = [each for each in nodes if each.is_on]
    first = next((each for each in running if each.file(_KEYS).exists()), node)
    started(first)
    for other in running:
        if not other.file(_KEYS).exists():
            keys = first.run(["sh", "-c", f"tar -C / -cf - .{_KEYS} | base64"]).stdout
            other.run(["sh", "-c", "base64 -d | tar -C / -xf -"], stdin=keys)
        started(other)
    return started(node).replace(f":{PORT}/", f":{_forwarded_port(node)}/")


def _forwarded_port(node: Node) -> int:
    """Return a loopback port of the host that is forwarded to the node's console until the node is powered off."""
    known = node.run(["cat", "/run/console-port"], check=False).stdout
    if known:
        return int(known)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        words = [sys.executable, "-I", "-m", "lab.forwarding", str(listener.fileno()), str(PORT)]
        _start((node.command(words), node.environment()), listener.fileno())
        port = int(listener.getsockname()[1])
    node.run(["tee", "/run/console-port"], stdin=str(port))
    return port


def _start(call: Call, *descriptors: int) -> None:
    try:
        subprocess.Popen(
            call[0], env=call[1], start_new_session=True, pass_fds=descriptors,
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        )  # fmt: skip
    except OSError as error:
        raise LabError(f"cannot start the console: {error}") from error


def login_url(opening: Call) -> str:
    """Return a login URL, or an empty string if the console is not running."""
    command, environment = opening
    done = run_program(command, env=environment, check=False)
    return re.sub(r"//[^:/]+:", "//localhost:", done.output.strip())
