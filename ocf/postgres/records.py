"""The replication record and the instances' reports, and their text in the CIB.

Both are written as `key=value` words. Unknown keys are ignored, so that later versions can add some.
"""

import re
from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple
from zlib import crc32

from msgspec import Struct

from ipc.bundle_mounts import REPLICATION

SLOT_PREFIX = "pacekeeper_"
AGENT_ROLE = "pacekeeper_agent"
"""The superuser as which the agent and the health checks log in to the local server."""
RECORD_SET_SUFFIX = "-replication-record"


class Position(NamedTuple):
    """A place in the WAL."""

    timeline: int
    lsn: int

    def __str__(self) -> str:
        return f"{self.timeline}:{format_lsn(self.lsn)}"


class State(StrEnum):
    """The condition of an instance."""

    PRIMARY = "primary"
    STREAMING = "streaming"
    STANDBY = "standby"
    """The server accepts queries, but receives no WAL."""
    STARTING = "starting"
    EMPTY = "empty"
    """The instance has no usable data."""
    INITIALIZING = "initializing"
    CLONING = "cloning"
    REWINDING = "rewinding"
    REFUSED = "refused"
    """The data directory contains something other than this database, or an unfinished restore."""
    STOPPED = "stopped"


class Record(Struct, frozen=True, kw_only=True):
    """The cluster's durable knowledge of which instances hold every acknowledged commit."""

    generation: int
    """Increases with each write."""
    system_id: str
    primary: str
    holders: dict[str, str]
    """The token of the primary and of each standby that is in sync, by node."""
    revoked: tuple[str, ...] = ()
    """Former holders whose removal may not be final."""
    suspended: dict[str, str] = {}
    """The tokens of the standbys that a primary in maintenance has revoked in advance, and still waits for."""
    floor: Position = Position(0, 0)
    """A position that the primary has reached."""
    lineage: int = 0
    """The number of forced promotions."""
    forced_from: int = 0
    """The timeline of the instance that was last promoted by force, before that promotion."""
    used_timeline: int = 0
    """The highest timeline that abandoned data has put into the WAL archive. Promotions choose a higher one."""
    directory: str = ""
    """The `directory_key` of the data directory."""

    @property
    def listed(self) -> set[str]:
        """The holders and the revoked nodes."""
        return {*self.holders, *self.revoked}

    def vouches_for(self, node: str, token: str) -> bool:
        """Return whether an instance is a holder whose data cannot have been replaced since it was recorded."""
        return bool(token) and self.holders.get(node) == token

    def is_in_sync(self, node: str, token: str) -> bool:
        """Return whether an instance is a holder, or will be one again after maintenance. This allows no promotion."""
        return bool(token) and (self.suspended | self.holders).get(node) == token

    def __str__(self) -> str:
        return _words(
            generation=self.generation,
            primary=self.primary,
            holders=_format_tokens(self.holders),
            revoked=",".join(self.revoked),
            suspended=_format_tokens(self.suspended),
            floor=self.floor,
            system=self.system_id,
            lineage=self.lineage or None,
            forced_from=self.forced_from or None,
            used_timeline=self.used_timeline or None,
            directory=self.directory,
        )


class Report(Struct, frozen=True):
    """The state that an instance publishes."""

    state: State
    token: str = ""
    timeline: int = 0
    """The timeline that a streaming standby receives."""
    position: Position | None = None
    """The end of the instance's WAL. It is reported only while there is no primary, with the following fields."""
    generation: int = 0
    """The generation of the record when the position was read."""
    system_id: str = ""
    lineage: int | None = None
    """The lineage of the data, or None if the agent has never replicated it."""
    digest: str = ""
    """A hash of the WAL file that ends at `position`, up to that position."""
    is_unsupervised: bool = False
    """Whether the data may contain changes that were made without the agent."""
    conflicts: tuple[str, ...] = ()
    """The nodes whose data has diverged from this instance's, so that the administrator must choose."""
    is_misconfigured: bool = False
    """Whether a configuration error prevents a change of role: a standby cannot reload, or a primary restart."""
    is_repair_blocked: bool = False
    """Whether the instance needs a rewind or a clone that cannot start without the administrator."""
    addresses: tuple[str, ...] = ()
    """The source addresses from which the instance connects to the primary."""
    checkpoint: Position | None = None
    """A lower bound for `position` while the instance is stopped or recovering, with `system_id` and `lineage`."""

    def __str__(self) -> str:
        return _words(
            state=self.state,
            token=self.token,
            timeline=self.timeline or None,
            position=self.position,
            generation=self.generation or None,
            system=self.system_id,
            lineage=self.lineage,
            digest=self.digest,
            unsupervised=int(self.is_unsupervised) or None,
            conflicts=",".join(self.conflicts),
            misconfigured=int(self.is_misconfigured) or None,
            blocked=int(self.is_repair_blocked) or None,
            addresses=",".join(self.addresses),
            checkpoint=self.checkpoint,
        )


def record_name(resource: str) -> str:
    """Return the name of the cluster property that holds a primitive's record."""
    return resource + REPLICATION


def record_set_name(resource: str) -> str:
    """Return the ID of the property set that holds a primitive's record."""
    return resource + RECORD_SET_SUFFIX


def directory_key(pgdata: str) -> str:
    """Return a checksum of the path of a data directory."""
    return f"{crc32(pgdata.rstrip('/').encode(errors='replace')):08x}"


def former_name(orphans: Mapping[str, str], system_id: str, pgdata: str) -> str:
    """Return the ID that a database had before its resource was renamed, or "".

    `orphans` has the records whose resource no longer exists, by that resource's ID. The system identifier selects the
    record. A node without data has none and uses the path instead, so that it does not create a new database.
    """
    found = [
        (record.lineage, record.generation, name)
        for name, text in orphans.items()
        if (record := parse_record(text))
        and (record.system_id == system_id if system_id else record.directory == directory_key(pgdata))
    ]
    return max(found)[2] if found else ""


def report_name(resource: str) -> str:
    """Return the name of the node attribute that holds an instance's report."""
    return f"{resource}-state"


def note_name(resource: str) -> str:
    """Return the name of the node attribute that describes an instance's progress or problem to people."""
    return f"{resource}-note"


def address_name(resource: str) -> str:
    """Return the name of the node attribute with the address at which standbys reach a node."""
    return f"{resource}-address"


def slot_name(node: str) -> str:
    """Return a node's replication slot, which is also its application name. A checksum keeps altered names distinct."""
    plain = re.sub(r"[^a-z0-9]", "_", node.lower())[:40]
    return SLOT_PREFIX + (plain if plain == node else f"{plain}_{crc32(node.encode()):08x}")


def format_lsn(lsn: int) -> str:
    """Format an LSN as PostgreSQL does."""
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def parse_lsn(text: str) -> int:
    """Parse an LSN such as `0/16B3748`. Raises ValueError."""
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def parse_record(text: str) -> Record | None:
    """Parse a record. Return None if the text is empty or invalid."""
    fields = _fields(text)
    try:
        return Record(
            generation=int(fields["generation"]),
            system_id=fields["system"],
            primary=fields["primary"],
            holders=dict(each.rsplit(":", 1) for each in fields["holders"].split(",")),
            revoked=_list(fields.get("revoked", "")),
            suspended=dict(each.rsplit(":", 1) for each in _list(fields.get("suspended", ""))),
            floor=_position(fields["floor"]),
            lineage=int(fields.get("lineage", 0)),
            forced_from=int(fields.get("forced_from", 0)),
            used_timeline=int(fields.get("used_timeline", 0)),
            directory=fields.get("directory", ""),
        )
    except KeyError, ValueError:
        return None


def parse_report(text: str) -> Report | None:
    """Parse a report. Return None if the text is empty or invalid."""
    fields = _fields(text)
    try:
        return Report(
            state=State(fields["state"]),
            token=fields.get("token", ""),
            timeline=int(fields.get("timeline", 0)),
            position=_position(fields["position"]) if "position" in fields else None,
            generation=int(fields.get("generation", 0)),
            system_id=fields.get("system", ""),
            lineage=int(fields["lineage"]) if "lineage" in fields else None,
            digest=fields.get("digest", ""),
            is_unsupervised="unsupervised" in fields,
            conflicts=_list(fields.get("conflicts", "")),
            is_misconfigured="misconfigured" in fields,
            is_repair_blocked="blocked" in fields,
            addresses=_list(fields.get("addresses", "")),
            checkpoint=_position(fields["checkpoint"]) if "checkpoint" in fields else None,
        )
    except KeyError, ValueError:
        return None


def _format_tokens(tokens: Mapping[str, str]) -> str:
    return ",".join(f"{node}:{token}" for node, token in sorted(tokens.items()))


def _list(text: str) -> tuple[str, ...]:
    return tuple(filter(None, text.split(",")))


def _position(text: str) -> Position:
    timeline, lsn = text.split(":")
    return Position(int(timeline), parse_lsn(lsn))


def _fields(text: str) -> dict[str, str]:
    return dict(word.split("=", 1) for word in text.split() if "=" in word)


def _words(**fields: object) -> str:
    return " ".join(f"{key}={value}" for key, value in fields.items() if value not in (None, ""))
