"""Finds what a machine lacks for a service, compared with the machine on which the service works. Pure.

Machines always differ in ways that do not matter. A difference is therefore reported only if the service is known to
use its subject, or if the service has not run on the machine in its present state.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator

from manage.health.failover_readiness.node_facts import ResourceFacts
from manage.resources.service_files.differences import Aspect, Change, Difference, fingerprint
from manage.resources.service_files.items import MISSING, MODIFIED, UP, Item, Machine

_BLOCKS = re.compile(r"\b(drop|reject)\b", re.IGNORECASE)
_HINDERS = re.compile(r"\b(drop|reject|dnat|redirect|limit)\b", re.IGNORECASE)
_REDIRECTS = re.compile(r"\b(dnat|redirect)\b", re.IGNORECASE)
_ACCEPTS = re.compile(r"\baccept\b", re.IGNORECASE)
_PORTS = re.compile(r"dports? (!= )?(\{[^}]*\}|[\d,:-]+)")
_BANNED_CLIENT = re.compile(r"(saddr|-s) (?!NODE|127\.)(@\S+|[\d.]+(/32)?|[\da-f:]+(/128)?) ")
"""Tools such as fail2ban ban single clients on each node separately."""


def compare_machines(
    resource: str, uses: ResourceFacts, source: str, reference: Machine, machine: Machine
) -> Iterator[Difference]:
    """Yield how `machine` differs from the machine `source`, whose list of the primitive's needs is `uses`."""
    if why := reference.not_checked or machine.not_checked:
        yield _difference("machine", "", "not-checked", f"the machines were not compared, because {why}")
        return
    changed = set(machine.changed[resource]) if resource in machine.changed else None

    def is_new(key: str) -> bool:
        return changed is None or key in changed

    keys = sorted({key for key, _ in reference.facts.items() ^ machine.facts.items()})
    for key in keys:
        aspect, _, name = key.partition(" ")
        wanted, found = reference.facts.get(key), machine.facts.get(key)
        if (is_new(key) or name in uses.optional) and (text := _describe(aspect, name, wanted, found, source)):
            yield _difference(_ASPECTS[aspect], name, "differs" if found else "missing", text, wanted, found)
    ports = {*uses.ports, *(each.port for each in uses.listeners)}
    yield from _compare_firewalls(keys, machine, ports, is_new, source)
    yield from _compare_packaged_files(set(uses.packages), reference, machine, source)


_ASPECTS: dict[str, Aspect] = {
    "package": "library", "software": "library", "user": "user", "group": "user", "unit": "unit", "file": "machine",
    "setting": "sysctl",
}  # fmt: skip


def _difference(
    aspect: Aspect, name: str, change: Change, text: str, wanted: str | None = None, found: str | None = None
) -> Difference:
    return Difference(
        Item("library", name), name, change, text, fingerprint=fingerprint(name, wanted, found), aspect=aspect
    )


def _describe(aspect: str, name: str, wanted: str | None, found: str | None, source: str) -> str:
    """Describe a difference that could harm a service. A machine that merely has more is not affected."""
    match aspect:
        case "package" if found is None:
            return f"the package {name} is not installed"
        case "software" if found is None:
            return f"{name} is missing"
        case "user" | "group" if found is None:
            return f"the {aspect} {name} does not exist"
        case "user" if wanted and (lacking := set(wanted.split()).difference((found or "").split())):
            return f"the user {name} is not in the group {min(lacking)}"
        case "unit" if wanted not in (None, "masked") and found == "masked":
            return f"{name} is masked, but active on {source}"
        case "unit" if wanted == UP and found is None:
            return f"{name} is inactive, but active on {source}"
        case "file":
            return (
                f"{name} differs" if wanted and found else f"{name} is {'missing or empty' if wanted else 'in effect'}"
            )
        case "setting" if wanted and found:
            return f"{name} is {found}, but {wanted} on {source}"
    return ""


def _compare_firewalls(
    keys: Collection[str], machine: Machine, ports: Collection[int], is_new: Callable[[str], bool], source: str
) -> Iterator[Difference]:
    """Yield the rules by which the machine may block more of the service's traffic."""
    blocks_anything = any(key.startswith("firewall ") and _BLOCKS.search(key) for key in machine.facts)
    for key in (each for each in keys if each.startswith("firewall ")):
        rule, is_present = key.removeprefix("firewall "), key in machine.facts
        named = _PORTS.search(rule)
        if named and not named[1] and ports and not _includes(named[2], ports):
            continue
        if not (is_new(key) or named):
            continue
        if is_present and _HINDERS.search(rule) and not _BANNED_CLIENT.search(rule):
            yield _difference("firewall", rule, "extra", f"the firewall has the rule '{rule}', unlike {source}")
        elif not is_present and (_REDIRECTS.search(rule) or (blocks_anything and _ACCEPTS.search(rule))):
            yield _difference("firewall", rule, "missing", f"the firewall lacks the rule '{rule}' of {source}")


def _includes(ranges: str, ports: Collection[int]) -> bool:
    bounds = re.findall(r"(\d+)(?:[-:](\d+))?", ranges)
    return any(int(first) <= port <= int(last or first) for first, last in bounds for port in ports)


def _compare_packaged_files(
    packages: Collection[str], reference: Machine, machine: Machine, source: str
) -> Iterator[Difference]:
    for path in sorted({path for path, _ in reference.damaged.items() ^ machine.damaged.items()}):
        package = (machine.damaged.get(path) or reference.damaged[path])[0]
        wanted, found = (each.damaged.get(path, ("", ""))[1] for each in (reference, machine))
        version, other_version = (each.facts.get(f"package {package}") for each in (reference, machine))
        if package not in packages or other_version is None or wanted == MISSING:
            continue
        if found in (MISSING, MODIFIED):
            text = f"{path} of the package {package} is {found}"
        elif version != other_version:
            continue
        elif wanted == MODIFIED:
            text = f"{path} of the package {package} is modified only on {source}"
        elif found:
            text = f"{path} has the owner and mode {found}, unlike on {source}"
        else:
            text = f"{path} does not have the owner and mode {wanted}"
        yield _difference("library", path, "differs", text, wanted, found)
