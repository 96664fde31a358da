"""Derives the nodes, configuration, workload and faults of a simulation from its seed."""

from __future__ import annotations

import random
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import Literal

from lab.simulator.corosync_conf import CorosyncConf

FAULTS_BEGIN_MS = 15_000
FAULTS_END_MS = 110_000
"""The time at which all faults are repaired. The cluster must then converge within `SETTLE_MS`."""
SETTLE_MS = 150_000

MARK = "mark-"
"""The name prefix of the cluster options that clients add to test durability."""
MARKS = 10
"""The number of configuration changes that clients make in a run."""

PRIMITIVES = ("ip", "disk", "web", "db", "cache", "mail", "queue", "index", "report")
MOVABLE = "share"
"""A resource that administrators reconfigure and delete while it is running."""
GUESTS = ("guest", "desktop")
"""The virtual machines that migrate live in seeds with `ROUTINES`."""
FENCE_DEVICE = "power"

KINDS = (
    ("power_cut", 4),
    ("kill_crmd", 3),
    ("kill_lrmd", 3),
    ("kill_heartbeat", 2),
    ("short_pause", 1),
    ("long_pause", 2),
    ("cut", 2),
    ("one_way_cut", 2),
    ("isolate", 2),
    ("partition", 2),
    ("weather", 3),
    ("resource_crash", 4),
    ("start_fails", 2),
    ("stop_fails", 1),
    ("stop_hangs", 1),
    ("monitor_hangs", 2),
    ("slow_agents", 1),
    ("fencing_fails", 1),
    ("slow_fencing", 1),
    ("clock_jump", 1),
    ("standby", 2),
    ("graceful_stop", 2),
    ("disk_full", 1),
    ("worker_dies", 1),
    ("move_preference", 2),
    ("wrong_exit", 2),
    ("monitor_lies", 1),
    ("controller_stalls", 3),
    ("messaging_stalls", 1),
    ("executor_stalls", 1),
    ("slow_disk", 1),
    ("late_fencing", 1),
    ("blackout", 1),
    ("lrmd_dies_amid", 2),
    ("crmd_dies_amid", 2),
    ("power_fails_amid", 2),
    ("slow_dc_dies", 2),
)


FIRST_WITH_MISBEHAVIOUR = 1 << 30
"""The first seed that adds the faults in `MISBEHAVIOURS`. New faults get a new range, so that old seeds keep
their meaning.
"""

FIRST_WITH_WATCHDOGS = 4 * FIRST_WITH_MISBEHAVIOUR
"""The first seed in which three or five nodes use watchdog fencing instead of a fence device."""

FIRST_OF_TWO = 5 * FIRST_WITH_MISBEHAVIOUR
"""The first seed with two nodes and an arbiter or ping address as tiebreaker."""

FIRST_WITH_ROUTINES = 6 * FIRST_WITH_MISBEHAVIOUR
"""The first seed that adds `ROUTINES` to `MISBEHAVIOURS`. One in seven of these seeds uses watchdogs."""

FIRST_WITH_COINCIDENCES = 12 * FIRST_WITH_MISBEHAVIOUR
"""The first seed that has `COINCIDENCES` instead of `ROUTINES`."""

SEEDS = 14 * FIRST_WITH_MISBEHAVIOUR
"""The upper bound of the default range for random seeds."""

LARGE_CLUSTER_SEEDS = range(15 * FIRST_WITH_MISBEHAVIOUR, 16 * FIRST_WITH_MISBEHAVIOUR)
"""The seeds with 3 to 30 nodes, CPU costs and pauses. They are slow, so they are outside the default range."""

ON_COROSYNC = range(20 * FIRST_WITH_MISBEHAVIOUR, 21 * FIRST_WITH_MISBEHAVIOUR)
"""The seeds that use the Corosync stack."""

LINEARIZABILITY_SEEDS = range(25 * FIRST_WITH_MISBEHAVIOUR, 26 * FIRST_WITH_MISBEHAVIOUR)
"""The seeds with short fault storms and concurrent CIB clients."""

COMBINED = range(26 * FIRST_WITH_MISBEHAVIOUR, 27 * FIRST_WITH_MISBEHAVIOUR)
"""The seeds of the campaign, which draw all features independently: see `tests.drivers.simulator.combined`."""

DISK_COPY_SEEDS = range(27 * FIRST_WITH_MISBEHAVIOUR, 28 * FIRST_WITH_MISBEHAVIOUR)
"""The seeds that add `DISK_COPIES` to the general faults, on either cluster stack."""

RACE_SEEDS = range(28 * FIRST_WITH_MISBEHAVIOUR, 29 * FIRST_WITH_MISBEHAVIOUR)
"""The seeds with fence races in a pair that has slow devices: see `lab.simulator.race_scenario`."""

DISK_COPIES = (("restored_snapshot", 2, 3), ("booted_clone", 2, 4))

REPLICATION_FAULTS = (
    *("power_cut", "kill_crmd", "kill_crmd", "kill_heartbeat", "short_pause", "long_pause", "messaging_stalls"),
    *("controller_stalls", "controller_stalls", "cut", "one_way_cut", "isolate", "partition", "weather"),
    *("slow_disk", "slow_disk", "disk_full", "blackout", "slow_dc_dies"),
)
"""The faults that can disturb CIB replication."""

COROSYNC_FAULTS = (
    ("kill_corosync", 2),
    ("corosync_stalls", 3),
    ("pause_near_token", 2),
    ("token_lost", 1),
    ("ghost", 2),
    ("hasty_rings", 2),
    ("short_split", 2),
    ("try_again", 2),
    ("streams_closed", 2),
    ("one_after_the_other", 1),
)
"""The Corosync faults and their weights. Each is a method of `CorosyncInjector`."""
MEMBERSHIP_FAULTS = (
    *("power_cut", "kill_crmd", "kill_heartbeat", "short_pause", "long_pause", "messaging_stalls", "controller_stalls"),
    *("cut", "one_way_cut", "isolate", "partition", "weather", "graceful_stop", "slow_disk", "blackout"),
    *("power_fails_amid", "restart_in_a_new_view", "forced_in_a_minority"),
)
"""The faults that affect membership on either cluster stack."""
SHORT_MS = (3_000, 18_000)
"""When the faults of a short seed begin and end."""
LONG_ONE_IN = 32

REMOTES = ("r1", "r2")
GUEST, LAUNCHER = "g1", "vm"

PAUSES = (("short_pause", 2, 6), ("long_pause", 1, 3), ("controller_stalls", 1, 3))

ROUTINES: tuple[tuple[str, int, int], ...] = (
    ("clocks_differ", 0, 2),
    ("start_by_hand", 0, 2),
    ("journey", 6, 12),
    ("private_notes", 1, 3),
)
"""Routine operations, each as a method of `Injector` with its minimum and maximum count per run.

Each kind has its own random generator, so adding a kind does not change the times of the others.
"""

COINCIDENCES: tuple[tuple[str, int, int], ...] = (
    ("restart_in_a_new_view", 0, 2),
    ("orders_behind_a_view", 0, 2),
    ("orders_into_the_void", 0, 2),
    ("new_dc_amid_a_fencing", 0, 2),
    ("forced_in_a_minority", 0, 2),
)
"""Faults that are timed to coincide with another fault, in the same format as `ROUTINES`."""

MISBEHAVIOURS = (
    ("parameters_changed", 3),
    ("deleted_while_running", 3),
    ("outlives_its_stop", 4),
    ("odd_exit", 2),
    ("slow_device", 4),
)
MISBEHAVIOURS_PER_SEED = 6
DEVICES = ("switch", "supplies", "fabric")
WATCHDOGS = "watchdogs"
IPMI = "ipmi"
SBD = "sbd"

TWO_NODE_FAULTS = (
    ("isolate", 5),
    ("cut", 3),
    ("one_way_cut", 3),
    ("power_cut", 3),
    ("third_party_cut", 3),
    ("third_party_restarts", 3),
)
"""The faults of a two-node cluster and its tiebreaker, with their weights."""
HARMLESS = ("kill_crmd", "kill_lrmd", "kill_heartbeat", "resource_crash", "graceful_stop", "weather", "blackout")
"""The faults after which a node can still stop its services in time, so that no fencing is needed."""
STOP_GRACE_MS = 5_000


@dataclass(frozen=True)
class Fault:
    """A fault or administrator's request that is scheduled for a given time."""

    at_ms: int
    kind: str
    seed: int
    """The seed from which the fault draws its target and duration."""


@dataclass(frozen=True)
class Storm:
    """The settings for bursts of faults that are drawn during a run, and for the concurrent clients."""

    kinds: tuple[str, ...]
    """The kinds of fault, each repeated according to its weight."""
    clients: int
    pause_ms: int
    """A client's longest pause between two writes."""
    burst: int = 8
    """The largest number of faults in one burst."""
    gaps_ms: tuple[int, ...] = (50, 300, 1_500)
    """The time between two faults of a burst is at most one of these."""


@dataclass(frozen=True)
class Features:
    """The features of a combined seed that have no other field in `Scenario`."""

    bundle: bool
    promotable: bool
    migration: bool
    join: bool
    """The last member joins the running cluster."""
    notify: bool = False
    """The promotable clone and the bundle have clone notifications."""


@dataclass(frozen=True)
class DeviceSpeed:
    """The shortest and longest response times of the fence devices."""

    power_ms: tuple[int, int] = (200, 1000)
    """The time from a command's arrival at a device until its effect."""
    status_ms: tuple[int, int] = (0, 0)
    """The time that each status query takes, in addition to the agent's start and the network's delay."""

    @classmethod
    def up_to(cls, power_ms: int, status_ms: int) -> DeviceSpeed:
        """Return a device that never takes twice as long as at another time, so that a measurement of it is valid."""
        return cls((power_ms * 3 // 4, power_ms), (status_ms * 3 // 4, status_ms))


@dataclass(frozen=True)
class Scenario:
    """The settings and scheduled faults of one simulation."""

    seed: int
    nodes: tuple[str, ...]
    fencing: bool
    faults: tuple[Fault, ...]
    keepalive_ms: int = 200
    warntime_ms: int = 500
    deadtime_ms: int = 1000
    initdead_ms: int = 3000
    stop_grace_ms: int = 0
    waits_for_stops: bool = False
    """Whether a failover without fencing also waits for the stop timeouts, as it does by default."""
    no_quorum_policy: str = "stop"
    marks_at_ms: tuple[int, ...] = field(default=())
    """The times at which clients add a marker option to the configuration."""
    large: bool = False
    """Whether every CIB is treated as large, so that it is parsed and validated in the background with a delay."""
    maintenance: bool = False
    """Whether the run includes a software update in maintenance mode."""
    devices: str = DEVICES[0]
    """The fencing method: one of `DEVICES`, `IPMI`, `SBD` or `WATCHDOGS`."""
    device_speed: DeviceSpeed = DeviceSpeed()
    habits: bool = False
    routines: bool = False
    third_party: Literal["", "arbiter", "ping"] = ""
    """The tiebreaker of a two-node cluster."""
    wait_for_all: bool = False
    event_us: int = 0
    """The CPU time that each event costs, in microseconds."""
    remotes: tuple[str, ...] = ()
    """Remote and guest nodes."""
    corosync: CorosyncConf | None = None
    """The Corosync settings, or None for the native stack."""
    services: tuple[str, ...] = PRIMITIVES
    """The primitives that the cluster runs as services."""
    faults_end_ms: int = FAULTS_END_MS
    watchdog_ms: int = 2_000
    storm: Storm | None = None
    features: Features | None = None
    is_known_safe: bool = True
    """Whether the configuration is known to be safe, so that a double start or a needless fencing is a software defect.

    A user's configuration may permit such events. For it, only the checks that hold for any configuration apply.
    """

    @property
    def is_exclusive(self) -> bool:
        """Whether the configuration guarantees that a resource is never active on two nodes."""
        return self.fencing or (self.third_party == "arbiter" and self.no_quorum_policy == "stop")

    @property
    def fence_devices(self) -> tuple[str, ...]:
        """The ids of the fence devices."""
        has_remote_node = self.features is not None and REMOTES[0] in self.remotes
        if not self.fencing or (self.devices == WATCHDOGS and not has_remote_node):
            return ()
        if self.devices == IPMI:
            return tuple(bmc_of(name) for name in (*self.nodes, *self.remotes) if name != GUEST)
        return tuple(f"{FENCE_DEVICE}-{each}" for each in "ab") if self.devices == "supplies" else (FENCE_DEVICE,)

    def has_watchdog(self, _node: str) -> bool:
        """Whether a node's watchdog is armed."""
        return self.devices == WATCHDOGS

    @property
    def primitives(self) -> tuple[str, ...]:
        """The ids of all resources but the fence devices."""
        return (*self.services, *([MOVABLE] if self.habits else ()), *(GUESTS if self.routines else ()))


def bmc_of(node: str) -> str:
    """Return the network address of a node's BMC, which is also the ID of its fence device."""
    return f"bmc-{node}"


def make(seed: int) -> Scenario:
    """Return the scenario of a seed. It is the same on every machine and Python version."""
    if seed in DISK_COPY_SEEDS:
        return _disk_copy_scenario(seed)
    if seed in ON_COROSYNC:
        return _on_corosync(seed)
    if seed in LINEARIZABILITY_SEEDS:
        return _linearizability_scenario(seed)
    if seed in LARGE_CLUSTER_SEEDS:
        return _large_scenario(seed)
    if seed >= FIRST_WITH_COINCIDENCES:
        return _with_more(_general_scenario(seed, watchdogs=seed % 7 == 0), COINCIDENCES)
    if seed >= FIRST_WITH_ROUTINES:
        return replace(_with_more(_general_scenario(seed, watchdogs=seed % 7 == 0), ROUTINES), routines=True)
    if seed >= FIRST_OF_TWO:
        return _two_node_scenario(seed)
    return _general_scenario(seed, watchdogs=seed >= FIRST_WITH_WATCHDOGS)


def _general_scenario(seed: int, *, watchdogs: bool) -> Scenario:
    rng = random.Random(seed)
    size = rng.choice((3, 3, 3, 5) if watchdogs else (2, 3, 3, 5))
    count = rng.randint(6, 12)
    kinds = [kind for kind, _ in KINDS]
    weights = [weight for _, weight in KINDS]
    faults = _in_order(
        Fault(rng.randint(FAULTS_BEGIN_MS, FAULTS_END_MS), rng.choices(kinds, weights)[0], rng.getrandbits(32))
        for _ in range(count)
    )
    fencing = rng.random() < 0.8 or watchdogs
    # Use the seed's value instead of a random draw, so that other seeds keep their meaning.
    maintenance = seed % 8 == 3
    if maintenance:
        own = random.Random(f"maintenance {seed}")
        fault = Fault(own.randint(FAULTS_BEGIN_MS, FAULTS_END_MS - 40_000), "maintenance", own.getrandbits(32))
        faults = _in_order((*faults, fault))
    habits = seed >= FIRST_WITH_MISBEHAVIOUR
    return Scenario(
        seed=seed,
        nodes=tuple(f"n{number}" for number in range(1, size + 1)),
        fencing=fencing,
        stop_grace_ms=0 if fencing else rng.choice((0, 0, 1_500)),
        waits_for_stops=seed >= FIRST_WITH_MISBEHAVIOUR and seed % 3 == 0,
        no_quorum_policy=rng.choice(("stop", "stop", "stop", "freeze")),
        faults=_with_misbehaviour(seed, faults) if habits else faults,
        marks_at_ms=tuple(sorted(rng.randint(8_000, FAULTS_END_MS) for _ in range(MARKS))),
        large=seed % 9 == 7,
        maintenance=maintenance,
        devices=WATCHDOGS if watchdogs else DEVICES[seed % len(DEVICES)] if habits else DEVICES[0],
        habits=habits,
    )


def _disk_copy_scenario(seed: int) -> Scenario:
    kinds = (_general_scenario(seed, watchdogs=seed % 7 == 0), _two_node_scenario(seed), _on_corosync(seed))
    scenario = kinds[seed % len(kinds)]
    # Both faults need a complete cluster, so most of the other faults are dropped.
    return _with_more(replace(scenario, faults=scenario.faults[::3], faults_end_ms=FAULTS_END_MS + 25_000), DISK_COPIES)


def _large_scenario(seed: int) -> Scenario:
    rng = random.Random(f"size of {seed}")
    size = round(3 * 10 ** rng.random())
    scenario = _with_more(_general_scenario(seed, watchdogs=seed % 7 == 0), PAUSES)
    if seed % 3 == 0:
        scenario = replace(_with_more(scenario, ROUTINES), routines=True)
    return replace(scenario, nodes=names(size), event_us=rng.choice((20, 100, 500)))


def _linearizability_scenario(seed: int) -> Scenario:
    of_two = seed % 6 == 5
    scenario = _two_node_scenario(seed // 6) if of_two else _general_scenario(seed, watchdogs=seed % 7 == 0)
    kinds = list(REPLICATION_FAULTS)
    if of_two:
        kinds = [kind for kind in kinds if scenario.fencing or kind in HARMLESS]
        kinds += (kind for kind, weight in TWO_NODE_FAULTS for _ in range(weight))
    return replace(
        scenario,
        seed=seed,
        storm=Storm(tuple(kinds), clients=4, pause_ms=1_500),
        faults=(),
        faults_end_ms=40_000,
        marks_at_ms=(),
        maintenance=False,
        habits=False,
        services=PRIMITIVES[:3],
    )


def _on_corosync(seed: int) -> Scenario:
    """Return a Corosync scenario. Most are short, with three services and closely spaced membership faults."""
    rng = random.Random(f"corosync of {seed}")
    watchdogs = seed % 7 == 0
    conf = _corosync_conf(rng, watchdogs=watchdogs)
    scenario = _general_scenario(seed, watchdogs=watchdogs)
    own = [kind for kind, weight in COROSYNC_FAULTS for _ in range(weight)] + [
        "third_party_cut"
    ] * 3 * conf.device_votes
    if seed % LONG_ONE_IN == LONG_ONE_IN - 1:
        scenario = _with_more(scenario, [(kind, 1, 1) for kind in dict.fromkeys(rng.choices(own, k=5))])
    else:
        kinds = (*own, *MEMBERSHIP_FAULTS)
        times = [rng.randint(*SHORT_MS) for _ in range(rng.randint(2, 4))]
        times += [min(SHORT_MS[1], at + rng.randint(0, rng.choice((50, 1_500, 4_000)))) for at in times]
        faults = [Fault(at, rng.choice(kinds), rng.getrandbits(32)) for at in times]
        maintenance = seed % 8 == 3
        scenario = replace(
            scenario,
            faults=_in_order([*faults, *([Fault(SHORT_MS[0], "maintenance", seed)] if maintenance else [])]),
            marks_at_ms=tuple(sorted(at + rng.randint(-200, 4_000) for at in rng.sample(times, 4))),
            habits=False,
            services=PRIMITIVES[:3],
            faults_end_ms=SHORT_MS[1] + 4_000,
        )
    deadtime_ms = conf.token_ms + conf.consensus_ms
    scenario = replace(scenario, deadtime_ms=deadtime_ms, watchdog_ms=rng.choice((2, 4)) * deadtime_ms)
    return replace(scenario, nodes=names(len(conf.node_ids)), corosync=conf)


def _corosync_conf(rng: random.Random, *, watchdogs: bool) -> CorosyncConf:
    option = rng.choice(("plain", "plain", "two_node", "wait_for_all", "tie", "last_man", "device", "device"))
    sizes = {"two_node": (2,), "tie": (2, 4), "device": (2, 2, 3, 4)}.get(option, (3, 3, 3, 4, 5))
    size = rng.choice([each for each in sizes if each > 2] or (3,)) if watchdogs else rng.choice(sizes)
    return draw_corosync_conf(rng, option, size)


def draw_corosync_conf(rng: random.Random, option: str, size: int) -> CorosyncConf:
    """Return a random configuration with one of votequorum's options."""
    two_node = option == "two_node" and size == 2
    return CorosyncConf(
        node_ids=tuple(rng.sample(range(1, 10), size)),
        token_ms=rng.choice((600, 1000, 1000)),
        two_node=two_node,
        wait_for_all=option in ("wait_for_all", "last_man") or (two_node and rng.random() < 0.7),
        auto_tie_breaker=option == "tie" or (option == "last_man" and rng.random() < 0.5),
        last_man_standing=option == "last_man",
        device_votes=0 if option != "device" else size - 1 if size % 2 else 1,
        payload_bytes=rng.choice((600, 2_000, 64 * 1024)),
        same_pids=rng.random() < 0.4,
    )


def names(count: int) -> tuple[str, ...]:
    """Return `count` node names in sorted order."""
    return tuple(f"n{number:0{len(str(count))}}" for number in range(1, count + 1))


def _two_node_scenario(seed: int) -> Scenario:
    rng = random.Random(seed)
    fencing = rng.random() < 0.5
    more = KINDS if fencing else tuple((kind, weight) for kind, weight in KINDS if kind in HARMLESS)
    kinds, weights = zip(*TWO_NODE_FAULTS, *more, strict=True)
    times = sorted(rng.randint(FAULTS_BEGIN_MS, FAULTS_END_MS) for _ in range(rng.randint(6, 12)))
    return Scenario(
        seed=seed,
        nodes=("n1", "n2"),
        fencing=fencing,
        stop_grace_ms=0 if fencing else STOP_GRACE_MS,
        faults=tuple(Fault(at, rng.choices(kinds, weights)[0], rng.getrandbits(32)) for at in times),
        marks_at_ms=tuple(sorted(rng.randint(8_000, FAULTS_END_MS) for _ in range(MARKS))),
        third_party="ping" if seed % 3 == 0 else "arbiter",
        wait_for_all=rng.random() < 0.5,
    )


def _with_misbehaviour(seed: int, faults: tuple[Fault, ...]) -> tuple[Fault, ...]:
    """Add faults from `MISBEHAVIOURS`, using a separate random generator."""
    rng = random.Random(f"habits of {seed}")
    kinds = rng.choices(
        [kind for kind, _ in MISBEHAVIOURS], [weight for _, weight in MISBEHAVIOURS], k=MISBEHAVIOURS_PER_SEED
    )
    more = (Fault(rng.randint(FAULTS_BEGIN_MS, FAULTS_END_MS), kind, rng.getrandbits(32)) for kind in kinds)
    return _in_order((*faults, *more))


def _with_more(scenario: Scenario, kinds: Iterable[tuple[str, int, int]]) -> Scenario:
    faults = list(scenario.faults)
    for kind, least, most in kinds:
        rng = random.Random(f"{kind} of {scenario.seed}")
        times = range(rng.randint(least, most))
        faults += (Fault(rng.randint(FAULTS_BEGIN_MS, FAULTS_END_MS), kind, rng.getrandbits(32)) for _ in times)
    return replace(scenario, faults=_in_order(faults))


def _in_order(faults: Iterable[Fault]) -> tuple[Fault, ...]:
    return tuple(sorted(faults, key=lambda fault: (fault.at_ms, fault.kind, fault.seed)))


def configuration(scenario: Scenario) -> bytes:
    """Return the initial cib.xml, with a group and with order, colocation and location constraints."""
    group = "".join(primitive(name) for name in PRIMITIVES[:3])
    others = "".join(primitive(name) for name in scenario.services[3:]) + (movable("1") if scenario.habits else "")
    others += "".join(_guest(name) for name in GUESTS if scenario.routines)
    others += "".join(map(connection, scenario.remotes))
    nodes = "".join(f'<node id="{name}" uname="{name}"/>' for name in scenario.nodes)
    constraints = f"""<rsc_location id="prefer-service" rsc="service" node="{scenario.nodes[0]}" score="100"/>
{_ties(scenario)}"""
    return document(scenario, nodes, f'<group id="service">{group}</group>{others}', constraints, 10)


def document(scenario: Scenario, nodes: str, resources: str, constraints: str, stickiness: int) -> bytes:
    """Return a cib.xml with these sections, and with the scenario's options and fencing devices."""
    fencing = scenario.fencing
    devices = "".join(_device(name, scenario) for name in scenario.fence_devices)
    counts_on_them = '<nvpair id="opt-watchdog" name="stonith-watchdog-timeout" value="-1"/>'
    watchdog = counts_on_them if scenario.devices == WATCHDOGS else ""
    return f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">
<nvpair id="opt-stonith" name="stonith-enabled" value="{"true" if fencing else "false"}"/>
<nvpair id="opt-quorum" name="no-quorum-policy" value="{scenario.no_quorum_policy}"/>
<nvpair id="opt-recheck" name="cluster-recheck-interval" value="60s"/>{watchdog}
</cluster_property_set></crm_config>
<nodes>{nodes}</nodes>
<resources>{devices}{resources}</resources>
<constraints>
{constraints}
</constraints>{_topology(scenario)}
<rsc_defaults><meta_attributes id="rsc-defaults">
<nvpair id="stickiness" name="resource-stickiness" value="{stickiness}"/>
<nvpair id="threshold" name="migration-threshold" value="3"/>
<nvpair id="failure-timeout" name="failure-timeout" value="60s"/>
</meta_attributes></rsc_defaults>
</configuration><status/></cib>
""".encode()


def _ties(scenario: Scenario) -> str:
    if scenario.services != PRIMITIVES:
        return ""
    return f"""<rsc_location id="prefer-db" rsc="db" node="{scenario.nodes[-1]}" score="50"/>
<rsc_order id="db-then-cache" first="db" then="cache"/>
<rsc_colocation id="cache-with-db" rsc="cache" with-rsc="db" score="INFINITY"/>
<rsc_colocation id="mail-not-with-service" rsc="mail" with-rsc="service" score="-100"/>
<rsc_order id="service-then-queue" first="service" then="queue"/>
<rsc_order id="index-then-report" first="index" then="report" kind="Optional"/>"""


def connection(name: str) -> str:
    """Return the XML of a remote node's connection resource."""
    return (
        f'<primitive id="{name}" class="ocf" provider="pacemaker" type="remote"><operations>'
        f'<op id="{name}-monitor" name="monitor" interval="30s"/></operations></primitive>'
    )


def launcher(*, live: bool) -> str:
    """Return the XML of the resource that runs the guest node. `live` enables live migration."""
    return primitive(
        LAUNCHER,
        f'<meta_attributes id="vm-meta"><nvpair id="vm-node" name="remote-node" value="{GUEST}"/>'
        f'<nvpair id="vm-live" name="allow-migrate" value="{str(live).lower()}"/></meta_attributes>',
    )


def _device(name: str, scenario: Scenario) -> str:
    members = () if scenario.devices == WATCHDOGS else scenario.nodes
    hosts = " ".join((*members, *(each for each in scenario.remotes if each != GUEST)))
    if scenario.devices == IPMI:
        hosts = next(each for each in hosts.split() if bmc_of(each) == name)
    agents = {"fabric": ("fence_fabric", "outlet"), IPMI: ("fence_ipmilan", "ip"), SBD: ("fence_sbd", "devices")}
    kind, address = agents.get(scenario.devices, ("fence_sim", "outlet"))
    return (
        f'<primitive id="{name}" class="stonith" type="{kind}"><instance_attributes id="{name}-ia">'
        f'<nvpair id="{name}-list" name="pcmk_host_list" value="{hosts}"/>'
        f'<nvpair id="{name}-{address}" name="{address}" value="{name}"/>'
        "</instance_attributes></primitive>"
    )


def _topology(scenario: Scenario) -> str:
    """Return fencing levels for dual power supplies. Targets are in upper case to test case-insensitive matching."""
    if scenario.devices != "supplies" or not scenario.fencing:
        return ""
    devices = ",".join(scenario.fence_devices)
    levels = (
        f'<fencing-level id="level-{name}" index="1" target="{name.upper()}" devices="{devices}"/>'
        for name in (*scenario.nodes, *scenario.remotes)
        if name != GUEST
    )
    return f"<fencing-topology>{''.join(levels)}</fencing-topology>"


def movable(place: str) -> str:
    """Return the XML of the `MOVABLE` resource with the given `place` parameter."""
    return primitive(
        MOVABLE,
        f'<instance_attributes id="{MOVABLE}-ia"><nvpair id="{MOVABLE}-place" name="place" value="{place}"/>'
        "</instance_attributes>",
    )


def _guest(name: str) -> str:
    return primitive(
        name,
        f'<meta_attributes id="{name}-meta"><nvpair id="{name}-live" name="allow-migrate" value="true"/>'
        "</meta_attributes>",
        "".join(
            f'<op id="{name}-{op}" name="{op}" interval="0" timeout="5s"/>' for op in ("migrate_to", "migrate_from")
        ),
    )


def primitive(name: str, attributes: str = "", operations: str = "") -> str:
    """Return the XML of a simulated resource with a recurring monitor."""
    return (
        f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy">{attributes}<operations>'
        f'<op id="{name}-monitor" name="monitor" interval="2s" timeout="3s"/>'
        f'<op id="{name}-start" name="start" interval="0" timeout="5s"/>'
        f'<op id="{name}-stop" name="stop" interval="0" timeout="5s"/>'
        f"{operations}</operations></primitive>"
    )
