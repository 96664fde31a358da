"""The parser for ha.cf, the configuration file of the messaging layer.

The parser collects all problems in the file and returns a configuration only if none is an error. The grammar follows
ha.cf(5) of Heartbeat 3.0. `heartbeat.config.ha_cf_reference` documents the directives.
"""

import difflib
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from heartbeat.config.cib_import_settings import NOTHING_NAMED, ForImport, StonithLine
from heartbeat.config.ha_cf_directives import (
    ACCEPTED,
    DIRECTIVES,
    IGNORED_WITH_COROSYNC,
    REJECTED_WITH_COROSYNC,
    UNSUPPORTED,
    HaCfDraft,
)
from heartbeat.config.ha_cf_values import BadValue
from heartbeat.config.links import UDP_PORT_DEFAULT, ArbiterAddress, Link, Mcast, describe
from heartbeat.messages import ClusterSettings, Engine
from heartbeat.protocol_timeouts import Timing
from heartbeat.tiebreak.quorum_inputs import Tiebreakers
from ipc.text.config_file_errors import Problem, Severity, checked_lines, is_plain
from ipc.time_units import Milliseconds

FILE_BYTES_MAX = 256 * 1024
KEEPALIVE_DEFAULT = Milliseconds(1000)
DEADTIME_DEFAULT = Milliseconds(30_000)
CRMD_RESTART_BOUND_DEFAULT = Milliseconds(5000)
STOP_GRACE_DEFAULT = Milliseconds(0)
STOP_GRACE_WITH_ARBITER = Milliseconds(5000)
"""The default stop-grace with an arbiter. It gives the node that loses the vote time to stop its resources."""

_ANNOTATION = re.compile(r"-{5,}.*$")
"""Matches a row of dashes and a comment after a value, as found in files copied from printed tutorials."""


@dataclass(frozen=True, slots=True)
class HaConfig:
    """A valid ha.cf. Durations are whole milliseconds."""

    nodes: tuple[str, ...]
    links: tuple[Link, ...]
    keepalive: Milliseconds
    warntime: Milliseconds
    deadtime: Milliseconds
    initdead: Milliseconds
    auto_failback: Literal["on", "off", "legacy"]
    logfile: str | None = None
    watchdog: str | None = None
    """The device that reboots the machine when heartbeat hangs or dies."""
    debugfile: str | None = None
    logfacility: str | None = None
    debug: int = 0
    ping: tuple[str, ...] = ()
    stonith: tuple[StonithLine, ...] = ()
    realtime: bool = True
    rtprio: int | None = None
    streamport: int | None = None
    """The TCP port for message streams. None selects the port number of each UDP link."""
    crmd_restart_bound: Milliseconds = CRMD_RESTART_BOUND_DEFAULT
    configured_stop_grace: Milliseconds | None = None
    arbiter: ArbiterAddress | None = None
    wait_for_all: bool = False
    no_facility: bool = False
    """Whether `logfacility none` disables the system log, even under systemd."""
    remote_commands: bool = True
    """Whether root on another node may run commands on this node."""
    engine: Engine = "heartbeat"
    """The cluster stack. With Corosync, `nodes` and `links` are empty, and the heartbeat timeouts are unused."""
    udpport: int = UDP_PORT_DEFAULT
    """The default stream port with Corosync. With the native stack, each link stores its own port."""

    def timing(self) -> Timing:
        """Return the timeouts that the membership protocol uses."""
        return Timing(self.keepalive, self.warntime, self.deadtime, self.initdead)

    def ties(self) -> Tiebreakers:
        """Return the tiebreaker settings, which decide whether a node of a two-node cluster may continue without its
        peer.
        """
        return Tiebreakers("" if self.arbiter is None else self.arbiter.name, bool(self.ping), self.wait_for_all)

    @property
    def stop_grace(self) -> Milliseconds:
        """The time for which all recovery waits after the loss of a node, if fencing is disabled."""
        default = STOP_GRACE_DEFAULT if self.arbiter is None else STOP_GRACE_WITH_ARBITER
        return default if self.configured_stop_grace is None else self.configured_stop_grace

    def settings(self) -> ClusterSettings:
        """Return the settings that the controller needs."""
        arbiter = "" if self.arbiter is None else self.arbiter.name
        return ClusterSettings(
            self.deadtime, self.crmd_restart_bound, self.stop_grace, arbiter, self.debug, self.engine,
            initdead_ms=self.initdead, waits_for_stops=self.configured_stop_grace is None,
        )  # fmt: skip

    def for_import(self) -> ForImport:
        """Return the ha.cf settings that are needed to convert a classic haresources configuration into a CIB."""
        return ForImport(self.nodes, self.auto_failback, self.stonith)


@dataclass(frozen=True, slots=True)
class HaConfigResult:
    """The result of parsing ha.cf: the problems found, and the configuration if there were no errors."""

    config: HaConfig | None
    problems: tuple[Problem, ...]
    link_lines: Mapping[Link, int] = field(default_factory=dict)
    """The line number of each link."""
    lines: Mapping[str, int] = field(default_factory=dict)
    """The number of the last line on which each directive appears."""
    named: ForImport = NOTHING_NAMED
    """The settings against which other files are checked, even if ha.cf has errors.

    The node list is empty if a `node` line is invalid.
    """
    dispensable: frozenset[Link] = frozenset()
    """Links that do not prevent a start if they are unusable, because a stored ha.cf may contain such lines."""


def read_ha_cf(path: Path, local_node: str) -> HaConfigResult:
    """Read and validate ha.cf. A read error is returned as a problem, not raised."""
    try:
        with path.open("rb") as file:
            data = file.read(FILE_BYTES_MAX + 1)
    except OSError as error:
        text = f"cannot be read ({error.strerror})"
        expected = "a readable configuration file in the format described in ha.cf(5)"
        return HaConfigResult(None, (Problem("error", path, 0, text, expected=expected),))
    return parse_ha_cf(data, path, local_node)


def parse_ha_cf(data: bytes, path: Path, local_node: str) -> HaConfigResult:
    """Parse the content of ha.cf. `local_node` is the name of the local node."""
    parser = _Parser(path)
    lines, unreadable = checked_lines(data, path, FILE_BYTES_MAX)
    if unreadable:
        parser.problems.append(unreadable)
    else:
        for number, line in enumerate(lines, start=1):
            parser.line(number, line)
        parser.check(local_node)
    errors = any(problem.severity == "error" for problem in parser.problems)
    config = None if errors else parser.config()
    in_order = sorted(parser.problems, key=lambda problem: (problem.line == 0, problem.line))
    link_lines = dict(reversed(parser.draft.links))
    draft = parser.draft
    nodes = () if "node" in draft.failed else tuple(name for name, _ in draft.nodes)
    named = ForImport(nodes, draft.auto_failback, tuple(draft.stonith))
    return HaConfigResult(config, tuple(in_order), link_lines, draft.seen, named, frozenset(draft.dispensable))


@dataclass(slots=True)
class _Parser:
    """Parses ha.cf line by line, collecting its settings and any errors or warnings."""

    path: Path
    problems: list[Problem] = field(default_factory=list)
    draft: HaCfDraft = field(default_factory=HaCfDraft)

    def report(
        self, severity: Severity, line: int, text: str, value: str = "", expected: str = "", column: int = 0
    ) -> None:
        self.problems.append(Problem(severity, self.path, line, text, value, expected, column))

    def line(self, number: int, line: str) -> None:
        words = self._words(number, line)
        if not words:
            return
        if not all(is_plain(word) for word in words):
            self.report(
                "error", number, "the line contains an invalid character", expected="printable characters in UTF-8"
            )
            return
        name = words[0].lower().replace("-", "_")
        directive = DIRECTIVES.get(name)
        if directive is None:
            self._report_unused_directive(number, words, name)
            return
        if directive.once and name in self.draft.seen:
            text = f"{words[0]} is already set on line {self.draft.seen[name]}; the last value is used"
            self.report("warning", number, text)
        self.draft.seen[name] = number
        if directive.has_commas:
            words = [words[0], *(part for word in words[1:] for part in word.split(",") if part)]
        count = len(words) - 1
        if not directive.words_min <= count <= directive.words_max:
            self.draft.failed.add(name)
            given = " ".join(words[1:])
            self.report("error", number, f"{words[0]}: wrong number of values", given, directive.form)
            return
        try:
            for warning in directive.take(self.draft, number, words):
                self.report("warning", number, warning)
        except BadValue as error:
            self.draft.failed.add(name)
            column = line.find(error.value, line.find(words[0]) + len(words[0])) + 1
            self.report("error", number, f"{words[0]}: invalid value", error.value, error.expected, column)

    def _words(self, number: int, line: str) -> list[str]:
        """Split a line into words, dropping any comment. Warn about a comment that begins with a row of dashes."""
        words: list[str] = []
        for word in line.split():
            value, comment, _ = word.partition("#")
            if value:
                words.append(value)
            if comment:
                if value:
                    text = f"{words[0]}: '#' in the middle of a word begins a comment; the rest of the line is ignored"
                    self.report("warning", number, text, expected="a space before #")
                break
        text = " ".join(words)
        annotation = _ANNOTATION.search(text)
        if annotation is None:
            return words
        kept = text[: annotation.start()].split()
        if not kept:
            return words
        self.report("warning", number, f"{kept[0]}: ignoring the text after the value", annotation[0])
        return kept

    def _report_unused_directive(self, number: int, words: list[str], name: str) -> None:
        if name in ACCEPTED:
            self.report("info", number, f"{words[0]} has no effect: {ACCEPTED[name]}")
        elif name in UNSUPPORTED:
            self.report("warning", number, f"{words[0]} is not supported and ignored: {UNSUPPORTED[name]}")
        else:
            known = [*DIRECTIVES, *ACCEPTED, *UNSUPPORTED]
            near = difflib.get_close_matches(name, known, n=1, cutoff=0.75)
            expected = f"a directive of ha.cf; did you mean {near[0]}?" if near else "a directive of ha.cf"
            self.report("warning", number, "unknown directive, the line is ignored", words[0], expected)

    def check(self, local_node: str) -> None:
        """Validate the ha.cf settings that depend on each other across several lines."""
        if "engine" in self.draft.failed:
            return  # the remaining rules depend on the cluster stack
        if self.draft.engine == "corosync":
            self._check_for_corosync()
            return
        self._normalise_case(local_node)
        self._check_nodes(local_node)
        self._check_links()
        self._check_times()
        if "auto_failback" not in self.draft.seen:
            self.report("warning", 0, "auto_failback is not set; using 'legacy', which is the same as 'on'")

    def _check_for_corosync(self) -> None:
        """Report and discard the ha.cf directives that do not apply when the cluster runs on Corosync.

        Nodes, links, timeouts and quorum are then configured in corosync.conf.
        """
        draft = self.draft
        for name, line in draft.seen.items():
            if name in IGNORED_WITH_COROSYNC:
                self.report("info", line, f"{name} has no effect with engine corosync: {IGNORED_WITH_COROSYNC[name]}")
            elif name in REJECTED_WITH_COROSYNC:
                expected = f"{REJECTED_WITH_COROSYNC[name]} instead of this line"
                self.report("error", line, f"{name}: not supported with engine corosync", expected=expected)
        draft.nodes, draft.links = [], []
        draft.durations = {name: value for name, value in draft.durations.items() if name not in IGNORED_WITH_COROSYNC}

    def _normalise_case(self, local_node: str) -> None:
        """Convert the node names in ha.cf to lower case, as classic Heartbeat does.

        Do so only if this is needed for one of them to match the local host name.
        """
        draft = self.draft
        names = [name for name, _ in draft.nodes]
        if local_node in names or local_node not in [name.lower() for name in names]:
            return
        draft.nodes = [(name.lower(), line) for name, line in draft.nodes]
        draft.stonith = [
            StonithLine(each.line, ("stonith_host", each.words[1].lower(), *each.words[2:]))
            if each.words[0] == "stonith_host"
            else each
            for each in draft.stonith
        ]
        text = "node names are converted to lower case to match the output of `uname -n` on this machine"
        self.report("info", draft.seen["node"], text)

    def _check_nodes(self, local_node: str) -> None:
        draft = self.draft
        first: dict[str, int] = {}
        for name, line in draft.nodes:
            if name in first:
                expected = "unique node names"
                self.report("error", line, f"node: already listed on line {first[name]}", name, expected)
            first.setdefault(name, line)
        self._check_cases(first)
        self._check_arbiter(first)
        for stonith in draft.stonith:
            host = stonith.words[1]
            if stonith.words[0] == "stonith_host" and host != "*" and host not in first and first:
                expected = f"one of {', '.join(first)}, or * for all"
                self.report("error", stonith.line, "stonith_host: no such node", host, expected)
        if not first:
            if "node" not in draft.seen:
                self.report(
                    "error",
                    0,
                    "no node directive",
                    expected="a line 'node NAME' for each node, where NAME is the output of `uname -n` on that node",
                )
        elif local_node not in first:
            listed = ", ".join(first)
            expected = (
                "ha.cf to list this machine's node name (by default, `uname -n`) in a node directive, but the listed "
                f"nodes are {listed}"
            )
            self.report("error", draft.seen["node"], "node: this machine is not among the nodes", local_node, expected)

    def _check_arbiter(self, first: Mapping[str, int]) -> None:
        arbiter = self.draft.arbiter
        if arbiter is None or not first:
            return
        line = self.draft.seen["arbiter"]
        if arbiter.name in first:
            expected = "a third machine that is not a cluster node"
            self.report("error", line, "arbiter: must not be a cluster node", arbiter.name, expected)
        elif len(first) != 2:
            self.report(
                "warning", line, f"arbiter has no effect: it requires exactly two nodes, but ha.cf lists {len(first)}"
            )

    def _check_cases(self, first: Mapping[str, int]) -> None:
        """Reject node names that differ only in case, because host names are case-insensitive."""
        folded: dict[str, str] = {}
        for name, line in first.items():
            other = folded.setdefault(name.lower(), name)
            if other != name:
                expected = f"unique node names; the name {other} is already on line {first[other]}"
                self.report(
                    "error", line, "node: two node names are the same except for upper and lower case", name, expected
                )

    def _check_links(self) -> None:
        draft = self.draft
        if not draft.links and not any(name in draft.seen for name in ("bcast", "mcast", "ucast")):
            expected = "at least one of bcast DEVICE, mcast DEVICE GROUP PORT TTL LOOP, ucast DEVICE ADDRESS"
            self.report("error", 0, "no link directive", expected=expected)
        seen: dict[Link, int] = {}
        for link, line in draft.links:
            if link in seen:
                self.report("warning", line, f"{describe(link)} is already defined on line {seen[link]}")
            seen.setdefault(link, line)
        after = draft.seen.get("udpport")
        port = draft.numbers.get("udpport")
        early = [
            line
            for link, line in draft.links
            if after and line < after and not isinstance(link, Mcast) and link.port != port
        ]
        if early:
            text = f"udpport does not apply to the earlier link on line {early[0]}; move udpport above that line"
            self.report("warning", after or 0, text)

    def _check_times(self) -> None:
        draft, times = self.draft, self._times()
        if not draft.failed.isdisjoint({"keepalive", "warntime", "deadtime", "initdead"}):
            return
        keepalive, warntime, deadtime, initdead = times
        if not keepalive < deadtime:
            expected = f"more than keepalive, which is {keepalive}ms"
            self.report("error", self._line("deadtime", "keepalive"), "deadtime: too short", f"{deadtime}ms", expected)
        elif (given := draft.durations.get("warntime", warntime)) != warntime:
            text = f"warntime: the value is out of range, so {warntime}ms is used instead"
            expected = f"between keepalive ({keepalive}ms) and deadtime ({deadtime}ms)"
            self.report("warning", self._line("warntime"), text, f"{given}ms", expected)
        elif deadtime < 3 * keepalive:
            text = (
                f"deadtime ({deadtime}ms) is less than three times keepalive: two dropped packets can cause "
                "a node to be declared lost"
            )
            self.report("warning", self._line("deadtime", "keepalive"), text)
        if initdead < deadtime:
            expected = f"at least deadtime, which is {deadtime}ms"
            self.report("error", self._line("initdead", "deadtime"), "initdead: too short", f"{initdead}ms", expected)

    def _line(self, *names: str) -> int:
        return next((self.draft.seen[name] for name in names if name in self.draft.seen), 0)

    def _times(self) -> tuple[Milliseconds, Milliseconds, Milliseconds, Milliseconds]:
        durations = self.draft.durations
        keepalive = durations.get("keepalive", KEEPALIVE_DEFAULT)
        deadtime = durations.get("deadtime", DEADTIME_DEFAULT)
        # Half of deadtime, as in classic Heartbeat. If keepalive is longer than that, use the midpoint.
        half = Milliseconds(deadtime // 2)
        usual = half if half > keepalive else Milliseconds((keepalive + deadtime) // 2)
        warntime = durations.get("warntime", usual)
        if not keepalive < warntime < deadtime:
            warntime = usual  # not an error, because warntime does not decide when a node is lost
        initdead = durations.get("initdead", Milliseconds(2 * deadtime))
        return keepalive, warntime, deadtime, initdead

    def config(self) -> HaConfig:
        draft = self.draft
        keepalive, warntime, deadtime, initdead = self._times()
        return HaConfig(
            nodes=tuple(name for name, _ in draft.nodes),
            links=tuple(dict.fromkeys(link for link, _ in draft.links)),
            keepalive=keepalive,
            warntime=warntime,
            deadtime=deadtime,
            initdead=initdead,
            auto_failback=draft.auto_failback,
            logfile=draft.words.get("logfile"),
            watchdog=draft.words.get("watchdog"),
            debugfile=draft.words.get("debugfile"),
            logfacility=draft.words.get("logfacility"),
            debug=draft.numbers.get("debug", 0),
            ping=tuple(draft.ping),
            stonith=tuple(draft.stonith),
            realtime=draft.realtime,
            rtprio=draft.numbers.get("rtprio"),
            streamport=draft.numbers.get("streamport"),
            crmd_restart_bound=draft.durations.get("crmd_restart_bound", CRMD_RESTART_BOUND_DEFAULT),
            configured_stop_grace=draft.durations.get("stop_grace"),
            arbiter=draft.arbiter,
            wait_for_all=draft.wait_for_all and not (draft.waits_as_two and len(draft.nodes) > 2),
            no_facility="logfacility" in draft.words and draft.words["logfacility"] is None,
            remote_commands=draft.remote_commands,
            engine=draft.engine,
            udpport=draft.numbers.get("udpport", UDP_PORT_DEFAULT) if draft.engine == "corosync" else UDP_PORT_DEFAULT,
        )
