"""The question about systemd units that the `service` wizard sends to a node, and the node's answer."""

from msgspec import Struct

from manage.state.status.failover_readiness import DataPlace


class UnitQuery(Struct, frozen=True):
    """A request to describe units. The other fields are paths or patterns that need no declaration."""

    units: list[str]
    mounted: list[str]
    replicated: list[str]
    disposable: list[str]
    files: list[str]


class UnitReport(Struct, frozen=True):
    """A node's report about a unit."""

    is_running: bool
    parts: list[str]
    """The units that an umbrella unit starts."""
    addresses: list[str]
    """The values for `check_tcp` that pass now."""
    data: dict[str, DataPlace]
