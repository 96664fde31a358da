"""A new key for the messages between the nodes, on all members, while everything goes on.

Three changes, each made on all members before the next one: add the key, seal with it, drop the others. At any moment
all have every key with which anybody seals. Wherever this ends, doing it again makes a new key and drops all others.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from crmd.client import Client
from crmd.client_errors import ClientError
from crmd.messages import FilesChanged
from heartbeat.config.authkeys import KEY_ID_MAX
from heartbeat.crypto.key_box import close_box, new_secret
from heartbeat.file_changes import AddKey, DropKeys, FileChange, KeyBox, Keys, SealWith
from ipc import exit_codes

AGAIN = "all nodes still hear each other; enter it again when that is mended"


def rotate_key(client: Client, tell: Callable[[str], None]) -> tuple[str, ...]:
    """Returns the configured nodes that were off and have only the old key. Raises ClientError."""
    members = _keys(client.change_files(None, trial=True))
    number = free_number(members.values())
    if number is None:
        _drop_unused(client, members)
        members = _keys(client.change_files(None, trial=True))
        number = free_number(members.values())
        assert number is not None, "one key is left"
    secret = new_secret()
    boxes = tuple(KeyBox(node, close_box(secret, keys.lock)) for node, keys in members.items())
    names = ", ".join(members)
    steps: tuple[tuple[FileChange, str], ...] = (
        (AddKey(number, boxes), f"key {number} is new on {names}"),
        (SealWith(number), "all of them seal with it"),
        (DropKeys(number), "the old keys are gone"),
    )
    off: tuple[str, ...] = ()
    for change, text in steps:
        off = _everywhere(client.change_files(change))
        tell(text)
    return off


def free_number(members: Iterable[Keys]) -> int | None:
    """The number after the newest key that no member uses; None where all are taken."""
    used = {key.number for keys in members for key in keys.keys}
    newest = max(keys.sealing for keys in members)
    in_turn = [(newest + step) % KEY_ID_MAX + 1 for step in range(KEY_ID_MAX)]
    return next((number for number in in_turn if number not in used), None)


def _drop_unused(client: Client, members: dict[str, Keys]) -> None:
    """What attempts that were broken off have left fills the file."""
    sealing = next(iter(members.values())).sealing
    _everywhere(client.change_files(SealWith(sealing)))
    _everywhere(client.change_files(DropKeys(sealing)))


def _keys(answer: FilesChanged) -> dict[str, Keys]:
    _everywhere(answer)
    return {each.node: each.taken.keys for each in answer.members if each.taken.keys is not None}


def _everywhere(answer: FilesChanged) -> tuple[str, ...]:
    """The nodes that are off. Raises ClientError where a member did not do it."""
    if answer.problems:
        raise ClientError(exit_codes.ERROR, f"not every node could change its keys; {AGAIN}", answer.problems)
    return answer.off
