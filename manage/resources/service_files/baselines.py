"""Remembers the state of this machine when each service last ran here, or when the administrator accepted it."""

from __future__ import annotations

import base64
import hashlib
import zlib
from contextlib import suppress
from pathlib import Path

import msgspec

from ipc.files.atomic_write import replace_file
from ipc.files.descriptors import exclusive_lock
from ipc.files.node_directories import NodeDirectories
from ipc.system.programs import ProgramError
from manage.resources.service_files.items import Machine, MachineQuestion
from manage.resources.service_files.machine_facts import damaged_files, machine_facts

FILE_NAME = "machine-baselines.json"


class Baselines(msgspec.Struct):
    """The content of the file. Many services share one snapshot."""

    snapshots: dict[str, dict[str, str]] = {}
    """The machine's facts, by their digest."""
    of_resource: dict[str, str] = {}
    """The digest of each primitive's snapshot."""
    accepted: dict[str, list[str]] = {}
    equal_at: dict[str, int] = {}


def describe_machine(question: MachineQuestion) -> bytes:
    """Describe this machine and update its baselines. The result is a compressed `Machine`."""
    try:
        facts = machine_facts(question.identities)
        stored = update(NodeDirectories.from_environment().state / FILE_NAME, facts, question)
        changes = {digest: _changed_keys(each, facts) for digest, each in stored.snapshots.items()}
        changed = {name: changes[stored.of_resource[name]] for name in question.resources if name in stored.of_resource}
        machine = Machine(facts, damaged_files(question.packages), changed, stored.accepted, stored.equal_at)
    except OSError as error:
        machine = Machine(not_checked=str(error))
    except ProgramError as error:
        machine = Machine(not_checked=error.text)
    return base64.b64encode(zlib.compress(msgspec.msgpack.encode(machine)))


def update(path: Path, facts: dict[str, str], question: MachineQuestion) -> Baselines:
    """Make `facts` the baseline of the primitives that run here or are being accepted. Raises OSError."""
    with exclusive_lock(path.parent):
        stored = Baselines()
        with suppress(FileNotFoundError, msgspec.MsgspecError):  # Without baselines, more differences are reported.
            stored = msgspec.json.decode(path.read_bytes(), type=Baselines)
        before = msgspec.json.encode(stored)
        digest = hashlib.sha256(msgspec.json.encode(facts, order="sorted")).hexdigest()[:16]
        stored.of_resource |= dict.fromkeys(question.serving, digest)
        stored.equal_at |= question.equal_at
        for name in question.resources if question.accepted is not None else ():
            stored.of_resource[name] = digest
            stored.accepted[name] = question.accepted or []
        available = {digest: facts} | stored.snapshots
        stored.of_resource = {name: each for name, each in stored.of_resource.items() if each in available}
        stored.snapshots = {each: available[each] for each in stored.of_resource.values()}
        if (after := msgspec.json.encode(stored)) != before:
            try:
                replace_file(path, after, 0o600)
            except OSError:
                if question.accepted is not None:  # A health check must still answer on a full disk.
                    raise
        return stored


def _changed_keys(before: dict[str, str], now: dict[str, str]) -> list[str]:
    return sorted({key for key, _ in before.items() ^ now.items()})
