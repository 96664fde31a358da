"""Converts the configuration between the native stack and Corosync, without I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from itertools import count

from cib.configuration import ConfiguredNode
from heartbeat.config.corosync_conf import BadConf, parse, with_value
from heartbeat.config.corosync_nodes import LINKS_MAX
from heartbeat.config.ha_cf import HaConfig
from heartbeat.config.ha_cf_directives import IGNORED_WITH_COROSYNC
from heartbeat.config.ha_cf_editing import with_times, without_directives
from heartbeat.corosync.quorum_settings import read_quorum
from heartbeat.corosync.timeouts import with_token
from heartbeat.ip_addresses import is_ipv6
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.importers.pacemaker_and_heartbeat.config_conversion import link_and_node_lines, native_timeouts
from manage.importers.pacemaker_and_heartbeat.corosync_conf import Corosync
from manage.nodes.joining.messages import Interface
from manage.stack.corosync import node_list

_OF_ONE_ENGINE = (*IGNORED_WITH_COROSYNC, "wait_for_all", "engine")
_ID_MAX = 65535
"""The highest node ID that knet supports."""


def node_ids(members: Sequence[ConfiguredNode]) -> dict[str, int]:
    """Assign each node a Corosync ID: its CIB ID if that is valid for Corosync, otherwise the lowest free number."""
    ids = {node.uname: int(node.id) for node in members if re.fullmatch(r"[1-9][0-9]{0,4}", node.id)}
    ids = {name: number for name, number in ids.items() if number <= _ID_MAX}
    free = (number for number in count(1) if number not in ids.values())
    return {node.uname: ids.get(node.uname) or next(free) for node in members}


def corosync_conf(name: str, config: HaConfig, ids: Mapping[str, int], addresses: Mapping[str, Sequence[str]]) -> str:
    """Generate corosync.conf from ha.cf. `addresses` lists each node's addresses in link order. Raises Failure."""
    families = {tuple(map(is_ipv6, own)) for own in addresses.values()}
    if len(families) > 1 or not 0 < len(next(iter(families))) <= LINKS_MAX:
        found = "; ".join(f"{node} has {', '.join(own) or 'none'}" for node, own in addresses.items())
        text = (
            f"Corosync requires 1 to {LINKS_MAX} links, and every node needs an address on each link, "
            "listed in the same order as the links in ha.cf"
        )
        raise Failure(exit_codes.CONFIG, f"{text}: {found}")
    first, *others = sorted(ids, key=ids.__getitem__)
    try:
        text = node_list.new_conf(name, first, addresses[first], "crm cluster engine")
        text = with_value(text, "nodelist.node.nodeid", str(ids[first]), 0)
        for node in others:
            text = node_list.with_node(text, node, dict(enumerate(addresses[node])), ids[node])
        # Like deadtime, the token timeout must not depend on the number of nodes.
        text = with_value(with_token(text, config.deadtime), "totem.token_coefficient", "0")
        if config.wait_for_all != read_quorum(parse(text)).wait_for_all:
            text = with_value(text, "quorum.wait_for_all", str(int(config.wait_for_all)))
    except BadConf as error:
        raise Failure(exit_codes.CONFIG, error.at("corosync.conf")) from None
    return text


def ha_cf_for_corosync(text: str) -> str:
    """Return ha.cf with `engine corosync`, and without the directives that corosync.conf replaces."""
    return _with_lines(text, ["engine corosync"])


def ha_cf_for_heartbeat(
    text: str, initdead_ms: int, corosync: Corosync, here: str, interfaces: tuple[Interface, ...]
) -> str:
    """Return ha.cf with the nodes, links and timeouts from corosync.conf. Raises Failure."""
    waits = {"0": "off", "": "two"}.get(corosync.wait_for_all, "on")
    lines = [f"wait_for_all {waits}", *link_and_node_lines(corosync, {}, here, interfaces)]
    timeouts = native_timeouts(corosync)
    times = {"keepalive": timeouts.keepalive_ms, "warntime": timeouts.warntime_ms, "deadtime": timeouts.deadtime_ms}
    return with_times(_with_lines(text, lines), times | {"initdead": max(initdead_ms, 2 * timeouts.deadtime_ms)})


def _with_lines(text: str, lines: Sequence[str]) -> str:
    kept = without_directives(text, _OF_ONE_ENGINE).rstrip("\n")
    return "".join(f"{line}\n" for line in (kept, *lines) if line)
