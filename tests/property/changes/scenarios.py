"""Generates a configuration, an edit of it, and what else happens to the cluster."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from random import Random
from typing import Literal

from tests.property.changes.configurations import RESOURCES, Configuration, Item

NODES = ("a", "b", "c")
BROKEN = "broken"
"""The value of the parameter `fake` with which a simulated resource fails to start."""
Edit = dict[str, Item | None]
"""The new definition of each object, or None to remove it, in the order in which a user enters them."""
Verdict = Literal["applied", "invalid", "conflict"]
_MONITOR = {"op.0.interval": "10s", "op.0.timeout": "20s"}
_DISTURBANCES = ("unrelated", "conflicting", "failed start", "same object", "failed monitor")


@dataclass(frozen=True)
class Scenario:
    """One test case. `concurrent` is committed by another user after the first user has seen `seen`."""

    title: str
    seen: Configuration
    edit: Edit
    concurrent: Edit
    crashed: str
    """A resource that has failed once, and has therefore left its node."""
    verdict: Verdict

    @property
    def removes_resources(self) -> bool:
        return any(item is None and self.seen[name].kind in RESOURCES for name, item in self.edit.items())

    @property
    def merged(self) -> Configuration:
        """The configuration with both changes. In a conflict, the edit wins."""
        theirs = edited(self.seen, self.concurrent)
        result = edited(theirs, self.edit)
        for name in self.edit.keys() & self.concurrent.keys() if self.verdict != "conflict" else ():
            changed = dict(theirs[name].values.items() - self.seen[name].values.items())
            result[name] = Item(result[name].kind, name, result[name].values | changed)
        return result


def edited(items: Configuration, edit: Edit) -> Configuration:
    return {name: item for name, item in (items | edit).items() if item is not None}


def scenario(seed: int) -> Scenario:
    """Return the scenario of a seed. Successive seeds cover every kind of edit, and every second one is disturbed."""
    random, titles = Random(seed), [*_VALID, *_INVALID]
    title = titles[seed % len(titles)]
    disturbance = _DISTURBANCES[seed // 2 % len(_DISTURBANCES)] if seed % 2 else "undisturbed"
    seen = _configuration(random)
    if disturbance == "failed start":
        seen["db"] = seen["db"].having("params.fake", BROKEN)
    edit = (_VALID | _INVALID)[title](random, seen)
    if disturbance == "failed start" and title in _VALID and "db" not in edit and random.random() < 0.5:
        edit |= _put(seen["db"].having("params.fake", "repaired"))
    verdict: Verdict = "applied" if title in _VALID else "invalid"
    name, concurrent = list(edit)[-1], Edit()
    if disturbance == "conflicting" and title in _VALID:
        verdict, concurrent = "conflict", _put(_conflicting(seen.get(name), edit[name]))
    elif disturbance == "same object" and name in seen and edit[name] and seen[name].kind in RESOURCES:
        concurrent = _put(seen[name].having("meta.failure-timeout", "1h"))
    elif disturbance in ("unrelated", "conflicting", "same object"):
        concurrent = _put(_location("their-choice", "cache", random.choice(NODES), "700"))
    crashed = random.choice(("db", "web")) if disturbance == "failed monitor" else ""
    if (title, disturbance) == ("invalid address", "failed start"):
        verdict = "applied"  # The address is stopped, so its value interrupts nothing.
    return Scenario(f"{title}, {disturbance}", seen, edit, concurrent, crashed, verdict)


def _conflicting(old: Item | None, new: Item | None) -> Item:
    """Return another user's version of an object, which cannot be merged with the user's version."""
    item = old or new
    changed = [key for key, value in new.values.items() if old.values.get(key) != value] if old and new else item.values
    others = {"params.fake": "theirs", "meta.target-role": "Started", "op.0.timeout": "45s", "meta.clone-max": "3"}
    others |= {"score": "7", "order-kind": "Optional"}
    if key := next((key for key in changed if key in others), ""):
        return item.having(key, others[key])
    if new is None:
        return old.having("meta.priority", "3")
    return item.having("members", f"{old.values['members']} cache" if old else new.references[0])


def _dummy(name: str) -> Item:
    values = {"agent": "ocf:pacekeeper:Dummy", "params.fake": "old", "meta.migration-threshold": "1"}
    return Item("primitive", name, values | _MONITOR)


def _location(name: str, resource: str, node: str, score: str) -> Item:
    return Item("location", name, {"resource": resource, "score": score, "node": node})


def _order(name: str, resources: str) -> Item:
    return Item("order", name, {"order-kind": "Mandatory", "resources": resources})


def _colocation(name: str, resources: str, score: str = "INFINITY") -> Item:
    return Item("colocation", name, {"score": score, "resources": resources})


def _put(*items: Item) -> Edit:
    return {each.name: each for each in items}


def _configuration(random: Random) -> Configuration:
    address = {"agent": "ocf:pacekeeper:IPaddr2", "params.ip": "192.0.2.10", "meta.migration-threshold": "1"}
    items = [
        Item("primitive", "vip", address | _MONITOR),
        _dummy("web"),
        Item("group", "site", {"members": "vip web"}),
        *map(_dummy, ("db", "cache", "ping")),
        Item("clone", "pings", {"members": "ping"}),
        _dummy("mail"),
        _location("site-home", "site", random.choice(NODES), "50"),
        _location("db-home", "db", random.choice(NODES), "50"),
        _order("db-first", "db site"),
        *([_colocation("cache-with-db", "cache db")] if random.random() < 0.5 else []),
        *([_order("pings-first", "pings db")] if random.random() < 0.5 else []),
    ]
    return _put(*items)


def _without(seen: Configuration, *names: str) -> Edit:
    """Remove resources after their constraints, so that no interface has to infer a further change."""
    constraints = (each for each in seen.values() if each.kind not in RESOURCES)
    return dict.fromkeys((*(each.name for each in constraints if set(each.references) & set(names)), *names))


def _set(names: str, key: str, *values: str) -> Callable[[Random, Configuration], Edit]:
    return lambda random, seen: _put(seen[random.choice(names.split())].having(key, random.choice(values)))


_VALID: dict[str, Callable[[Random, Configuration], Edit]] = {
    "new primitive": lambda random, _: _put(_dummy("new"), _location("new-home", "new", random.choice(NODES), "9")),
    "changed parameter": _set("db web ping", "params.fake", "new"),
    "stopped resource": _set("db site pings", "meta.target-role", "Stopped"),
    "changed monitor": _set("db web", "op.0.timeout", "30s", "soon"),
    "removed primitive": lambda random, seen: _without(seen, random.choice(("db", "mail"))),
    "new group": lambda *_: _put(_dummy("new"), Item("group", "post", {"members": "mail new"})),
    "changed group": _set("site", "members", "web vip", "vip web mail", "vip mail web"),
    "removed member": lambda _, seen: _put(seen["site"].having("members", "web")) | {"vip": None},
    "removed group": lambda random, seen: _without(seen, "site", *random.choice(((), ("web", "vip")))),
    "new clone": lambda *_: _put(Item("clone", "mails", {"members": "mail", "meta.clone-max": "2"})),
    "changed clone": _set("pings", "meta.clone-max", "1", "2"),
    "removed clone": lambda _, seen: _without(seen, "pings", "ping"),
    "new colocation": lambda random, _: _put(_colocation("near", "site db", random.choice(("INFINITY", "-INFINITY")))),
    "new order": lambda _, seen: _put(_order("mail-last", "db mail"), seen["db"].having("params.fake", "new")),
    "changed location": _set("site-home db-home", "score", "-INFINITY", "-500"),
    "removed constraint": lambda random, _: {random.choice(("db-first", "db-home")): None},
}
_INVALID: dict[str, Callable[[Random, Configuration], Edit]] = {
    "invalid address": _set("vip", "params.ip", "192.0.2.998"),
    "invalid role": _set("db site", "meta.target-role", "Stoped"),
    "missing parameter": lambda *_: _put(Item("primitive", "new", {"agent": "ocf:pacekeeper:IPaddr2"} | _MONITOR)),
    "unknown resource": lambda *_: _put(_order("dangling", "db missing")),
    "ordering loop": lambda *_: _put(_order("loop", "site db")),
}
KINDS = len(_VALID) + len(_INVALID)
