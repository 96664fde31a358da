"""Decide whether a change of authkeys would disconnect a node from its peers (pure)."""

from collections.abc import Mapping

from heartbeat.file_changes import Keys, ReloadResult

ADVICE = "restore the previous authkeys; to change the key, run 'crm cluster rotate-key'"


def accepts(receiver: Keys, sender: Keys) -> bool:
    """Return whether `receiver` has the key with which `sender` signs its messages."""
    return any(key.number == sender.sealing and key in receiver.keys for key in sender.keys)


def compatible(one: Keys, other: Keys) -> bool:
    """Return whether two nodes accept each other's messages."""
    return accepts(one, other) and accepts(other, one)


def lost_peers(old: Keys, new: Keys, peers: Mapping[str, Keys]) -> list[str]:
    """Return the peers that are compatible with a node's old keys but not with its new ones."""
    return [name for name, keys in peers.items() if compatible(old, keys) and not compatible(new, keys)]


def disconnection(node: str, lost: list[str]) -> str:
    """Return the message that a node's new authkeys would disconnect it from the peers in `lost`."""
    return f"the keys in authkeys on {node} would disconnect it from {', '.join(lost)}, and a node could be fenced"


def key_conflicts(trials: Mapping[str, ReloadResult]) -> dict[str, str]:
    """Check whether the members can reload authkeys without losing contact, and return an error for each member that
    cannot.

    Members never reload at exactly the same time. Each member's new keys must therefore work with the keys that the
    others still use, even if all the new files are identical.
    """
    running = {node: keys for node, trial in trials.items() if (keys := trial.keys_in_force) is not None}
    conflicts = {}
    for node, trial in trials.items():
        peers = {name: keys for name, keys in running.items() if name != node}
        old = running.get(node)
        if old is not None and trial.keys is not None and (lost := lost_peers(old, trial.keys, peers)):
            conflicts[node] = disconnection(node, lost)
    return conflicts
