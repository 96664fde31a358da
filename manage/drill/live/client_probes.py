"""Measures downtime during a live drill by repeatedly probing the services as a client would."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import threading
from collections.abc import Callable, Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import suppress
from ipaddress import ip_address

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import ConfiguredResource, has_bundles, resources
from cib.document import Document
from cib.values.scalars import INFINITY, leading_integer, score_or
from crmd.incidents.records import Outage
from pengine.constants import ADDRESSES
from pengine.explain.availability_types import Service
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack

PROBES_MAX = 64
"""The maximum number of TCP probes, not counting the user's commands. Each probe uses a thread."""
EVERY_S = 0.25
CONNECT_S, COMMAND_S = 1.0, 5.0
_SLOW_MS = 250
"""A slower connection is assumed to have waited for a virtual IP to move, and counts as an outage."""
_PORT_PARAMETERS = ("port", "pgport")
_USUAL_PORTS = {
    "apache": (80, 443), "nginx": (80, 443), "httpd": (80, 443), "apache2": (80, 443), "haproxy": (80, 443),
    "pgsql": (5432,), "pgsqlms": (5432,), "redis": (6379,), "nfsserver": (2049,), "exportfs": (2049,),
    "postfix": (25,), "postgresql": (5432,),
}  # fmt: skip
"""The default ports of each agent or systemd unit, used if no parameter specifies a port."""
_BLOCKING = ("mysql", "mariadb", "galera")
"""Databases that must not be probed.

After `max_connect_errors` connections without a login, they block the whole host, including its real clients.
"""
_PORT_MAX = 65535
_REPLICAS_MAX = 8


class ClientProbe(Struct, frozen=True):
    """A check of a service: either a TCP connection that must be accepted, or a command that must exit with
    status 0.
    """

    service: str
    """The service that is checked. Empty for a command that the user did not assign to a service."""
    address: str = ""
    port: int = 0
    command: str = ""
    is_guessed: bool = False
    alternatives: tuple[str, ...] = ()
    """The addresses of a bundle's other replicas. An answer from any replica counts."""
    number: int = 1
    """The position of the command among the user's commands."""

    @property
    def text(self) -> str:
        """The name in reports, such as `10.0.0.5 port 80`. A command is only numbered, since it may hold a password."""
        if self.command:
            return f"command {self.number}"
        return f"{' or '.join((self.address, *self.alternatives))} port {self.port}"


class ProbePlan(Struct, frozen=True):
    """The client probes of a drill, and the services that cannot be probed."""

    asked: tuple[ClientProbe, ...]
    unasked: dict[str, str]
    """For each service that is not probed, the reason."""


def plan_probes(
    document: Document, services: Sequence[Service], commands: Sequence[str], first: Collection[str] = ()
) -> ProbePlan:
    """Return the checks (client probes) that test each service from a client's point of view during a live drill.

    The probes are derived from the configuration and from the user's `commands`, without any I/O. Each command has the
    form `COMMAND` or `SERVICE=COMMAND`. If there are too many probes, the services in `first` have priority.
    """
    names = {each.name for each in services}
    given = [
        ClientProbe(name, command=rest, number=number)
        if name in names and rest
        else ClientProbe("", command=line, number=number)
        for number, line in enumerate(commands, 1)
        for name, _, rest in [line.partition("=")]
    ]
    primitives = {each.id: each for each in resources(document)}
    parts = {each.name: [primitives[p.name] for p in each.parts if p.name in primitives] for each in services}
    addresses = {name: list(_addresses(found)) for name, found in parts.items()}
    bundles = _bundles(document)
    lent = set()
    for address, server in _colocated_pairs(document, services):
        if addresses[address] and not any(_addresses(parts[server])):
            addresses[server] += addresses[address]
            lent.add(address)
    found: list[ClientProbe] = []
    unasked = {}
    for name in sorted(parts, key=lambda name: name not in first):
        if any(each.service == name for each in given):
            continue
        ports = dict(each for primitive in parts[name] for each in _ports(primitive))
        replicas, mapped = bundles.get(name, ([], []))
        if mapped and not any(map(_blocks, parts[name])):
            ports = dict.fromkeys(mapped, False)
        targets = [*([each] for each in addresses[name]), *([replicas] if replicas else [])]
        own = [
            ClientProbe(name, at, port, "", guess, (*more,)) for at, *more in targets for port, guess in ports.items()
        ]
        if own and len(found) + len(own) <= PROBES_MAX:
            found += dict.fromkeys(own)
        else:
            unasked[name] = _why_not(
                parts[name], addresses[name] + replicas, is_too_many=bool(own), is_lent=name in lent
            )
    return ProbePlan((*given, *found), unasked)


def _bundles(document: Document) -> dict[str, tuple[list[str], list[int]]]:
    """Return the replica addresses and the mapped ports of each bundle. Of a port range, the first port is used."""
    found = {}
    for each in read_cluster(unpack(document, process_zone()), 0).resources if has_bundles(document) else ():
        if (bundle := each.definition.bundle) is not None:
            addresses = [replica.address for replica in each.replicas[:_REPLICAS_MAX] if replica.address]
            ports = (leading_integer(mapping.source) or 0 for mapping in bundle.ports)
            found[each.id] = addresses, [port for port in ports if 0 < port <= _PORT_MAX]
    return found


def _addresses(primitives: Sequence[ConfiguredResource]) -> Iterator[str]:
    for each in primitives:
        with suppress(ValueError):
            if each.type in ADDRESSES:
                yield str(ip_address(each.parameters.get("ip") or each.parameters.get("ipv6addr", "")))


def _ports(primitive: ConfiguredResource) -> Iterator[tuple[int, bool]]:
    """Yield (port, is_guessed) for each TCP port of a primitive."""
    if _blocks(primitive):
        return
    values = (primitive.parameters.get(name, "") for name in _PORT_PARAMETERS)
    named = [int(each) for each in values if each.isascii() and each.isdigit() and len(each) <= len(str(_PORT_MAX))]
    yield from ((port, False) for port in named if 0 < port <= _PORT_MAX)
    if not named:
        yield from ((port, True) for port in _USUAL_PORTS.get(primitive.type.removesuffix(".service"), ()))


def _blocks(primitive: ConfiguredResource) -> bool:
    return primitive.type.lower().startswith(_BLOCKING)


def _colocated_pairs(document: Document, services: Sequence[Service]) -> Iterator[tuple[str, str]]:
    """Yield the pairs of services with a mandatory colocation, such as a virtual IP and a primary database."""
    owner = {name: each.name for each in services for name in (*each.resources, *(part.name for part in each.parts))}
    section = document.section("constraints")
    for each in section.iterchildren("rsc_colocation") if section is not None else ():
        one, other = (owner.get(each.get(side, "")) for side in ("rsc", "with-rsc"))
        if one and other and one != other and score_or(each.get("score") or "0") >= INFINITY:
            yield from ((one, other), (other, one))


def _why_not(parts: list[ConfiguredResource], addresses: list[str], *, is_too_many: bool, is_lent: bool) -> str:
    if is_too_many:
        return f"at most {PROBES_MAX} ports can be checked"
    if any(map(_blocks, parts)):
        return "a port check connects without logging in, so the database would block this host"
    if not addresses:
        return "no IP address was found in its parameters"
    return "the service has no port of its own" if is_lent else "no port was found in its parameters"


def run_probe(question: ClientProbe) -> str:
    """Run a probe once. Return an error message, or an empty string on success."""
    if not question.command:
        return _connect_to_any(question) if question.alternatives else _connect(question.address, question.port)
    nothing = subprocess.DEVNULL
    try:
        with subprocess.Popen(
            ["sh", "-c", question.command], stdin=nothing, stdout=nothing, stderr=nothing, start_new_session=True
        ) as process:
            try:
                code = process.wait(COMMAND_S)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                return f"timed out after {COMMAND_S:g} s"
    except OSError as error:
        return str(error)
    return f"exit code {code}" if code else ""


def _connect(address: str, port: int) -> str:
    try:
        socket.create_connection((address, port), CONNECT_S).close()
    except OSError as error:
        return (error.strerror or f"no answer within {CONNECT_S:g} s").lower()
    return ""


def _connect_to_any(question: ClientProbe) -> str:
    """Check whether any address of a service accepts a TCP connection.

    The addresses are tried in parallel. Otherwise, waiting for one bundle replica that is being moved would be measured
    as downtime.
    """
    pool = ThreadPoolExecutor(_REPLICAS_MAX)
    attempts = [pool.submit(_connect, each, question.port) for each in (question.address, *question.alternatives)]
    pool.shutdown(wait=False)
    return "" if any(not each.result() for each in as_completed(attempts)) else attempts[0].result()


def verify_probes(wanted: ProbePlan) -> tuple[ProbePlan, list[str]]:
    """Run every probe before the drill. Return the probes that work, and a message for each failing command."""
    with ThreadPoolExecutor(PROBES_MAX) as pool:
        whys = dict(zip(wanted.asked, pool.map(run_probe, wanted.asked), strict=True))
    good = tuple(each for each, why in whys.items() if not why)
    answering = {each.service for each in good}
    unasked, wrong = dict(wanted.unasked), []
    for each, why in whys.items():
        if why and each.command:
            wrong.append(f"the check '{each.command}' already fails before the drill ({why})")
        elif why and not (each.is_guessed and each.service in answering):
            before = f"{unasked[each.service]}; " if each.service in unasked else ""
            unasked[each.service] = f"{before}{each.text} did not answer before the drill ({why})"
    return ProbePlan(good, unasked), wrong


class ProbeResults(Struct):
    """The accumulated results of one client probe. Times are in milliseconds since the epoch."""

    question: ClientProbe
    well_at: int
    times: int = 0
    gaps: list[Outage] = []
    """The observed outages.

    Each lasted at least from the end of the first failed attempt to the start of the last, and at most from one
    successful attempt to the next.
    """

    @property
    def is_silent(self) -> bool:
        """Whether the most recent attempt failed."""
        return bool(self.gaps) and not self.gaps[-1].back_at

    def record(self, began: int, ended: int, *, is_good: bool) -> None:
        """Record the result of one attempt."""
        self.times += 1
        if is_good:
            if self.is_silent:
                self.gaps[-1].back_at = ended
            elif not self.question.command and ended - began > _SLOW_MS:
                self.gaps.append(Outage(self.question.service, self.well_at, back_at=ended))
            self.well_at = began
        elif self.is_silent:
            self.gaps[-1].rising_at = began
        else:
            self.gaps.append(Outage(self.question.service, self.well_at, ended, began))


class ProbeRunner:
    """Runs all client probes repeatedly in background threads until it is closed."""

    def __init__(self, asked: Sequence[ClientProbe], clock: Callable[[], int]) -> None:
        self._clock = clock
        self._over = threading.Event()
        self._answers = [ProbeResults(each, clock()) for each in asked]
        self._threads = [
            threading.Thread(target=self._probe_until_closed, args=(each,), daemon=True) for each in self._answers
        ]
        for each in self._threads:
            each.start()

    def failing(self) -> tuple[str, ...]:
        """Return the descriptions of the probes that are currently failing."""
        return tuple(each.question.text for each in self._answers if each.is_silent)

    def close(self) -> list[ProbeResults]:
        """Stop the probes and return their results."""
        self._over.set()
        for each in self._threads:
            each.join(COMMAND_S + 1)
        return [replace(each) for each in self._answers]

    def _probe_until_closed(self, answers: ProbeResults) -> None:
        while not self._over.is_set():
            began = self._clock()
            is_good = not run_probe(answers.question)
            answers.record(began, self._clock(), is_good=is_good)
            self._over.wait(EVERY_S)
