"""Determine which changes to ha.cf and authkeys a reload applies, and which require a restart."""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from heartbeat.config.authkeys import AuthKeys
from heartbeat.config.ha_cf import HaConfig
from heartbeat.config.links import describe
from heartbeat.file_changes import ReloadResult

_AT_ONCE = frozenset({"nodes", "links", "ping", "remote_commands"})
_FIRST_IMPORT = frozenset({"auto_failback", "stonith"})
"""Directives that are used only for the initial import into the CIB."""
_STARTS = frozenset({"wait_for_all"})
"""Directives that affect only startup, so that a change is no reason to restart."""
_TIMES = frozenset({"keepalive", "warntime", "deadtime", "initdead", "crmd_restart_bound", "configured_stop_grace"})
_SET_TOGETHER = ("keepalive", "warntime", "deadtime", "initdead")
_DASHED = {
    "crmd_restart_bound": "crmd-restart-bound",
    "configured_stop_grace": "stop-grace",
    "no_facility": "logfacility none",
}


@dataclass(frozen=True, slots=True)
class ConfigComparison:
    """The configuration to use after a reload, the changes applied, and the changes that require a restart."""

    config: HaConfig
    changes: tuple[str, ...]
    later: tuple[str, ...]


def compare_config(running: HaConfig, file: HaConfig, *, times: bool = False) -> ConfigComparison:
    """Compare the running configuration with a changed ha.cf, and return which changes a reload can apply and which
    need a restart.

    Changed timeouts are applied only if `times` is true. Set it only when all nodes change their timeouts together.
    """
    changed = [name for name in _SET_TOGETHER if times and getattr(running, name) != getattr(file, name)]
    running = replace(running, **{name: getattr(file, name) for name in changed})
    changes = [
        *(f"{name}: {_value(file, name)}" for name in changed),
        *_differences("node", running.nodes, file.nodes),
        *_differences("link", map(describe, running.links), map(describe, file.links)),
        *_differences("ping", running.ping, file.ping),
    ]
    if not changes and running.links != file.links:
        changes.append("links: changed")  # a port or TTL, which link names do not include
    if running.remote_commands != file.remote_commands:
        changes.append(f"remote-commands: {_value(file, 'remote_commands')}")
    later = [
        f"{_DASHED.get(name, name)}: {_value(file, name)} (currently {_value(running, name)})"
        for name in HaConfig.__dataclass_fields__
        if name not in _AT_ONCE | _FIRST_IMPORT | _STARTS and getattr(running, name) != getattr(file, name)
    ]
    taken = replace(running, nodes=file.nodes, links=file.links, ping=file.ping, remote_commands=file.remote_commands)
    return ConfigComparison(taken, tuple(changes), tuple(later))


def compare_keys(running: AuthKeys, file: AuthKeys) -> tuple[str, ...]:
    """Describe the differences between two sets of keys without revealing secrets."""
    changes = []
    for number in sorted(running.keys.keys() | file.keys.keys()):
        old, new = running.keys.get(number), file.keys.get(number)
        if old != new:
            changes.append(f"key {number}: {'added' if old is None else 'removed' if new is None else 'changed'}")
    if running.active.number != file.active.number:
        changes.append(f"auth: {file.active.number} (was {running.active.number})")
    return tuple(changes)


def _differences(what: str, old: Iterable[str], new: Iterable[str]) -> list[str]:
    before, after = dict.fromkeys(old), dict.fromkeys(new)
    added = [f"{what} added: {name}" for name in after if name not in before]
    return [*added, *(f"{what} removed: {name}" for name in before if name not in after)]


def _value(config: HaConfig, name: str) -> str:
    value = getattr(config, name)
    if value is None:
        return "none"
    if isinstance(value, bool):
        return "on" if value else "off"
    return f"{value}ms" if name in _TIMES else str(value)


def describe_reload(answer: ReloadResult) -> tuple[str, ...]:
    """Return the lines that describe the result of a reload to the user."""
    if not answer.ok:
        return (*answer.problems, "nothing was changed: the node keeps its previous configuration")
    later = tuple(f"takes effect when this node restarts: {text}" for text in answer.later)
    return (*answer.problems, *(answer.changes or ("nothing in ha.cf and authkeys has changed",)), *later)
