"""Read the states of rgmanager's services from the saved output of `clustat -x`. Source: rgmanager's clustat.c."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from msgspec import Struct

from manage.importers.cman.xml_elements import Tag
from manage.importers.proposal import Place

_ACTIVE = ("started", "starting", "checking", "migrating")
_DISABLED = ("disabled", "failed")
_INACTIVE = ("stopped", "stopping", "uninitialized", "recoverable", "recovering")


class ServiceState(Struct, frozen=True):
    """The state of a service under rgmanager."""

    place: Place
    node: str
    """The active node under its name in this cluster, or an empty string."""
    is_disabled: bool
    """Whether only an administrator would start the service again."""


def read_states(clustat: Tag, services: Collection[str], nodes: Mapping[str, str]) -> dict[str, ServiceState]:
    """Return the states by `service:NAME` or `vm:NAME`. Raises NotImported unless they match `services` exactly."""
    states = {}
    for tag in clustat.below("groups", "group"):
        written, state = tag.needed("name"), tag.choice("state_str", (*_ACTIVE, *_DISABLED, *_INACTIVE), "")
        name = written if ":" in written else f"service:{written}"
        if name not in services or name in states:
            raise tag.error(f'name="{written}": expected each service of cluster.conf once')
        owner = tag.needed("owner") if state in _ACTIVE else ""
        if owner and owner.lower() not in nodes:
            raise tag.error(f'owner="{owner}": expected a <clusternode> of cluster.conf')
        states[name] = ServiceState(tag.place, nodes.get(owner.lower(), ""), state in _DISABLED)
    if missing := [name for name in services if name not in states]:
        raise clustat.error(f"{missing[0]} is missing: expected the output of 'clustat -x' while rgmanager is running")
    return states
