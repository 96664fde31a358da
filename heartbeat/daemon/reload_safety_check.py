"""Reject a reload of a single node that would disconnect it or make it lose quorum."""

from collections.abc import Collection, Mapping
from contextlib import suppress

from heartbeat.cluster_queries import QueryFailed, member_trials
from heartbeat.config.authkeys import AuthKeys, read_authkeys
from heartbeat.config.key_compatibility import ADVICE, disconnection, lost_peers
from heartbeat.daemon.state_file import StateUnreadable, read_state
from heartbeat.file_changes import Keys
from ipc.files.node_directories import NodeDirectories

OVERRIDE = "to apply the files anyway, run 'heartbeat reload -F'"


def ask_member_keys(directories: NodeDirectories, running: AuthKeys) -> dict[str, Keys]:
    """Ask the members which keys they currently use, and return the answers by node.

    This blocks. The result is empty if the local authkeys file has not changed.
    """
    if read_authkeys(directories.config / "authkeys").keys not in (None, running):
        with suppress(QueryFailed):
            trials = member_trials(directories)
            return {node: keys for node, trial in trials.items() if (keys := trial.keys_in_force) is not None}
    return {}


def counts_votes_by_ha_cf(directories: NodeDirectories) -> bool:
    """Return whether this node still computes quorum from the node list in ha.cf.

    This is true only until the node is first part of a majority. From then on it uses its own saved list of voting
    nodes.
    """
    with suppress(OSError, StateUnreadable):
        return not read_state(directories.state).nodes
    return True


def key_risks(node: str, members: Collection[str], old: Keys, new: Keys, reported: Mapping[str, Keys]) -> list[str]:
    """Return the reasons why `node` must not switch from the `old` to the `new` keys.

    A member that did not report its keys is assumed to use the old ones.
    """
    lost = lost_peers(old, new, {name: reported.get(name, old) for name in members if name != node})
    return [f"{disconnection(node, lost)}: {ADVICE}"] if lost else []


def vote_risks(members: Collection[str], voters: Collection[str], new: Collection[str]) -> list[str]:
    """Return the reasons why a `new` node list in ha.cf would endanger this node's quorum.

    This applies only to a quorate node that still computes quorum from ha.cf.
    """
    present = sum(name in members for name in new)
    if len(new) <= len(voters) or 2 * present > len(new):
        return []
    return [f"only {present} of the {len(new)} nodes in ha.cf are online, so quorum would be lost: start more nodes"]
