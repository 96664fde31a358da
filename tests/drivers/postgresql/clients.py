"""Clients that write to a replicated PostgreSQL database and check it.

They are threads of this process whose sockets belong to the lab's client machine. One writer connects to each node's
own address, so the test also records commits that an isolated or outdated primary acknowledges.
"""

import itertools
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import NamedTuple

from pyroute2 import netns

from lab.namespaces.lab import CLIENT_ADDRESS, Lab, boottime
from lab.namespaces.node import HANGS_S, Node
from tests.drivers.soak.postgres import PostgresError, PostgresSession

HBA_RULE = f"host all postgres {CLIENT_ADDRESS}/32 trust"
"""The pg_hba.conf line that the clients need."""
SYNCHRONOUS = frozenset({"sync", "quorum"})
"""The values of `sync_state` for a standby that confirms commits."""
UNAVAILABLE = (OSError, PostgresError)
CONNECT_S = 0.05
UNREACHABLE_MS = 250
QUERY_S = 10.0
ROLE_CHECK_S = 0.2


class Commit(NamedTuple):
    """An acknowledged row."""

    number: int
    at: float
    """Seconds since the host booted."""
    address: str
    """The address to which the writer was connected."""


class _Session(PostgresSession):
    """A session that soon abandons an unreachable server, but waits for a commit that is merely blocked."""

    def _connect(self, address: tuple[str, int], timeout_s: float) -> socket.socket:
        connection = super()._connect(address, CONNECT_S)
        connection.settimeout(timeout_s)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, UNREACHABLE_MS)
        return connection


class Clients:
    """The clients of one database. They run until `close` is called."""

    def __init__(self, lab: Lab, virtual_ip: str = "", pause_s: float = 0.2) -> None:
        """Start writing. Each writer waits `pause_s` between two rows or connection attempts."""
        self.commits: list[Commit] = []
        self.double_primaries: set[str] = set()
        """Each set of nodes whose servers were out of recovery at the same time, even if their commits were blocked."""
        self._lab = lab
        self._accepted_losses: set[int] = set()
        self._virtual_ip = virtual_ip
        self._pause_s = pause_s
        self._numbers = itertools.count(1)
        self._closing = threading.Event()
        self._role_sessions: dict[str, PostgresSession] = {}
        lab.client.ensure_on()
        self._namespace = f"/proc/{lab.client.pid}/ns/net"
        for address in filter(None, (virtual_ip, *(node.address for node in lab.nodes.values()))):
            self.add_writer(address)
        self._role_watcher = self._repeat(self._check_roles, ROLE_CHECK_S)

    def add_writer(self, address: str) -> None:
        """Write rows to this address whenever its server is a primary."""
        self._repeat(partial(self._write, address), self._pause_s)

    def close(self) -> None:
        """Stop the clients. A writer with a blocked commit ends when its server does."""
        self._closing.set()
        self._role_watcher.join()
        for session in self._role_sessions.values():
            session.close()

    def query(self, name: str, statement: str) -> list[list[str]]:
        """Run a statement on a node's server. Raises one of `UNAVAILABLE`."""
        with closing(self._connect(self._lab[name].address, QUERY_S)) as session:
            return session.query(statement)

    def primary(self) -> str:
        """Return the first node whose server is a primary, or an empty string."""
        for name in self._lab.nodes:
            with suppress(*UNAVAILABLE):
                if self.query(name, "select pg_is_in_recovery()") == [["f"]]:
                    return name
        return ""

    def standbys(self, primary: str) -> dict[str, str]:
        """Return the `sync_state` of each node that streams from `primary`. Raises one of `UNAVAILABLE`."""
        statement = "select host(client_addr), sync_state from pg_stat_replication where state = 'streaming'"
        states = {row[0]: row[1] for row in self.query(primary, f"{statement} and replay_lsn is not null")}
        return {name: states[node.address] for name, node in self._lab.nodes.items() if node.address in states}

    def acknowledged(self, before: float) -> set[int]:
        """Return the rows that were acknowledged before a time, and whose loss has not been accepted."""
        return {commit.number for commit in self.commits if commit.at < before} - self._accepted_losses

    def accept_loss(self, rows: set[int]) -> None:
        """Stop expecting rows that an administrator has given up."""
        self._accepted_losses |= rows

    def missing_rows(self, name: str, before: float) -> set[int]:
        """Return the rows that were acknowledged before a time and that a node lacks. Raises one of `UNAVAILABLE`."""
        expected = self.acknowledged(before)
        ((numbers,),) = self.query(name, "select string_agg(number::text, ' ') from rows")
        return expected - set(map(int, numbers.split()))

    def commit_times(self, since: float) -> list[float]:
        """Return the times of the commits after `since`. If there is a virtual IP, only commits through it count."""
        return sorted(each.at for each in self.commits if each.at > since and self._virtual_ip in ("", each.address))

    def longest_gap_s(self, since: float) -> float:
        """Return the longest time without a commit from `since` until now."""
        times = [since, *self.commit_times(since), boottime()]
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def wait_for_writes(self, timeout_s: float = HANGS_S) -> None:
        """Wait until a commit has both begun and been acknowledged. Raises WaitTimeout."""
        since = boottime()

        def is_writable() -> bool:
            time.sleep(0.1)
            return len(self.commit_times(since)) > 1

        self._lab.wait_for("the database acknowledges commits", is_writable, timeout_s)

    def _connect(self, address: str, timeout_s: float) -> PostgresSession:
        with _network_namespace(self._namespace):
            return _Session(address, timeout_s)

    def _repeat(self, action: Callable[[], None], pause_s: float) -> threading.Thread:
        def run() -> None:
            while not self._closing.wait(pause_s):
                with suppress(*UNAVAILABLE):
                    action()

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def _write(self, address: str) -> None:
        with closing(self._connect(address, HANGS_S)) as session:
            while not _is_primary(session):
                if self._closing.wait(self._pause_s):
                    return
            session.query("create table if not exists rows (number bigint primary key)")
            while not self._closing.is_set():
                number = next(self._numbers)  # Never reused, because an unacknowledged row may have been committed.
                session.query(f"insert into rows values ({number})")
                self.commits.append(Commit(number, boottime(), address))
                time.sleep(self._pause_s)

    def _check_roles(self) -> None:
        if len(primaries := self._lab.at_once(self._runs_primary)) > 1:
            self.double_primaries.add(" and ".join(primaries))

    def _runs_primary(self, node: Node) -> bool:
        try:
            if node.name not in self._role_sessions:
                self._role_sessions[node.name] = self._connect(node.address, 2.0)
            return _is_primary(self._role_sessions[node.name])
        except UNAVAILABLE:
            if session := self._role_sessions.pop(node.name, None):
                session.close()
            return False


def _is_primary(session: PostgresSession) -> bool:
    return session.query("select pg_is_in_recovery()") == [["f"]]


@contextmanager
def _network_namespace(path: str) -> Iterator[None]:
    """Move the calling thread into a network namespace. Sockets that it creates there stay in that namespace."""
    with open("/proc/thread-self/ns/net", "rb") as own, open(path, "rb") as other:
        netns.setns(other.fileno(), flags=0)
        try:
            yield
        finally:
            netns.setns(own.fileno(), flags=0)
