"""Rotate the cluster's messaging key without downtime.

Each of three steps completes on all members before the next begins: add the new key, send with it, and remove the old
keys. Every member therefore always has every key in use. An interrupted rotation can simply be repeated.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from crmd.client import Client
from crmd.client_errors import ClientError
from crmd.messages import FilesChanged
from heartbeat.config.authkeys import KEY_ID_MAX
from heartbeat.crypto.key_wrapping import new_secret, wrap_key
from heartbeat.file_changes import AddKey, DropKeys, FileChange, KeyBox, Keys, SealWith
from ipc import exit_codes

RETRY_ADVICE = "the nodes can still communicate. Fix the problem and run the command again"


def rotate_key(client: Client, on_progress: Callable[[str], None]) -> tuple[str, ...]:
    """Replace the cluster's authentication key on all members.

    Return the offline nodes, which did not receive the new key. Raises ClientError.
    """
    members = _keys(client.change_files(None, trial=True))
    number = free_number(members.values())
    if number is None:
        _drop_unused(client, members)
        members = _keys(client.change_files(None, trial=True))
        number = free_number(members.values())
        assert number is not None, "one key is left"
    # Each run creates its own key, and its last step also removes the keys of interrupted runs.
    secret = new_secret()
    # The new key is encrypted with each member's public key, so that the old key does not reveal it.
    boxes = tuple(KeyBox(node, wrap_key(secret, keys.lock)) for node, keys in members.items())
    names = ", ".join(members)
    steps: tuple[tuple[FileChange, str], ...] = (
        (AddKey(number, boxes), f"added key {number} on {names}"),
        (SealWith(number), "all members now use the new key"),
        (DropKeys(number), "removed the old keys"),
    )
    off: tuple[str, ...] = ()
    for change, text in steps:
        off = _require_success(client.change_files(change))
        on_progress(text)
    return off


def free_number(members: Iterable[Keys]) -> int | None:
    """Return the next key number that no member uses, or None if all numbers are taken."""
    used = {key.number for keys in members for key in keys.keys}
    newest = max(keys.sealing for keys in members)
    in_turn = [(newest + step) % KEY_ID_MAX + 1 for step in range(KEY_ID_MAX)]
    return next((number for number in in_turn if number not in used), None)


def _drop_unused(client: Client, members: dict[str, Keys]) -> None:
    """Remove the unused keys that interrupted key rotations left in authkeys, so that their key numbers can be used
    again.
    """
    # After an interruption, the members may send with different keys. A member cannot drop the key that it sends with.
    sealing = next(iter(members.values())).sealing
    _require_success(client.change_files(SealWith(sealing)))
    _require_success(client.change_files(DropKeys(sealing)))


def _keys(answer: FilesChanged) -> dict[str, Keys]:
    _require_success(answer)
    return {each.node: each.taken.keys for each in answer.members if each.taken.keys is not None}


def _require_success(answer: FilesChanged) -> tuple[str, ...]:
    """Check the members' replies to a change of authkeys.

    Raise ClientError if the change failed on any member. Otherwise return the nodes that missed it because they are
    offline.
    """
    if answer.problems:
        raise ClientError(exit_codes.ERROR, f"key rotation failed on some nodes, but {RETRY_ADVICE}", answer.problems)
    return answer.off
