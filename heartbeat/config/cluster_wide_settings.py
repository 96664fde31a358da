"""The ha.cf settings that must be identical on all nodes, and the detection of mismatches.

These settings decide which nodes continue after a network partition. For example, a node with a longer deadtime keeps
running its resources while the other nodes start them.
"""

from collections.abc import Iterator, Mapping

from heartbeat.config.ha_cf import HaConfig
from heartbeat.config.links import Mcast
from heartbeat.file_changes import Setting
from heartbeat.ip_addresses import is_ipv6, without_zone
from ipc.text.formatting import join_words

STARTUP_ONLY = ("auto_failback", "wait_for_all")
"""Directives that are used only at startup. A change to them never calls for restarting a running node."""


def settings_of(running: HaConfig, file: HaConfig) -> tuple[Setting, ...]:
    """Return the ha.cf settings that must be equal on all nodes.

    For each, give the value that the daemon is using and the value now in the file.
    """
    in_force, in_file = cluster_wide_values(running), cluster_wide_values(file)
    return tuple(
        Setting(name, value if name in STARTUP_ONLY else in_force[name], value) for name, value in in_file.items()
    )


def cluster_wide_values(config: HaConfig) -> dict[str, str]:
    """Return the cluster-wide settings by directive, normalised so that equivalent values compare equal."""
    if config.engine == "corosync":
        return {
            "initdead": _duration(config.initdead),
            "crmd-restart-bound": _duration(config.crmd_restart_bound),
            "stop-grace": _duration(config.stop_grace),
            "streamport": str(config.streamport or config.udpport),
        }
    groups = {link.group for link in config.links if isinstance(link, Mcast)}
    return {
        "keepalive": _duration(config.keepalive),
        "deadtime": _duration(config.deadtime),
        "initdead": _duration(config.initdead),
        "crmd-restart-bound": _duration(config.crmd_restart_bound),
        "stop-grace": _duration(config.stop_grace),
        "auto_failback": "off" if config.auto_failback == "off" else "on",
        "wait_for_all": "on" if config.wait_for_all else "off",
        "arbiter": config.arbiter.name if config.arbiter is not None else "none",
        "ping": " ".join(sorted(set(map(without_zone, config.ping)))) or "none",
        "udpport": " ".join(map(str, sorted({link.port for link in config.links}))),
        "streamport": str(config.streamport or "none"),
        "mcast": " ".join(sorted(group for group in groups if not is_ipv6(group))) or "none",
        "mcast6": " ".join(sorted(filter(is_ipv6, groups))) or "none",
    }


def _duration(ms: int) -> str:
    return f"{ms}ms" if ms % 1000 else f"{ms // 1000}s"


def differences(values: Mapping[str, Mapping[str, str]]) -> Iterator[tuple[str, str]]:
    """Compare the nodes' ha.cf settings.

    Yield each directive whose value differs, with a message that describes the difference. A node that reported no
    value for a directive is left out of that comparison.
    """
    for name in dict.fromkeys(name for own in values.values() for name in own):
        having: dict[str, list[str]] = {}
        for node in sorted(values):
            if name in values[node]:
                having.setdefault(values[node][name], []).append(node)
        (usual, most), *others = sorted(having.items(), key=lambda item: -len(item[1]))
        if others:
            odd = [node for _, nodes in others for node in nodes]
            told = ", ".join(value for value, _ in others)
            has = "has" if len(odd) == 1 else "have"
            text = f"{join_words(odd)} {has} a different {name} setting from {join_words(most)} ({told}, not {usual})"
            yield name, text
