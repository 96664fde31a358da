"""The named sets of sequences."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from hashlib import blake2b
from itertools import product
from typing import NamedTuple

from heartbeat.config.initial_timeouts import TOLERATED_FAULT_MS
from tests.drivers.sweep.outage_faults import OUTAGES
from tests.drivers.sweep.outage_setups import LAYOUTS, TIMEOUTS, OutageSetup
from tests.drivers.sweep.race_faults import ARBITER_RACES, FAULTS, PAIR_RACES
from tests.drivers.sweep.setups import IDLE, KINDS, Setup
from tests.drivers.sweep.steps import STEPS, WAITING


class Sequence(NamedTuple):
    """A setup and the names of the steps that run on it. The steps of an `OutageSetup` are a fault and its seconds."""

    setup: Setup | OutageSetup
    steps: tuple[str, ...]

    @classmethod
    def parse(cls, text: str) -> Sequence:
        """Parse `KIND MOMENT STEP...` or `LAYOUT TIMEOUTS FAULT SECONDS`. Raise ValueError for an unknown word."""
        kind, moment, *steps = text.split()
        if moment in TIMEOUTS:
            if len(steps) != 2 or steps[0] not in FAULTS or not re.fullmatch(r"[0-9]{1,5}(\.[0-9]+)?", steps[1]):
                raise ValueError(f"'{text}' must end with a fault and its seconds: use one of {', '.join(FAULTS)}")
            return cls(OutageSetup.parse(kind, moment), tuple(steps))
        if unknown := [step for step in steps if step not in STEPS]:
            raise ValueError(f"there is no step '{unknown[0]}': use one of {', '.join(STEPS)}")
        return cls(Setup.parse(kind, moment), tuple(steps))

    @property
    def duration_ms(self) -> int:
        """The duration of the fault, or 0 for a sequence of commands."""
        return round(1000 * float(self.steps[1])) if isinstance(self.setup, OutageSetup) else 0

    def __str__(self) -> str:
        return " ".join((str(self.setup), *self.steps))


_IDLE = [Setup.parse(label, IDLE) for label in (*KINDS, "primitive@corosync", "primitive@two", "primitive@dc")]
_SLOW = [
    Setup.parse(kind, moment)
    for kind, moments in (
        ("primitive", ("start", "stop", "probe")),
        ("promotable", ("promote", "demote")),
        ("migratable", ("migrate_to", "migrate_from")),
    )
    for moment in moments
]

_VARIATIONS = {
    "cleanup": "cleanup-app", "refresh-app": "refresh", "refresh-host": "refresh", "param": "readdress",
    "passon": "swap", "restart": "stop", "rscmaint": "unmanage", "crash": "failmonitor", "fence": "power",
    "cut": "hang", "crmd": "dccrmd", "restrestart": "allrestart", "erase-state": "erase-lrm",
    "relocate": "move", "demote": "move",
}  # fmt: skip
"""The steps that `pairs` combines only on an idle primitive, each with the step that represents it elsewhere."""
_MEMBERSHIP = {"nodestop", "sparestop", "noderestart", "allrestart", "power", "dcloss", "hang", "dccrmd", "erase-node"}
"""The steps whose effect depends on the stack, the number of members or the location of the DC."""

_SUSPEND = ("maint", "nodemaint", "rscmaint", "unmanage")
_LOSE = ("nodestop", "restrestart", "power", "cut", "hang", "connstop", "carrierstop")
_ERASE = (
    "cleanup-app", "refresh", "rename", "delete", "delete create2", "refresh rename", "agent", "readdress", "swap",
    "unwrap", "unbundle", "nodedelete", "conndelete", "restore", "erase-state", "erase-lrm", "erase-node",
)  # fmt: skip

_ONLY_IN_VERDICTS = {*WAITING, "sparestandby", "badspare", "badothers"} - {"restart", "relocate"}
_SITUATIONS = (
    "", "badspare", "badothers", "badspare relocate", "badothers stop", "failstart", "failstop", "sparestandby",
    "sparestop", "standby", "stop", "demote", "maint", "nodemaint", "unmanage", "power", "clone", "w-ban",
    "maint nodestop", "nodemaint nodestop", "maint standby", "rscmaint param", "unmanage stop",
)  # fmt: skip
"""The steps that precede a waiting command."""

_FINDINGS = (
    # A part of the service starts on the target of a move.
    "group idle badothers moveaway",
    "dependent idle badspare relocate",
    # A file stops a service that ran despite a node's standby.
    "group idle sparestandby w-pin",
    # The end of maintenance causes fencing.
    "primitive idle maint nodestop w-resume",
    # The DC withholds the recovery until it has given up on the remote node.
    "remote idle maint nodestop w-resume",
    # Management resumes before the cluster has noticed that a guest's daemon is back.
    "guest idle unmanage noderestart",
    # A refresh tries to connect to a guest whose daemon was stopped.
    "guest idle nodestop refresh",
    # A remote node is lost and deleted during maintenance, so its connection never fails.
    "remote idle maint power conndelete",
    # A node is deleted while it may run the service.
    "primitive idle nofence hang nodedelete",
    "primitive idle maint nodestop nodedelete",
    "promotable idle maint nodestop nodedelete",
    # The node that stopped last, with the service left running, is deleted by the nodes that stopped before it.
    "primitive@dc idle maint restrestart erase-node",
    # A refresh erases the history of a service that a stopped member left running.
    "primitive idle maint nodestop refresh rename",
    "primitive idle maint nodestop refresh power",
    # The service is moved by hand during maintenance.
    "primitive idle maint handmove",
    # The agent changes while the primary's node is in maintenance.
    "promotable idle nodemaint agent move",
    # A cleanup erases a failed resource on a disconnected remote node.
    "remote idle unmanage failmonitor refresh connstop cleanup",
    # A resource is deleted and cleaned up during its start or promotion.
    "primitive start delete cleanup-app",
    "promotable promote delete cleanup-app",
    # A resource loses its identity during a live migration.
    "migratable migrate_to rename",
    "migratable migrate_to delete",
    "migratable migrate_to readdress",
    # Maintenance ends after a remote node's daemon was stopped or restarted.
    "remote idle stop maint nodestop",
    "remote idle nodemaint noderestart",
    # A stopped or unmanaged parent is dissolved.
    "group idle stop unwrap",
    "promotable idle rscmaint unwrap",
    # A service passes to another resource.
    "primitive idle swap",
    "group idle passon",
    "promotable promote swap power",
    # A raw request deletes the entry of a node that runs the service, or the history of a disconnected node.
    "promotable idle erase-node",
    "remote idle unmanage connstop erase-lrm",
    "bundle idle swap erase-node",
    "primitive idle erase-state",
    "remote idle erase-state",
    "primitive idle nodestop erase-state",
    # A restarted node waits for its peers while it runs an unmanaged resource.
    "bundle idle rscmaint restrestart",
    # The destination changes before a live migration is complete.
    "migratable migrate_from restore move",
    "migratable migrate_to restore",
    # A member shuts down cleanly with a history that does not end in a plain stop.
    "migratable migrate_to clone noderestart",
    "remote idle maint carrierstop",
    # Commands concern a service that still runs on a deleted node.
    "primitive idle erase-node restart",
    "primitive idle erase-node relocate",
    # One node's agent reaches the BMC on a retry, just as the other node's turn begins.
    "pair fast switch 7",
    "pair@corosync fast bmcs-late 8",
    "pair patient bmcs-only 25",
    # A device's delay moves one node's turn towards its peer's.
    "pair-delay patient split 25",
    # The two directions of the link fail at different times, or a BMC is slow.
    "pair+off1 patient skew 5",
    "pair+off8 patient plain 1",
    # A power-on fails in two successive rounds.
    "arbiter+off1 patient wrong-off-passive 3.5",
    # Only TCP is blocked, also after the node's reboot.
    "three fast tcp-passive 33",
)
_OUTAGES = [(OutageSetup(*words), fault) for words in product(LAYOUTS, ("", "corosync"), TIMEOUTS) for fault in OUTAGES]
_MAIN_FAULT = {"three": "staggered", "arbiter": "link", "sbd": "storage-all", "remote": "link"}
_STRIDE = 31
"""`durations` takes one in this many durations of the other faults, with a different offset for each."""
_QUARTER_SECONDS = tuple(quarters / 4 for quarters in range(1, 161))
_LONG_SECONDS = (60, 90, 200, 1000)
"""The longest durations exceed `fencing-timeout`, `initdead` and `fencing-max-attempts` failed attempts."""
_RACE_BMCS = (
    "+off1", "+off1+measured", "+off5+measured", "+off8", "+off8+status2+measured", "+off20", "+off1+status5",
    "+off20+status5", "+off20+status5+measured",
)  # fmt: skip
_RACE_SETUPS = [
    OutageSetup.parse(f"{kind}{stack}{bmc}", timeouts)
    for stack in ("", "@corosync")
    for kind, timeouts, bmcs in (
        ("pair", "patient", _RACE_BMCS),
        ("pair-dc", "fast", ("+off1+measured", "+off20+status5")),
        ("arbiter", "patient", ("+off1+measured", "+off20+status5")),
    )
    for bmc in bmcs
]
_RACE_MOMENTS = 8
"""How many moments of each fault `races` takes on each setup."""
_SAMPLED_DURATIONS, _SAMPLED_RACES = 22, 8
_SAMPLED_PAIRS, _SAMPLED_SUSPENDED, _SAMPLED_VERDICTS = 170, 100, 40


def pairs() -> list[Sequence]:
    """Return every step and every ordered pair of steps, without repeating similar pairs on each setup."""
    return [each for each in exhaustive() if len(each.steps) == 1 or _is_distinctive(each)]


def _is_distinctive(pair: Sequence) -> bool:
    if pair.setup == Setup("primitive", "", IDLE):
        return True
    if pair.setup.variant and _MEMBERSHIP.isdisjoint(pair.steps):
        return False
    return not any(step in _VARIATIONS for step in pair.steps)


def exhaustive() -> list[Sequence]:
    """Return every step and every ordered pair of steps, for each setup."""
    names = [name for name in STEPS if name not in _ONLY_IN_VERDICTS and name != "wait"]
    return [Sequence(setup, steps) for setup in (*_IDLE, *_SLOW) for n in (1, 2) for steps in product(names, repeat=n)]


def suspended() -> list[Sequence]:
    """Return the sequences that suspend management, lose the node, and erase or rename. The epilogue resumes."""
    return [
        Sequence(setup, (suspend, lose, *erase.split()))
        for setup, suspend, lose, erase in product(_IDLE, _SUSPEND, _LOSE, _ERASE)
    ]


def verdicts() -> list[Sequence]:
    """Return every waiting command in every situation, and during every slow operation."""
    return [
        Sequence(setup, (*situation.split(), step))
        for setup in (*_IDLE, *_SLOW)
        for situation in (_SITUATIONS if setup.moment == IDLE else _SITUATIONS[:2])
        for step in WAITING
    ]


def durations() -> list[Sequence]:
    """Return every duration of each fault on a pair and of each layout's main faults, and a selection of the others."""
    found = []
    for number, (setup, fault) in enumerate(_OUTAGES):
        is_main = setup.label == "pair" or fault in ("switch", _MAIN_FAULT.get(setup.label))
        selection = {*_QUARTER_SECONDS[number % _STRIDE :: _STRIDE], TOLERATED_FAULT_MS / 1000, _LONG_SECONDS[1]}
        found += _lasting(setup, fault, _QUARTER_SECONDS + _LONG_SECONDS if is_main else sorted(selection))
    return found


def all_durations() -> list[Sequence]:
    """Return every duration of each fault, for each layout, stack and set of timeouts."""
    return [each for setup, fault in _OUTAGES for each in _lasting(setup, fault, _QUARTER_SECONDS + _LONG_SECONDS)]


def races() -> list[Sequence]:
    """Return each fence race on each setup, at a few moments that differ from one setup to the next."""
    return [each for moments in _race_moments() for each in sorted(moments, key=shuffled)[:_RACE_MOMENTS]]


def all_races() -> list[Sequence]:
    """Return each fence race on each setup, at every quarter of a second."""
    return [each for moments in _race_moments() for each in moments]


def _race_moments() -> Iterator[list[Sequence]]:
    for setup in _RACE_SETUPS:
        for name, fault in (PAIR_RACES | ARBITER_RACES if setup.has_arbiter else PAIR_RACES).items():
            yield _lasting(setup, name, (quarters / 4 for quarters in range(1, 4 * fault.latest_s + 1)))


def _lasting(setup: OutageSetup, fault: str, seconds: Iterable[float]) -> list[Sequence]:
    return [Sequence(setup, (fault, f"{each:g}")) for each in seconds]


def findings() -> list[Sequence]:
    """Return the sequences that have exposed defects."""
    return [Sequence.parse(text) for text in _FINDINGS]


def sample() -> list[Sequence]:
    """Return the findings, a move for each setup, and a fixed selection from the five large plans."""
    return [
        *findings(),
        *(Sequence(setup, ("move",)) for setup in (*_IDLE, *_SLOW)),
        *sorted(pairs(), key=shuffled)[:_SAMPLED_PAIRS],
        *sorted(suspended(), key=shuffled)[:_SAMPLED_SUSPENDED],
        *sorted(verdicts(), key=shuffled)[:_SAMPLED_VERDICTS],
        *sorted(durations(), key=shuffled)[:_SAMPLED_DURATIONS],
        *sorted(races(), key=shuffled)[:_SAMPLED_RACES],
    ]


def shuffled(sequence: Sequence) -> bytes:
    """Return a sort key for a pseudo-random order that does not change when other sequences are added."""
    return blake2b(str(sequence).encode(), digest_size=8).digest()


PLANS: dict[str, Callable[[], list[Sequence]]] = {
    plan.__name__.replace("_", "-"): plan
    for plan in (pairs, exhaustive, suspended, verdicts, durations, all_durations, races, all_races, findings, sample)
}
