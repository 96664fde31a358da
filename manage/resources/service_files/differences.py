"""Compares the files and other items of a service on two nodes. Pure."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterable, Iterator, Mapping
from pathlib import PurePath
from typing import Literal, NamedTuple

from manage.resources.service_files.items import BINARY, DIRECTORY, IMMUTABLE, LINK, Examined, Item, Kind, State

Change = Literal["missing", "differs", "permissions", "extra", "not-checked"]
Aspect = Kind | Literal["firewall", "machine"]
_PATHS = ("content", "directory", "data")


class Difference(NamedTuple):
    """One way in which a node differs from the active node."""

    item: Item
    name: str
    """The path, or the name of the package or other object."""
    change: Change
    text: str
    can_copy: bool = False
    """Whether copying the path from the active node, or removing an extra path, ends the difference."""
    modified: int = 0
    """The modification time of a file that differs in content or is extra."""
    is_newer: bool = False
    """Whether that time is later than the time of the active node's file."""
    is_harmless: bool = False
    """Whether the files differ only in comments, were generated from equal sources, or are extra outside /etc."""
    fingerprint: str = ""
    """Identifies the difference with both of its values, so that an acceptance ends when either value changes."""
    aspect: Aspect | None = None
    """Set if the difference concerns the whole machine instead of `item`."""
    is_inherited: bool = False
    """Whether the node has a change from the time before the service left it, which the active node lacks."""


def fingerprint(name: str, one: str | None, other: str | None) -> str:
    """Return the same digest for a difference, whichever of the two nodes is active."""
    return hashlib.sha256(repr((name, sorted((one or "", other or "")))).encode()).hexdigest()[:16]


def with_parents(items: Iterable[Item]) -> list[Item]:
    """Return the distinct items, and before each path those parent directories that are not top-level ones."""
    found: dict[Item, None] = {}
    for item in items:
        parents = PurePath(item.name).parents[:-2] if item.kind in _PATHS else ()
        own = (each for each in map(str, reversed(parents)) if not _is_standard(each))
        found |= dict.fromkeys((*(Item("directory", each) for each in own), item))
    return list(found)


def _is_standard(directory: str) -> bool:
    return directory.startswith(("/usr/", "/var/")) and directory.count("/") == 2


def compare(
    items: Iterable[Item],
    active: str,
    reference: Mapping[Item, Examined],
    other: Mapping[Item, Examined],
    *,
    shares_files: bool,
) -> list[Difference]:
    """Return how a node differs from the `active` node, with at most one difference for each name.

    `shares_files` is whether the service has a shared filesystem, on which the UIDs must agree.
    """
    found: dict[tuple[bool, str], Difference] = {}
    for item in sorted(with_parents(items), key=lambda each: each.is_guess):
        there, here = reference.get(item), other.get(item)
        if there is None or here is None:
            changes = [
                Difference(item, "", "not-checked", "the files were not compared, because a node did not answer")
            ]
        elif why := there.not_checked or here.not_checked:
            changes = [Difference(item, item.name, "not-checked", f"{item.name} was not compared, because {why}")]
        elif there is here:
            continue
        elif item.kind in _PATHS:
            changes = list(_compare_paths(item, active, there, here))
        else:
            key = os.fsencode(item.name)
            changes = list(_compare_values(item, active, there.states.get(key), here.states.get(key), shares_files))
        for each in changes:
            states = ((one or Examined()).states.get(os.fsencode(each.name)) for one in (there, here))
            values = (f"{one.value} {one.access}" if one else None for one in states)
            found.setdefault(
                (item.kind in _PATHS, each.name), each._replace(fingerprint=fingerprint(each.name, *values))
            )
    return list(found.values())


def summarised(differences: Iterable[Difference]) -> list[Difference]:
    """Omit the contents of directories that are missing or extra as a whole."""
    every = list(differences)
    whole = {each.name for each in every if each.change in ("missing", "extra")}
    return [each for each in every if os.path.dirname(each.name) not in whole]


def _compare_paths(item: Item, active: str, there: Examined, here: Examined) -> Iterator[Difference]:
    for key, wanted in sorted(there.states.items()):
        path, state = os.fsdecode(key), here.states.get(key)
        if item.kind == "data" and path != item.name:
            if state is not None and (text := _data_entry_problem(path, wanted, state)):
                yield Difference(item, path, "permissions", text)
        elif item.kind == "data" and item.is_guess and (state is None or state.value == DIRECTORY):
            continue
        elif state is None:
            yield Difference(item, path, "missing", f"{path} is missing", wanted.value != "network filesystem")
        elif difference := _compare_file(item, path, active, wanted, state):
            yield _judged(difference, wanted, state)
    # Outside /etc, an extra file may be data from the time when the node was active, so it is never removed.
    is_loaded = item.name.startswith("/etc/")
    for key in sorted(here.states.keys() - there.states.keys()) if item.kind == "content" else ():
        path, modified = os.fsdecode(key), here.states[key].modified
        text = f"{path} exists, but not on {active}"
        yield Difference(item, path, "extra", text, is_loaded, modified, True, is_harmless=not is_loaded)


def _data_entry_problem(path: str, wanted: State, state: State) -> str:
    """Compare an entry that both nodes have in a data directory. Its `value` is the mode of a directory."""
    if wanted.access not in ("root", state.access):
        return f"{path} belongs to {state.access}, not to {wanted.access}"
    lacks_bits = wanted.value and state.value and int(wanted.value, 8) & ~int(state.value, 8) & 0o733
    return f"{path} has the mode {state.value}, not {wanted.value}" if lacks_bits else ""


def _judged(difference: Difference, wanted: State, state: State) -> Difference:
    """Mark a difference in content that cannot affect the service."""
    if difference.change != "differs" or state.access != wanted.access:
        return difference
    if not state.effective or state.effective != wanted.effective:
        return difference
    if not state.effective.startswith(BINARY):
        return difference._replace(text=f"{difference.name} differs only in comments", modified=0, is_harmless=True)
    text = f"{difference.name} was generated separately from an equal source"
    return difference._replace(text=text, can_copy=False, modified=0, is_harmless=True)


def _compare_file(item: Item, path: str, active: str, wanted: State, state: State) -> Difference | None:
    if state.value != wanted.value and not (state.neutral and state.neutral == wanted.neutral):
        if wanted.value == "network filesystem":
            return Difference(item, path, "differs", f"{path} is on a network filesystem only on {active}")
        if state.value.endswith(" filesystem") and not state.value.startswith(LINK):
            return Difference(item, path, "differs", f"{path} is on a {state.value}")
        if state.value == IMMUTABLE:
            return Difference(item, path, "differs", f"{path} is immutable")
        if item.kind != "content":
            return None  # The active node's own disk has a problem.
        if state.identities and wanted.identities and state.identities != wanted.identities:
            return Difference(item, path, "differs", f"{path} differs in more than the nodes' names and addresses")
        # A directory may hold files that were not compared, so it is never replaced.
        is_newer = state.modified > wanted.modified > 0
        return Difference(item, path, "differs", f"{path} differs", state.value != DIRECTORY, state.modified, is_newer)
    if state.access != wanted.access:
        text = f"{path} has the owner and mode {state.access}, not {wanted.access}"
        return Difference(
            item, path, "permissions", text, can_copy=item.kind != "content" or state.value == wanted.value
        )
    return None


def _compare_values(
    item: Item, active: str, wanted: State | None, state: State | None, shares_files: bool
) -> Iterator[Difference]:
    name = item.name
    if wanted is None:
        return
    if state is None:
        texts = {
            "user": f"the user {name} does not exist",
            "host": f"/etc/hosts has no entry for {name}",
            "runtime": f"{name} is missing",
        }
        yield Difference(item, name, "missing", texts.get(item.kind, f"the package {name} is not installed"))
    elif item.kind == "user":
        if lacking := sorted(set(wanted.value.split()) - set(state.value.split())):
            yield Difference(item, name, "differs", f"the user {name} is not in the group {lacking[0]}")
        elif shares_files and state.access != wanted.access:
            text = f"the user {name} has the UID and GID {state.access}, but {wanted.access} on {active}"
            yield Difference(item, name, "differs", text)
    elif item.kind != "library" and state.value != wanted.value:
        subject = {
            "package": f"the package {name} has version",
            "host": f"/etc/hosts gives {name} the address",
            "disk": f"the filesystem UUID of {name} is",
        }.get(item.kind, f"{name} is")
        yield Difference(item, name, "differs", f"{subject} {state.value}, but {wanted.value} on {active}")


def file_with_fixed_address(
    items: Iterable[Item], address: str, reference: Mapping[Item, Examined], other: Mapping[Item, Examined]
) -> str:
    """Return a file that has the active node's `address` on both nodes, unless some file differs in such addresses."""
    found = ""
    for item in items:
        states = other.get(item, Examined()).states
        for key, wanted in reference.get(item, Examined()).states.items():
            if address in wanted.identities and key in states:
                if states[key].identities != wanted.identities:
                    return ""
                found = found or os.fsdecode(key)
    return found
