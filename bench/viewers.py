"""What those who look at the web console cost the controller, and what an hour of events leaves in page and server.

usage: python -m bench.viewers [--viewers 0,1,50] [--primitives N] [--seconds N] [--events N] [--ahead]

Two nodes on loopback, see `bench.event_loop`, and the console of one of them, which lets all others of this machine go
first, as its unit has it. While an option changes again and again, each viewer has a stream of events, and asks for the
first page after each state, as browsers do. *Longest*: the longest time in which the controller did not answer.

Then one real browser (Debian's Chromium, if it is there) looks at that page during `--events` changes, two seconds
apart by its own clock: what the page holds and what the server takes, after a tenth of them and after all. At the end
the other node is killed: how much later than `crm_mon` could the page says so.
"""

import argparse
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing, suppress
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from urllib.parse import urlsplit

from bench.event_loop import ADDRESSES, Watch
from bench.figures import clean_up_on_sigterm, machine, say, table
from bench.loopback_nodes import Node, quiet_pair
from bench.memory import own_kib
from cib.requests import Request
from crmd.client import Client
from lab.console import OPENING, way_in
from lab.namespaces.node import COMMANDS
from tests.unit.console import chromium

PAUSE_S = 0.2
"""Between two changes."""
EVENT_MS = 2000
SERVING = ("pacekeeper", "console", "--port", "0", "--address", "127.0.0.1")
BEHIND = ("nice", "-n", "10")


def main() -> int:
    """Measure and print."""
    parser = argparse.ArgumentParser(prog="python -m bench.viewers", description=__doc__)
    parser.add_argument("--viewers", default="0,1,50")
    parser.add_argument("--primitives", type=int, default=300)
    parser.add_argument("--seconds", type=float, default=20.0, help="how long each number of viewers looks")
    parser.add_argument("--events", type=int, default=1800)
    parser.add_argument("--ahead", action="store_true", help="go ahead of other programs of this machine (root)")
    options = parser.parse_args()
    Watch.ahead = options.ahead
    clean_up_on_sigterm()
    say(machine())
    try:
        with (
            tempfile.TemporaryDirectory(prefix="pacekeeper-viewers-") as directory,
            quiet_pair(Path(directory), ADDRESSES, options.primitives) as nodes,
            closing(Console(nodes[0])) as console,
        ):
            for node in nodes if options.ahead else ():
                node.put_ahead()
            counts = map(int, options.viewers.split(","))
            rows = [(str(count), *_watched(nodes[0], console, count, options.seconds)) for count in counts]
            say(table([("viewers", "changes", "longest, ms", "pages"), *rows]))
            if options.events and chromium.PROGRAM is not None:
                _an_hour(nodes, console, options.events, Path(directory, "browser"))
    except KeyboardInterrupt:
        return 130
    return 0


class Console:
    """That of a node, until it is closed."""

    def __init__(self, node: Node) -> None:
        self._environment = {**os.environ, **node.directories.environment(), "PATH": f"{COMMANDS}:{os.environ['PATH']}"}
        self._keeper = subprocess.Popen([*BEHIND, *SERVING], env=self._environment, stderr=subprocess.DEVNULL)

    def way_in(self) -> str:
        """An address that lets in one browser."""
        while True:
            if found := way_in((list(OPENING), self._environment)):
                return found
            if self._keeper.poll() is not None:
                raise SystemExit("viewers: the console has ended")
            time.sleep(PAUSE_S)

    def mib(self) -> float:
        """What its processes hold of their own."""
        children = Path(f"/proc/{self._keeper.pid}/task/{self._keeper.pid}/children").read_text().split()
        return sum(own_kib(pid) for pid in (self._keeper.pid, *map(int, children))) / 1024

    def close(self) -> None:
        """End it."""
        self._keeper.terminate()
        self._keeper.wait()


class Viewer:
    """A page that is open, as far as the server sees it."""

    def __init__(self, address: str) -> None:
        found = urlsplit(address)
        self._host, self._port = str(found.hostname), found.port
        first = self._connected()
        first.request("GET", found.path)
        answer = first.getresponse()
        self._headers = {"Cookie": str(answer.headers["set-cookie"]).partition(";")[0]}
        first.close()
        self.pages = 0
        self._stream = self._connected()
        self._stream.request("GET", "/api/v1/events", headers=self._headers)
        self._thread = threading.Thread(target=self._look)
        self._thread.start()

    def _connected(self) -> HTTPSConnection:
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return HTTPSConnection(self._host, self._port, context=context)

    def _look(self) -> None:
        beside = self._connected()
        with suppress(OSError, HTTPException, ValueError):  # its stream was ended
            for line in self._stream.getresponse():
                if line.startswith(b"event: state"):
                    beside.request("GET", "/", headers=self._headers)
                    self.pages += beside.getresponse().read().startswith(b"<!DOCTYPE")
        beside.close()

    def close(self) -> None:
        """Look away."""
        with suppress(OSError):
            self._stream.sock.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._stream.close()


def _watched(node: Node, console: Console, viewers: int, seconds: float) -> tuple[str, str, str]:
    with ExitStack() as stack:
        looking = []
        for _ in range(viewers):
            looking.append(Viewer(console.way_in()))
            stack.callback(looking[-1].close)
        with Watch(node) as watch, Client.connect(node.directories) as client:
            end, changes = time.monotonic() + seconds, 0
            while time.monotonic() < end:
                change(client, f"{viewers}-{changes}")
                changes += 1
                time.sleep(PAUSE_S)
    return str(changes), f"{watch.longest_ms:.0f}", str(sum(viewer.pages for viewer in looking))


def change(client: Client, name: str) -> None:
    """Give the cluster another name, which every page has in its title."""
    pair = f'<nvpair id="viewed-name" name="cluster-name" value="{name}"/>'
    xml = f'<crm_config><cluster_property_set id="viewed">{pair}</cluster_property_set></crm_config>'
    client.apply([Request("modify", section="crm_config", xml=xml.encode())])


def _an_hour(nodes: Sequence[Node], console: Console, events: int, home: Path) -> None:
    rows = [("events", "page: heap, KiB", "nodes and listeners", "server, MiB")]
    hosts = {"localhost": "127.0.0.1"}
    with chromium.chromium(home, hosts=hosts) as browser, Client.connect(nodes[0].directories) as client:
        window = browser.window()
        window.open(console.way_in())
        window.wait_until("!!document.querySelector('main .sentence')")
        for number in range(1, events + 1):
            change(client, f"event-{number}")
            window.wait_until(f"document.title.endsWith('event-{number}')")
            window.wait(EVENT_MS)
            if number in (events // 10, events):
                found = window.holds()
                held = found["Nodes"] + found["JSEventListeners"]
                heap = found["JSHeapUsedSize"] / 1024
                rows.append((str(number), f"{heap:.0f}", f"{held:.0f}", f"{console.mib():.0f}"))
        say(table(rows))
        nodes[1].kill()
        while len(client.state().members) > 1:
            pass
        known = time.monotonic()
        window.wait_until("/node2 is (lost|offline)/.test(document.querySelector('main').innerText)")
        say(f"the page has a lost node {time.monotonic() - known:.2f} s after the controller")


if __name__ == "__main__":
    sys.exit(main())
