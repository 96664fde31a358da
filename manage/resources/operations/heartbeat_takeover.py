"""Classic Heartbeat's local and foreign resources, for hb_standby(1) and hb_takeover(1).

A resource is local on its preferred (home) node and foreign elsewhere. A moved resource gets a preference for its new
node instead of a ban from the old one, so that it can still fail over.
"""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from cib.tree.xml import Element, children
from ipc import exit_codes
from ipc.text.integer_parsing import is_signed_number
from manage.common.action_error import ActionError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.move_constraints import prefer
from manage.state.status.model import ClusterStatus
from manage.state.status.reader import read_status

Share = Literal["all", "local", "foreign"]


class Placed(Struct, frozen=True):
    """A primitive or group with its current node and its preferred node. Either name may be empty."""

    resource: str
    node: str
    home: str

    def belongs_to(self, share: Share) -> bool:
        """Return whether the resource belongs to the classic Heartbeat category `share`: "all", "local" or "foreign".

        A resource is local if it runs on its preferred node, and foreign otherwise.
        """
        return share == "all" or (self.node == self.home) == (share == "local")


def give_away(copy: WorkingCopy, share: Share, here: str) -> list[str]:
    """Move this node's resources away and return their names. Raises ActionError if no other node is available."""
    status = read_status(copy.document)
    leaving = [each for each in _placed(copy, status) if each.node == here and each.belongs_to(share)]
    others = _ready(status)
    after = [name for name in others if name > here] + [name for name in others if name < here]
    if leaving and not after:
        raise ActionError(exit_codes.NO_HOST, f"no other node is available to run {leaving[0].resource}")
    for each in leaving:
        prefer(copy, each.resource, each.home if each.home in after else after[0])
    return [each.resource for each in leaving]


def take_over(copy: WorkingCopy, share: Share, here: str) -> list[str]:
    """Move other nodes' resources here and return their names. Raises ActionError if this node is unavailable."""
    status = read_status(copy.document)
    coming = [each for each in _placed(copy, status) if each.node not in ("", here) and each.belongs_to(share)]
    if coming and here not in _ready(status):
        raise ActionError(
            exit_codes.NO_HOST,
            f"{here} cannot run {coming[0].resource}: the node is offline, in standby or in maintenance",
        )
    for each in coming:
        prefer(copy, each.resource, here)
    return [each.resource for each in coming]


def held_resources(copy: WorkingCopy, here: str) -> Literal["all", "local", "foreign", "none"]:
    """Return which resources this node runs, in Heartbeat's terms: `all`, `local`, `foreign` or `none`.

    Local resources are those that prefer this node.
    """
    status = read_status(copy.document)
    running = [each for each in _placed(copy, status) if each.node]
    ready = _ready(status)
    has_local = here in ready and all(each.node == here for each in running if each.home == here)
    foreign = [each for each in running if each.home != here]
    has_foreign = all(each.node == here for each in foreign) if foreign else ready == [here]
    if has_local:
        return "all" if has_foreign else "local"
    return "foreign" if has_foreign and foreign else "none"


def _placed(copy: WorkingCopy, status: ClusterStatus) -> list[Placed]:
    """Return the placement of each top-level primitive and group, in configuration order."""
    homes = _homes(copy)
    found = []
    for view in status.resources:
        nodes = [node.name for node in view.running_on()]
        if view.kind in ("primitive", "group") and not view.orphaned and not view.agent.startswith("stonith:"):
            found.append(Placed(view.id, nodes[0] if nodes else "", homes.get(view.id, "")))
    return found


def _homes(copy: WorkingCopy) -> dict[str, str]:
    """Return each resource's preferred node by its location constraints, ignoring those created by a move."""
    best: dict[str, tuple[int, str]] = {}
    for section in children(copy.root):
        for element in children(section) if section.tag == "constraints" else []:
            score = _score(element)
            resource, node = element.get("rsc", ""), element.get("node", "")
            if node and score > best.get(resource, (0, ""))[0] and not element.get("id", "").startswith("cli-"):
                best[resource] = score, node
    return {resource: node for resource, (_, node) in best.items()}


def _score(element: Element) -> int:
    score = element.get("score", "0")
    if score.upper().lstrip("+") == "INFINITY":
        return 1_000_000
    return int(score) if is_signed_number(score) else 0


def _ready(status: ClusterStatus) -> list[str]:
    """Return the sorted names of the nodes that can run resources."""
    hosts = (node for node in status.nodes if node.kind != "guest")
    return sorted(node.name for node in hosts if node.online and not node.standby and not node.maintenance)
