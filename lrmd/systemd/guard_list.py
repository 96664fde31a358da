"""The units and disks that only the cluster may start or mount on one node."""

import msgspec


class GuardedUnit(msgspec.Struct, frozen=True):
    """A unit that runs the same service as a resource."""

    name: str
    is_resource: bool = True
    """Whether the resource is this very unit. Otherwise the unit is guarded only if it is installed."""
    in_maintenance: bool = False


class GuardedDisk(msgspec.Struct, frozen=True):
    """The parameters of a `Filesystem` resource that only one node may mount."""

    device: str
    directory: str


class GuardList(msgspec.Struct, frozen=True, tag=True):
    """All start guards of a node. A member sends this message to each remote node that it controls."""

    units: tuple[GuardedUnit, ...] = ()
    disks: tuple[GuardedDisk, ...] = ()
