"""Edit, read and validate ha.cf and authkeys for a reload, in a worker thread.

This module does not change the running daemon. It returns either an error or everything that the daemon needs to switch
to the new configuration.
"""

import codecs
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from heartbeat.config import authkeys_editing
from heartbeat.config.authkeys import AuthKeys, parse_authkeys
from heartbeat.config.cluster_wide_settings import settings_of
from heartbeat.config.ha_cf import HaConfig
from heartbeat.config.ha_cf_editing import CannotChange, with_moved_address, with_node, with_times, without_node
from heartbeat.config.links import Link, Ucast
from heartbeat.config.reload_diff import compare_config, compare_keys
from heartbeat.crypto.key_wrapping import WrappingKeyPair
from heartbeat.daemon.watchdog_feeder import load_reset_promise
from heartbeat.file_changes import (
    AddKey,
    AddNode,
    BadBox,
    DropKeys,
    FileChange,
    MeasureTimes,
    MoveAddress,
    PutRingFiles,
    ReloadResult,
    RemoveNode,
    SealWith,
    SetTimes,
    TakeFiles,
    WaitingLink,
)
from heartbeat.messages import STACK_NAMES
from heartbeat.network.links import LinkError, LinkUnavailable, UdpLink, group_links, locate, open_link
from heartbeat.network.name_lookup import FULL_WAIT_S, Lookups, resolved, start_lookups, wait_for_all
from heartbeat.preflight_checks import CheckedFiles, check_files, is_waiting
from ipc.files.atomic_write import replace_file
from ipc.files.node_directories import NodeDirectories
from ipc.system.boot_clock import boot_clock
from ipc.text.config_file_errors import Severity
from ipc.time_units import Milliseconds


@dataclass(frozen=True, slots=True)
class ActiveConfig:
    """The configuration, keys and open links that the daemon is currently using."""

    node: str
    bind: str | None
    directories: NodeDirectories
    config: HaConfig
    keys: AuthKeys
    links: tuple[UdpLink, ...]
    waiting: tuple[WaitingLink, ...] = ()


@dataclass(frozen=True, slots=True)
class PreparedReload:
    """A validated configuration, ready for the daemon to apply."""

    config: HaConfig
    keys: AuthKeys
    lookups: Lookups
    answer: ReloadResult


def prepare_reload(take: TakeFiles, running: ActiveConfig, lock: WrappingKeyPair) -> PreparedReload | ReloadResult:
    """Prepare a reload of ha.cf and authkeys: apply any requested edit, validate the files and test new links.

    This may block. Return a PreparedReload for the daemon to switch to. After an error or a dry run, return the reply
    for the client (ReloadResult) instead.
    """
    directory = running.directories.config
    try:
        changed = {} if take.change is None else _changed(take.change, running, lock)
    except (CannotChange, BadBox) as error:
        return ReloadResult(take.number, ok=False, problems=(f"{directory}: {error}",))
    except OSError as error:
        return ReloadResult(take.number, ok=False, problems=(f"{error.filename}: cannot be read: {error.strerror}",))
    unavailable = partial(_severity_if_unavailable, running, force=take.force)
    checked = check_files(running.directories, running.node, changed, unavailable)
    if checked.config is None or checked.keys is None:
        return ReloadResult(take.number, ok=False, problems=checked.lines, severities=checked.severities)
    if checked.config.engine != running.config.engine:
        wanted, current = STACK_NAMES[checked.config.engine], STACK_NAMES[running.config.engine]
        text = f"cannot switch to {wanted} while this node runs on {current}"
        return ReloadResult(take.number, ok=False, problems=(f"{directory / 'ha.cf'}: {text}",))
    answer = _answer(take, running, checked, checked.config, checked.keys, lock)
    if take.trial:
        risks = tuple(_restart_risks(running, checked.config, checked.lookups))
        return replace(answer, keys_in_force=lock.show(running.keys), restart_risks=risks)
    if take.change is None:  # a slow DNS server may have new addresses for links that work
        in_use = (lookup for link, lookup in checked.lookups.items() if not is_waiting(link, running.waiting))
        wait_for_all(in_use, FULL_WAIT_S)
    try:
        _test_new_links(running, checked.config, checked.lookups)
    except LinkError as error:
        return ReloadResult(take.number, ok=False, problems=(f"{directory / 'ha.cf'}: {error}",))
    try:
        for name, data in changed.items():
            replace_file(directory / name, data)
    except OSError as error:
        return ReloadResult(take.number, ok=False, problems=(f"{directory}: cannot be written: {error.strerror}",))
    config = compare_config(running.config, checked.config, times=isinstance(take.change, SetTimes)).config
    return PreparedReload(config, checked.keys, checked.lookups, answer)


def _severity_if_unavailable(running: ActiveConfig, link: Link, *, force: bool) -> Severity:
    """Return how a reload reports a link whose interface or host name is missing.

    A new line is rejected as a probable typing error. An existing line must not block other changes, such as a key
    rotation. A waiting link has its own health finding.
    """
    if is_waiting(link, running.waiting):
        return "info"
    return "warning" if force or link in running.config.links else "error"


def _test_new_links(running: ActiveConfig, file: HaConfig, lookups: Lookups) -> None:
    """Raise LinkError if a link that was added to ha.cf cannot be opened."""
    present = {link.plan.identity for link in running.links}
    for plan in group_links(file.links, resolved(lookups)):
        if plan.identity not in present and set(plan.lines).isdisjoint(running.config.links):
            with suppress(LinkUnavailable):  # the link will wait
                open_link(plan, locate(plan, running.bind), running.bind).close()


def _answer(
    take: TakeFiles,
    running: ActiveConfig,
    checked: CheckedFiles,
    config: HaConfig,
    keys: AuthKeys,
    lock: WrappingKeyPair,
) -> ReloadResult:
    compared = compare_config(running.config, config, times=isinstance(take.change, SetTimes))
    changes = (*compared.changes, *compare_keys(running.keys, keys))
    settings = settings_of(running.config, config) if take.trial else ()
    return ReloadResult(
        take.number,
        True,
        changes,
        compared.later,
        checked.lines,
        lock.show(keys),
        settings=settings,
        severities=checked.severities,
    )


def _restart_risks(running: ActiveConfig, file: HaConfig, lookups: Lookups) -> Iterator[str]:
    """Yield the problems that the new ha.cf would cause at the next restart: no working link to a peer, or no watchdog
    although fencing relies on one.

    These problems stay hidden until then, because a reload keeps the watchdog and any needed links open.
    """
    since = Milliseconds(boot_clock() - running.config.deadtime)
    heard = [(link, name) for link in running.links for name, last in list(link.heard.items()) if last.at >= since]
    known = resolved(lookups)
    wanted = {plan.identity for plan in group_links(file.links, known)}
    unresolved = lookups.keys() - known.keys()  # `check_files` reports these lines
    staying = [link for link in running.links if link.plan.identity in wanted or unresolved & {*link.plan.lines}]
    if lost := {name for _, name in heard} - {name for link, name in heard if link in staying}:
        yield (
            f"ha.cf on {running.node} has none of the links that currently connect that node to "
            f"{', '.join(sorted(lost))}. Add the new links and run 'heartbeat reload' on all nodes "
            "before you remove the old links"
        )
    if file.watchdog is None and load_reset_promise(running.directories.run):
        yield (
            f"ha.cf on {running.node} has no watchdog, but the cluster relies on it to fence that node: "
            "restore the line, or first configure a fencing device and set fencing-watchdog-timeout=0"
        )


def _changed(change: FileChange, running: ActiveConfig, lock: WrappingKeyPair) -> Mapping[str, bytes]:
    """Compute the new contents of ha.cf or authkeys for a requested change, keyed by file name.

    The result is empty if the files need no edit. Raise CannotChange if the edit is impossible, or BadBox if a new key
    cannot be decrypted.
    """
    if isinstance(change, RemoveNode) and change.node == running.node:
        return {}  # the removed node needs its own file until it has left
    if running.config.engine == "corosync":
        if isinstance(change, AddNode | RemoveNode):
            return {}  # with Corosync, ha.cf does not list the nodes
        if isinstance(change, MoveAddress | SetTimes | MeasureTimes):
            what = "addresses" if isinstance(change, MoveAddress) else "timeouts"
            raise CannotChange(
                f"with engine corosync, the {what} are set in corosync.conf; change them with 'crm corosync'"
            )
    if isinstance(change, PutRingFiles):
        raise CannotChange("this node does not use Corosync")
    if isinstance(change, MeasureTimes):
        return {}
    if isinstance(change, AddNode | RemoveNode | MoveAddress | SetTimes):
        return _edited(running.directories.config / "ha.cf", lambda data: _ha_cf(data, change, running))
    path = running.directories.config / "authkeys"
    return _edited(path, lambda data: changed_keys(data, parse_authkeys(data, path).keys, change, running.node, lock))


def _edited(path: Path, edit: Callable[[bytes], bytes]) -> Mapping[str, bytes]:
    data = path.read_bytes().removeprefix(codecs.BOM_UTF8)
    new = edit(data)
    return {} if new == data else {path.name: new}


def _ha_cf(data: bytes, change: AddNode | RemoveNode | MoveAddress | SetTimes, running: ActiveConfig) -> bytes:
    text = data.decode("utf-8", errors="surrogateescape")
    match change:
        case AddNode(node, addresses):
            text = with_node(text, node, addresses)
        case RemoveNode(node):
            own = [(link.plan.device, link.local) for link in running.links if link.directed]
            text = without_node(text, node, _addresses(change, running), own)
        case MoveAddress(old, new):
            text = with_moved_address(text, old, new)
        case SetTimes():
            text = with_times(text, _times(change, running.config))
    return text.encode("utf-8", errors="surrogateescape")


def _times(change: SetTimes, config: HaConfig) -> dict[str, int]:
    """Return the timeouts to write to ha.cf for a timeout change.

    `initdead` is written explicitly, because its default is derived from `deadtime`. A shorter `deadtime` would
    otherwise leave a booting node too little time to wait for its peers.
    """
    bound = {"watchdog": config.watchdog, "arbiter": config.arbiter, "ping": config.ping}
    if names := [name for name, value in bound.items() if value]:
        raise CannotChange(
            f"timeouts cannot be changed safely at runtime while '{names[0]}' is configured: stop the "
            "cluster and edit ha.cf on each node"
        )
    keepalive, deadtime = change.keepalive_ms, change.deadtime_ms
    warntime = deadtime // 2 if deadtime // 2 > keepalive else (keepalive + deadtime) // 2
    initdead = max(config.initdead, deadtime)
    return {"keepalive": keepalive, "warntime": warntime, "deadtime": deadtime, "initdead": initdead}


def _addresses(change: RemoveNode, running: ActiveConfig) -> set[str]:
    """Return the addresses and host names of a node that is being removed, excluding any that another node uses."""
    heard = [(name, each.address) for link in running.links for name, each in list(link.heard.items())]
    found = {address for name, address in heard if name == change.node} | set(change.addresses)
    found -= {address for name, address in heard if name != change.node} | {link.local for link in running.links}
    lookups = start_lookups(running.config.links)
    wait_for_all(lookups.values(), FULL_WAIT_S)
    known = resolved(lookups)
    return found | {link.address for link in known if isinstance(link, Ucast) and known[link] in found}


def changed_keys(
    data: bytes, keys: AuthKeys | None, change: AddKey | SealWith | DropKeys, node: str, lock: WrappingKeyPair
) -> bytes:
    """Return the content of this node's authkeys after a key change. Raises CannotChange or BadBox."""
    if keys is None:
        return data  # `check_files` reports the error
    match change:
        case AddKey(number, boxes):
            box = next((box.content for box in boxes if box.node == node), None)
            if box is None:
                raise CannotChange(f"the key rotation request contains no copy of key {number} for this node")
            return authkeys_editing.with_key(data, keys, number, lock.open(box))
        case SealWith(number):
            return authkeys_editing.with_active_key(data, keys, number)
        case DropKeys(but):
            return authkeys_editing.without_others(data, keys, but)
