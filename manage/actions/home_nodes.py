"""What runs on the node that it prefers, and what does not: the classic Heartbeat's local and foreign resources.

A node can give away, or take over, the ones or the others. What moves prefers its new node and is not kept from its old
one, so that it comes back when the new one dies.

Source: the manual pages hb_standby(1) and hb_takeover(1).
"""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from cib.tree.xml import Element, children
from ipc import exit_codes
from ipc.digits import is_signed_number
from manage.actions.editing import ActionError
from manage.actions.move_constraints import prefer
from manage.configuration.working_copy import WorkingCopy
from manage.status.model import ClusterStatus
from manage.status.reader import read_status

Share = Literal["all", "local", "foreign"]


class Placed(Struct, frozen=True):
    """A resource or group, where it runs (empty: nowhere), and the node that it prefers (empty: none)."""

    resource: str
    node: str
    home: str

    def is_of(self, share: Share) -> bool:
        """Whether it belongs to this share of the node where it runs."""
        return share == "all" or (self.node == self.home) == (share == "local")


def placed(copy: WorkingCopy) -> list[Placed]:
    """All that runs on one node at a time, in the order of the configuration."""
    return _placed(copy, read_status(copy.document))


def give_away(copy: WorkingCopy, share: Share, here: str) -> list[str]:
    """Have this node's resources run on another; returns their names. Raises ActionError where no other is there."""
    status = read_status(copy.document)
    leaving = [each for each in _placed(copy, status) if each.node == here and each.is_of(share)]
    others = _ready(status)
    after = [name for name in others if name > here] + [name for name in others if name < here]
    if leaving and not after:
        raise ActionError(exit_codes.NO_HOST, f"no other node is there that could run {leaving[0].resource}")
    for each in leaving:
        prefer(copy, each.resource, each.home if each.home in after else after[0])
    return [each.resource for each in leaving]


def take_over(copy: WorkingCopy, share: Share, here: str) -> list[str]:
    """Have the others' resources run on this node; returns their names. Raises ActionError where it can't run any."""
    status = read_status(copy.document)
    coming = [each for each in _placed(copy, status) if each.node not in ("", here) and each.is_of(share)]
    if coming and here not in _ready(status):
        raise ActionError(exit_codes.NO_HOST, f"{here} is not online or in standby, and can't run {coming[0].resource}")
    for each in coming:
        prefer(copy, each.resource, here)
    return [each.resource for each in coming]


def held(copy: WorkingCopy, here: str) -> Literal["all", "local", "foreign", "none"]:
    """Which share of the cluster's resources this node has."""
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
    homes = _homes(copy)
    found = []
    for view in status.resources:
        nodes = [node.name for node in view.running_on()]
        if view.kind in ("primitive", "group") and not view.orphaned and not view.agent.startswith("stonith:"):
            found.append(Placed(view.id, nodes[0] if nodes else "", homes.get(view.id, "")))
    return found


def _homes(copy: WorkingCopy) -> dict[str, str]:
    """The node that each resource prefers by a constraint of the configuration; moves are none."""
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
    """Nodes that can run something, sorted."""
    hosts = (node for node in status.nodes if node.kind != "guest")
    return sorted(node.name for node in hosts if node.online and not node.standby and not node.maintenance)
