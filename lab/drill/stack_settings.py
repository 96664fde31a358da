"""Derives the simulated nodes, timeouts, tiebreaker and watchdog from the user's ha.cf and corosync.conf."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from heartbeat.config import corosync_conf
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf
from heartbeat.corosync.quorum_settings import read_quorum
from heartbeat.corosync.timeouts import read_timeouts
from heartbeat.protocol_timeouts import watchdog_timeout_ms
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.scenario import WATCHDOGS, Scenario
from manage.drill.random_messages import Request
from manage.nodes.joining import initial_config
from manage.nodes.joining.messages import Interface

_PATH = Path("ha.cf")


class CannotSimulate(Exception):
    """Raised if the user's cluster cannot be simulated."""


def scenario_of(request: Request, members: list[str], *, counts_on_watchdogs: bool) -> tuple[Scenario, str]:
    """Return a scenario without seed or faults, and a description of its settings and their source.

    The configuration files are used only if they name at least one of `members`.
    """
    config = _parse_own_ha_cf(request, members)
    listed = config.nodes if config is not None else ()
    ring = _parsed(request.corosync_conf) if config and config.engine == "corosync" else None
    if ring is not None:
        listed = tuple(node.name for node in read_quorum(ring).nodes)
    source = "ha.cf" if ring is None else "corosync.conf"
    if config is None or not listed or (members and set(listed).isdisjoint(members)):
        if not members:
            raise CannotSimulate("the configuration has no nodes; add one with 'crm configure node NAME'")
        source = "defaults of 'crm cluster init' (no ha.cf for these nodes was found)"
        config, ring, listed = _default_ha_cf(members, has_watchdog=counts_on_watchdogs), None, ()
    nodes = tuple(sorted({*listed, *members}))
    scenario = Scenario(
        0, nodes, fencing=False, faults=(), keepalive_ms=config.keepalive, warntime_ms=config.warntime,
        deadtime_ms=config.deadtime, initdead_ms=config.initdead, stop_grace_ms=config.stop_grace,
        waits_for_stops=config.settings().waits_for_stops, wait_for_all=config.wait_for_all,
        third_party="" if len(nodes) != 2 else "arbiter" if config.arbiter else "ping" if config.ping else "",
    )  # fmt: skip
    if ring is not None:
        conf = _ring(ring, nodes)
        scenario = replace(scenario, corosync=conf, deadtime_ms=conf.timeouts.deadtime_ms)
    if config.watchdog is not None:
        silence_ms = scenario.corosync.timeouts.silence_ms if scenario.corosync else scenario.deadtime_ms
        scenario = replace(scenario, devices=WATCHDOGS, watchdog_ms=watchdog_timeout_ms(silence_ms))
    return scenario, f"{source}: {', '.join(_describe(scenario))}"


def ignored_settings(request: Request, scenario: Scenario) -> list[str]:
    """Return the quorum settings of corosync.conf that the simulated Corosync ignores."""
    if scenario.corosync is None:
        return []
    root = _parsed(request.corosync_conf)
    quorum = read_quorum(root)
    settings = {
        "quorum_votes: every node has one vote": any(node.votes != 1 for node in quorum.nodes),
        "expected_votes: only the listed nodes are expected": quorum.expected_votes != quorum.total_votes,
        "the quorum device's tie breaker and heuristics: it votes for the largest partition": bool(quorum.device),
    }
    return [text for text, is_set in settings.items() if is_set]


def _parsed(text: str) -> corosync_conf.Section:
    try:
        root = corosync_conf.parse(text)
        read_timeouts(root)  # rejects values that are not numbers
    except corosync_conf.BadConf as error:
        raise CannotSimulate(error.at(Path("corosync.conf"))) from None
    return root


def _parse_own_ha_cf(request: Request, members: list[str]) -> HaConfig | None:
    """Parse ha.cf as one of the members would. Return None if it is missing or belongs to another cluster."""
    if not request.ha_cf:
        return None
    named = parse_ha_cf(request.ha_cf, _PATH, "").named.nodes
    local = next((name for name in members if name.lower() in map(str.lower, named)), None)
    if local is None and named and members:
        return None
    read = parse_ha_cf(request.ha_cf, _PATH, local or next(iter(named), ""))
    if read.config is None:
        raise CannotSimulate("ha.cf has errors; run 'heartbeat check' to list them")
    return read.config


def _default_ha_cf(members: list[str], *, has_watchdog: bool) -> HaConfig:
    """Return the ha.cf settings that `crm cluster init` would write for this number of nodes.

    Placeholder names are used, because ha.cf rejects some node names that the CIB allows.
    """
    text = initial_config.ha_cf("n0", [Interface("eth0", "192.0.2.1", 24, 1500)])
    text += (
        "".join(f"node n{number}\n" for number in range(1, len(members))) + "watchdog /dev/watchdog\n" * has_watchdog
    )
    config = parse_ha_cf(text.encode(), _PATH, "n0").config
    if config is None:
        raise CannotSimulate(f"{len(members)} nodes exceed the maximum cluster size")
    return config


def _ring(root: corosync_conf.Section, nodes: tuple[str, ...]) -> CorosyncConf:
    quorum, timeouts = read_quorum(root), read_timeouts(root)
    ids = {node.name: node.id for node in quorum.nodes}
    spare = max(ids.values(), default=0) + 1
    return CorosyncConf(
        node_ids=tuple(ids.get(name) or spare + place for place, name in enumerate(nodes)),
        token_ms=timeouts.token_ms,
        two_node=quorum.two_node,
        wait_for_all=quorum.wait_for_all,
        auto_tie_breaker=bool(quorum.tie_breaker),
        last_man_standing=quorum.last_man_standing,
        device_votes=quorum.device_votes,
        tie_breaker=quorum.tie_breaker,
        configured=timeouts,
        device_arbitrates=timeouts.device_arbitrates(quorum),
    )


def _describe(scenario: Scenario) -> list[str]:
    ring = scenario.corosync
    if ring is not None:
        words = [f"token {ring.token_ms / 1000:g} s", f"quorum {ring.options}"]
    else:
        words = [f"deadtime {scenario.deadtime_ms / 1000:g} s", f"initdead {scenario.initdead_ms / 1000:g} s"]
    if scenario.stop_grace_ms:
        words.append(f"stop-grace {scenario.stop_grace_ms / 1000:g} s")
    has = (scenario.third_party, "wait_for_all" * scenario.wait_for_all, "watchdog" * (scenario.devices == WATCHDOGS))
    return [*words, *filter(None, has)]
