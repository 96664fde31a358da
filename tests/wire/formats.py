"""Describes the wire and storage formats of the source tree in the current directory, which may be a released one.

usage: python tests/wire/formats.py list|examples|again

- list: print the tags, fields and enumerated values, as in tests/wire/formats.txt.
- examples: print encoded examples of every field and variant, as JSON.
- again: read such examples from standard input, then decode and re-encode them.
"""

import datetime
import enum
import json
import sys
from functools import reduce
from importlib import import_module
from operator import or_
from pathlib import Path

import msgspec
from msgspec import inspect as kinds

PACKED, JSON = msgspec.msgpack, msgspec.json
FORMATS = {
    "nodes: membership": (PACKED, "heartbeat.packets:Packet"),
    "nodes: sizes of packets": (PACKED, "heartbeat.packets:SizePacket"),
    "nodes: streams": (PACKED, "heartbeat.session.messages:Segment", "heartbeat.session_messages:Segment"),
    "nodes: in the group of Corosync": (PACKED, "heartbeat.corosync.messages:GroupMessage"),
    "nodes: controllers": (PACKED, "crmd.peer_messages:PeerMessage"),
    "nodes: incidents": (JSON, "crmd.incidents.storage:NodeIncidents", "crmd.incidents.files:NodeIncidents"),
    "nodes: a look around": (
        JSON,
        "manage.health.node_checks.observation:Observation",
        "host.health.observation:Observation",
        "manage.health.node_checks.node_inspection:Observation",
        "host.health.node_inspection:Observation",
        "host.health.surroundings:Observation",
    ),
    "nodes: secrets": (PACKED, "crmd.secret_sync.messages:SecretsMessage"),
    "nodes: a secret": (PACKED, "crmd.secret_sync.records:SecretRecord"),
    "disk: the version of a secret": (JSON, "crmd.secret_sync.records:VersionFile"),
    "arbiter: question": (PACKED, "heartbeat.tiebreak.messages:Ask"),
    "arbiter: answer": (PACKED, "heartbeat.tiebreak.messages:ArbiterAnswer", "heartbeat.tiebreak.messages:Answer"),
    "joining: from the new machine": (
        PACKED,
        "manage.nodes.joining.messages:FromNew",
        "host.joining.messages:FromNew",
        "crmsh.joining.messages:FromNew",
    ),
    "joining: from the inviting node": (
        PACKED,
        "manage.nodes.joining.messages:FromInviting",
        "host.joining.messages:FromInviting",
        "crmsh.joining.messages:FromInviting",
    ),
    "tools: to the controller": (PACKED, "crmd.messages:ClientRequest"),
    "tools: login": (PACKED, "crmd.messages:Login"),
    "tools: from the controller": (PACKED, "crmd.messages:ClientReply"),
    "tools: to heartbeat": (PACKED, "heartbeat.messages:StatusQuery,StopNode,TakeFiles"),
    "tools: from heartbeat": (PACKED, "heartbeat.messages:Status,Stopped,ReloadResult,NotPermitted"),
    "daemons: controller to heartbeat": (PACKED, "heartbeat.messages:ControllerToHeartbeat"),
    "daemons: heartbeat to controller": (PACKED, "heartbeat.messages:HeartbeatToController"),
    "daemons: controller to executor": (PACKED, "lrmd.messages:ControllerToExecutor"),
    "daemons: executor to controller": (PACKED, "lrmd.messages:ExecutorToController"),
    "daemons: to the supervisor": (PACKED, "ipc.supervision:ChildToSupervisor"),
    "daemons: from the supervisor": (PACKED, "ipc.supervision:SupervisorToChild"),
    "disk: heartbeat's state": (JSON, "heartbeat.daemon.state_file:_Record", "heartbeat.state_file:_Record"),
    "disk: the arbiter's state": (
        JSON,
        "heartbeat.tiebreak.arbiter_daemon:ArbiterState",
        "heartbeat.tiebreak.arbiter_daemon:Kept",
    ),
    "disk: journal of the CIB": (
        PACKED,
        "cib.disk.journal:JournalEntry",
        "cib.disk.journal:Entry",
        "cib.journal:Entry",
    ),
    "disk: record of the CIB": (
        JSON,
        "cib.disk.startup_recovery:StoreRecord",
        "cib.disk.start:StoreRecord",
        "cib.store_start:StoreRecord",
    ),
    "disk: a CIB that was set aside": (JSON, "cib.store:KeptCib"),
    "disk: the executor's head": (PACKED, "lrmd.saved_state_files:SavedHead", "lrmd.run_directory:SavedHead"),
    "disk: the executor's resources": (
        PACKED,
        "lrmd.saved_state_files:SavedResource",
        "lrmd.run_directory:SavedResource",
    ),
    "disk: the executor's operations": (
        PACKED,
        "lrmd.saved_state_files:InFlightRecord",
        "lrmd.run_directory:OperationNote",
    ),
    "disk: the executor's secrets": (PACKED, "lrmd.saved_state_files:SecretValues", "lrmd.run_directory:KeptValues"),
    "disk: an incident": (JSON, "crmd.incidents.records:Incident"),
    "disk: unfinished incidents": (
        JSON,
        "crmd.incidents.outage_detection:UnfinishedIncidents",
        "crmd.incidents.chronicle:UnfinishedIncidents",
    ),
    "disk: the last drill": (JSON, "crmd.incidents.last_drill_result:Drilled", "crmd.incidents.last_drill:Drilled"),
    "disk: adopted from Pacemaker": (
        JSON,
        "manage.importers.pacemaker_and_heartbeat.from_pacemaker:RollbackState",
        "host.adoption.from_pacemaker:RollbackState",
        "host.adopting.from_pacemaker:Notes",
        "crmsh.adopting.changing:_Notes",
    ),
    "disk: adopted from Heartbeat": (
        JSON,
        "manage.importers.pacemaker_and_heartbeat.from_heartbeat:_RollbackState",
        "host.adoption.from_heartbeat:_RollbackState",
        "host.adopting.from_heartbeat:_Notes",
        "crmsh.adopting.from_heartbeat:_Notes",
    ),
    "disk: what a join has moved": (
        JSON,
        "manage.nodes.joining.config_file_transfer:_Journal",
        "host.joining.config_file_transfer:_Journal",
        "host.joining.node_files:_Notes",
        "crmsh.joining.node_files:_Notes",
    ),
    "disk: a backup": (JSON, "manage.backups.archive:_Contents", "host.backups.archive:_Contents"),
}
"""The codec of each format, the current location of its types, and their locations in released versions."""
EXAMPLES = 40
"""The number of examples per message type. It exceeds the number of variants of any field."""
DEEPEST = 12
PLAIN = {
    kinds.AnyType: "any", kinds.BoolType: True, kinds.BytesType: b"bytes", kinds.FloatType: 1.5, kinds.NoneType: None,
    kinds.StrType: "text", kinds.DateTimeType: datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC),
}  # fmt: skip


def type_of(places):
    """Return a format's type, or None if this version does not have the format."""
    for place in places:
        module, _, names = place.partition(":")
        if is_here(module):
            found = [getattr(import_module(module), name, None) for name in names.split(",")]
            if any(found):
                return reduce(or_, filter(None, found))
    return None


def is_here(module):
    """Return whether this source tree contains the module. An installed version must not substitute for it."""
    return Path(*module.split(".")).with_suffix(".py").exists()


def formats():
    for name, (codec, *places) in FORMATS.items():
        if (kind := type_of(places)) is not None:
            yield name, codec, kind


def alternatives(kind):
    return kind.types if isinstance(kind, kinds.UnionType) else (kind,)


# --- list


class Listing:
    """Lists each structure once, at its first use, without Python class names."""

    def __init__(self):
        self.lines = []
        self._told = {}

    def add(self, name, kind):
        self.lines += ["", f"== {name}"]
        waiting = []
        self.lines.append(self._text(kinds.type_info(kind), name.partition(": ")[2], waiting))
        for title, struct in waiting:  # grows meanwhile
            marks = ["by position"] * struct.array_like + ["no other fields"] * struct.forbid_unknown_fields
            self.lines.append(f"{title}{''.join(f', {mark}' for mark in marks)}:")
            for field in struct.fields:
                text = self._text(field.type, f"{title.strip('<>')}.{field.encode_name}", waiting)
                self.lines.append(f"  {field.encode_name}{'' if field.required else '?'}: {text}")

    def _text(self, kind, place, waiting):
        match kind:
            case kinds.StructType():
                if kind.cls not in self._told:
                    self._told[kind.cls] = f"<{place}>" if kind.tag is None else str(kind.tag)
                    waiting.append((self._told[kind.cls], kind))
                return self._told[kind.cls]
            case kinds.NamedTupleType():
                return f"[{', '.join(self._text(each.type, place, waiting) for each in kind.fields)}]"
            case kinds.DataclassType():
                fields = (f"{each.encode_name}: {self._text(each.type, place, waiting)}" for each in kind.fields)
                return f"{{{', '.join(fields)}}}"
            case kinds.UnionType():
                return " | ".join(self._text(each, place, waiting) for each in kind.types)
            case kinds.LiteralType():
                return " | ".join(map(repr, kind.values))
            case kinds.EnumType():
                return " | ".join(repr(each.value) for each in kind.cls)
            case kinds.CollectionType():
                return f"[{self._text(kind.item_type, place, waiting)}, …]"
            case kinds.TupleType():
                return f"[{', '.join(self._text(each, place, waiting) for each in kind.item_types)}]"
            case kinds.DictType():
                return f"{{{self._text(kind.key_type, place, waiting)}: {self._text(kind.value_type, place, waiting)}}}"
        return type(kind).__name__.removesuffix("Type").lower()


# --- examples


def example(kind, turn, depth=0):
    """Return an example value. `turn` selects the variants, differently at each depth."""

    def one_of(choices):
        return choices[turn % len(choices)], turn // len(choices) + turn

    def inner(each, turn=turn):
        return example(each, turn, depth + 1)

    match kind:
        case kinds.StructType() | kinds.NamedTupleType() | kinds.DataclassType():
            return kind.cls(**{field.name: inner(field.type) for field in kind.fields})
        case kinds.UnionType():
            return inner(*one_of(kind.types))
        case kinds.LiteralType():
            return one_of(kind.values)[0]
        case kinds.EnumType():
            return one_of(list[enum.Enum](kind.cls))[0]
        case kinds.CollectionType():
            return () if depth > DEEPEST else (inner(kind.item_type),)
        case kinds.TupleType():
            return tuple(map(inner, kind.item_types))
        case kinds.DictType():
            return {inner(kind.key_type): inner(kind.value_type)}
        case kinds.IntType():
            return depth + 1
    return PLAIN[type(kind)]


def examples(codec, kind):
    values = (example(each, turn) for each in alternatives(kinds.type_info(kind)) for turn in range(EXAMPLES))
    return list(dict.fromkeys(codec.encode(codec.decode(codec.encode(value), type=kind)).hex() for value in values))


def again(codec, kind, text):
    try:
        return codec.encode(codec.decode(bytes.fromhex(text), type=kind)).hex()
    except (msgspec.MsgspecError, ValueError) as error:
        return f"refused: {error}"


def main(what):
    if what == "list":
        listing = Listing()
        for name, _, kind in formats():
            listing.add(name, kind)
        return "\n".join(["Made by tests/wire/formats.py. A field with ? may be missing.", *listing.lines, ""])
    if what == "examples":
        return json.dumps({name: examples(codec, kind) for name, codec, kind in formats()})
    given = json.load(sys.stdin)
    known = {name: (codec, kind) for name, codec, kind in formats()}
    return json.dumps({name: [again(*known[name], text) for text in texts] for name, texts in given.items()})


if __name__ == "__main__":
    sys.path[0] = "."
    sys.stdout.write(main(sys.argv[1]))
