"""Known differences between the installed Pacemaker (2.1.5 on Debian 12) and the reference version, 3.0.2.

The generator avoids some differences. `forgive` normalises differences in output, and `version_difference`
identifies differences in scheduling. Each is supported by recorded results of the newer version or by the cited
paragraph of its specification.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass, replace

from lxml import etree

from tests.differential.decisions import Decision

_FENCING_SETTINGS = frozenset(
    {"on_node", "on_node_uuid", "stonith_action", "digests_all", "digests_secure", "priority_fencing_delay"}
)

_SETTINGS = re.compile(
    r" attributes/CRM_meta_(?:name|on_fail|role|timeout|enabled|start_delay|interval_origin)=.*?(?= [\w/-]+=|$)"
)

_ON_FAIL = re.compile(r" attributes/CRM_meta_on_fail=\S+")

_LOST = re.compile("'peer (is no longer part of the cluster|process is no longer available)'$")

_REQUESTED = "'fencing was requested'"


_GROUP = re.compile(r"\* Resource Group: (\w+)\b(?!:\d)")
"""One that is not cloned."""

_INSTANCE = re.compile(r" (\S+):(\d+)_[a-z]+_0 ")
"""Matches the resource name and the instance number in the name of a clone instance's action."""

_CONTAINER_SCORE = re.compile(r"(\S+-(?:docker|podman)-\d+ allocation score on \S+): (\S+)")
"""Matches a score line of a container. The groups are the text before the score, and the score."""

_SCORES_PER_ASSIGNMENT = 2
"""A container that is assigned once has two scores per node: one from its bundle, and one from the assignment."""

_STOP_BEFORE_GUEST_FENCING = re.compile(r"rsc_op stop (\S+) \S+ \S+ - -> (pseudo_event stonith .*)")
"""Matches an edge from the stop of a launcher, with the stop's operation key and the fencing action as groups."""


def with_newer_default(document: bytes) -> bytes:
    """Return the document with what is the default by now: several nodes are fenced at once."""
    root = etree.fromstring(document)
    options = root.find("configuration/crm_config")
    if options is None or options.find(".//nvpair[@name='concurrent-fencing']") is not None:
        return document
    block = etree.SubElement(options, "cluster_property_set", id="newer-default")
    etree.SubElement(block, "nvpair", id="newer-default-fencing", name="concurrent-fencing", value="true")
    return etree.tostring(root)


@dataclass(frozen=True)
class Newer:
    """Something in a document that has meant something else since the installed version."""

    name: str
    where: str
    """An XPath that is true for the documents that have it."""
    first: frozenset[str]
    """The part of a decision in which it shows first, in the order of PARTS."""

    def applies(self, root: etree._Element, first: str) -> bool:
        """Whether it may be the reason why decisions about a document part in this part."""
        return first in self.first and bool(root.xpath(f"boolean({self.where})"))


_SCORES = frozenset({"scores"})
_ORDER = frozenset({"actions", "edges"})
_RESOURCES = "/cib/configuration/resources"
_COLOCATION = "/cib/configuration/constraints/rsc_colocation"
_ORDERING = "/cib/configuration/constraints/rsc_order"
NEWER = (
    # placement, 10.5: a chain weighs the product of its links, not the last alone; what is mandatory counts first
    Newer("colocations that hang together", f"count({_COLOCATION}) > 1 or {_COLOCATION}/resource_set", _SCORES),
    # placement, 10.7: what is kept away may be given way to where it has one place left
    Newer("something that is kept away", f"{_COLOCATION}[starts-with(@score, '-')]", _SCORES),
    # placement, 10.7 and 11.2: a colocation of roles means nothing while a resource does not have the role
    Newer("a colocation of roles", f"{_COLOCATION}[@rsc-role or @with-rsc-role]", _SCORES),
    # placement, 11.3 and 12.2: the colocations of a group are those of its ends, those of a clone all of its instances'
    Newer(
        "a colocation with more than a primitive",
        f"{_COLOCATION}[@rsc = {_RESOURCES}/*[not(self::primitive)]//@id or "
        f"@with-rsc = {_RESOURCES}/*[not(self::primitive)]//@id]",
        _SCORES,
    ),
    # placement, 9.1: a rule with "or" gives its score alone, and a node without the attribute of a score is left out
    Newer("a rule with 'or'", "//rsc_location//rule[@boolean-op = 'or']", _SCORES),
    Newer("a score from an attribute", "//rsc_location//rule[@score-attribute]", _SCORES),
    # placement, 14.3 and 15.3: an instance is tried again at once, and one without a node is promoted last
    Newer("a clone whose instances are placed", f"{_RESOURCES}//clone or {_RESOURCES}//master", _SCORES),
    # placement, 5.1 and 6.1: guests have a name before they are up; remote nodes are spared without quorum
    Newer(
        "guests and remote nodes",
        f"{_RESOURCES}//nvpair[@name = 'remote-node'] or {_RESOURCES}//primitive[@type = 'remote']",
        frozenset({"scores", "actions", "edges", "summary"}),
    ),
    # actions, 7.3: a member of a group starts only when one after it, which runs without it, has stopped
    Newer("a group of several members", f"{_RESOURCES}//group[count(primitive) > 1]", frozenset({"edges"})),
    # actions, 1.4: what must be with a group that can't start can't start either
    Newer("an order or a colocation with a group", f"{_RESOURCES}//group and {_COLOCATION}", _ORDER),
    # actions, 6.4, 7.1 and 7.4: of an ordered clone each instance waits for all before it, and only its own probes
    Newer("an order of instances", f"{_RESOURCES}//clone or {_RESOURCES}//master", _ORDER),
    # actions, 3.3 and 3.9: what is in maintenance, what migrates, and what was found promoted is read otherwise
    Newer(
        "history in maintenance or of a migration",
        "//nvpair[contains(@name, 'maintenance')] or //lrm_rsc_op[starts-with(@operation, 'migrate')]",
        frozenset({"scores", "actions", "edges", "summary", "steps", "status"}),
    ),
    # actions, 7.1: a mandatory ordering is no longer dropped as a duplicate of a Serialize ordering of the same actions
    Newer(
        "a serialized resource with a mandatory ordering",
        f"{_ORDERING}[@kind = 'Serialize']/@then = {_ORDERING}[not(@kind) or @kind = 'Mandatory']/@then",
        _ORDER,
    ),
    # actions, 3.3: an expired monitor result that unexpectedly reported the Promoted role no longer sets that role
    Newer(
        "an expired result of a promoted resource",
        "//nvpair[@name = 'failure-timeout'] and "
        "//lrm_rsc_op[@interval > 0][@rc-code = 8 or @rc-code = 191][not(contains(@transition-key, ':8:'))]",
        frozenset({"actions"}),
    ),
    # actions, 1: the first reason of an action stays
    Newer("a reason why something does not migrate", "//nvpair[@name = 'allow-migrate']", frozenset({"summary"})),
)
"""Each with the paragraph of the specification of 3.0.2 that says how it is now. What it decides about these is held by
the recorded decisions of that version (tests/conformance)."""


def forgive(document: bytes, peer: Decision, ours: Decision) -> tuple[Decision, Decision]:
    """Return both decisions with what the versions write differently made equal."""
    peer, ours = _forgive_one(peer), _forgive_one(ours)
    if any(" cancel=" in step for step in peer.steps):
        # The older one takes a cancelled monitor in the history for a sign that the resource is active.
        peer, ours = replace(peer, revised=()), replace(ours, revised=())
    peer = replace(peer, status=_resources(peer.status), revised=_resources(peer.revised))
    ours = replace(
        ours,
        status=_resources(_without_hidden_groups(ours.status, peer.status)),
        revised=_resources(_without_hidden_groups(ours.revised, peer.revised)),
    )
    root = etree.fromstring(document)
    peer, ours = _with_cancelled_alike(peer, ours)
    ours = _without_inferred_on_fail(root, peer, ours)
    peer = replace(peer, summary=_with_requests_first(peer.summary, ours.summary))
    ours = _without_further_launcher_stops(peer, ours)
    ours = _without_distant_replica_edges(root, peer, ours)
    ours = _with_container_attempts_alike(peer, ours)
    return peer, _with_replica_steps_alike(root, peer, ours)


def _without_distant_replica_edges(root: etree._Element, peer: Decision, ours: Decision) -> Decision:
    """Remove our additional edges between instances of a bundled primitive that are not neighbours.

    A bundled primitive is an ordered clone. Version 2.1.5 orders each instance after the previous one, and 3.0.2 orders
    it after all earlier ones (actions, 7.4).
    """
    bundled, known = _bundled_primitives(root), set(peer.edges)

    def links_distant_replicas(edge: str) -> bool:
        first, then = (_INSTANCE.search(action) for action in edge.split(" -> ", 1))
        if first is None or then is None:
            return False
        return first[1] == then[1] and first[1] in bundled and abs(int(first[2]) - int(then[2])) > 1

    return replace(ours, edges=tuple(edge for edge in ours.edges if edge in known or not links_distant_replicas(edge)))


def _with_container_attempts_alike(peer: Decision, ours: Decision) -> Decision:
    """Ignore repeated scores and bans of containers if a container was assigned more than once.

    If the first attempt moves a container, 3.0.2 retries at once (placement, 14.3), and 2.1.5 retries after the other
    containers. Each attempt prints its scores, and bans the nodes that are full at that point. All other scores and the
    resulting placement are still compared.
    """
    attempts = Counter(match[1] for line in ours.scores if (match := _CONTAINER_SCORE.fullmatch(line)))

    def comparable(scores: tuple[str, ...]) -> tuple[list[str], set[str]]:
        containers = {line: match[2] for line in scores if (match := _CONTAINER_SCORE.fullmatch(line))}
        allowed = {line for line, score in containers.items() if score != "-INFINITY"}
        return [line for line in scores if line not in containers], allowed

    retried = max(attempts.values(), default=0) > _SCORES_PER_ASSIGNMENT
    return replace(ours, scores=peer.scores) if retried and comparable(ours.scores) == comparable(peer.scores) else ours


def _without_further_launcher_stops(peer: Decision, ours: Decision) -> Decision:
    """Remove the edges that make a guest node's fencing wait for more than one stop of its launcher.

    If the launcher is active on several nodes, Pacemaker waits for one stop and Pacekeeper deliberately waits for all
    (docs/design/scheduler.md). An edge is removed only if Pacemaker orders another stop of the same launcher before the
    same fencing action.
    """
    known = set(peer.edges)
    awaited = {match.groups() for edge in known if (match := _STOP_BEFORE_GUEST_FENCING.fullmatch(edge))}

    def is_further_stop(edge: str) -> bool:
        match = _STOP_BEFORE_GUEST_FENCING.fullmatch(edge)
        return edge not in known and match is not None and match.groups() in awaited

    return replace(ours, edges=tuple(edge for edge in ours.edges if not is_further_stop(edge)))


def _with_replica_steps_alike(root: etree._Element, peer: Decision, ours: Decision) -> Decision:
    """Ignore the order of the simulated steps if a bundle has a primitive and both graphs are equal.

    The simulation runs independent actions in the order in which the graph lists them. Version 2.1.5 lists the
    instances of a bundled primitive by number, and 3.0.2 lists them in the order of their assignment. The edges are
    still compared, so a missing ordering is detected.
    """
    same_graph = (ours.actions, ours.edges) == (peer.actions, peer.edges)
    if same_graph and _bundled_primitives(root) and sorted(ours.steps) == sorted(peer.steps):
        return replace(ours, steps=peer.steps)
    return ours


def _bundled_primitives(root: etree._Element) -> set[str]:
    return {str(primitive.get("id")) for primitive in root.iterfind("configuration/resources/bundle/primitive")}


def _with_cancelled_alike(peer: Decision, ours: Decision) -> tuple[Decision, Decision]:
    """Leave out the settings of an operation that is cancelled on a node that is not reached.

    Elsewhere its action is there already and keeps them. A new one is looked up in the configuration by its task, which
    is "cancel" (actions, 1); the older version looks for the task that is cancelled.
    """
    bare = {_name_of(action) for action in ours.actions if _is_bare_cancel(action)}

    def plain(actions: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(sorted(_without_settings(action) if _name_of(action) in bare else action for action in actions))

    return replace(peer, actions=plain(peer.actions)), replace(ours, actions=plain(ours.actions))


def _without_inferred_on_fail(root: etree._Element, peer: Decision, ours: Decision) -> Decision:
    """Leave out what a failed demotion leads to where that is taken from the monitor of the promoted role.

    The newer version writes it down as a setting of the demotion (actions, 2, "on-fail validity").
    """
    if root.find("configuration/resources//op[@name='monitor'][@role][@on-fail]") is None:
        return ours
    known = set(peer.actions)

    def plain(action: str) -> str:
        bare = _ON_FAIL.sub("", action)
        return bare if " demote " in action and action not in known and bare in known else action

    return replace(ours, actions=tuple(sorted(map(plain, ours.actions))))


def _with_requests_first(peer: tuple[str, ...], ours: tuple[str, ...]) -> tuple[str, ...]:
    """Name the request to fence a node where the older version names what is wrong with it.

    That is looked at first since then (actions, 5).
    """
    asked = {line for line in ours if line.endswith(_REQUESTED)}
    return tuple(_LOST.sub(_REQUESTED, line) if _LOST.sub(_REQUESTED, line) in asked else line for line in peer)


def _name_of(action: str) -> str:
    return action.partition(" priority=")[0]


def _is_bare_cancel(action: str) -> bool:
    return action.startswith("rsc_op cancel ") and " attributes/CRM_meta_name=" not in action


def _without_settings(action: str) -> str:
    return _SETTINGS.sub("", action)


def _resources(lines: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(line for line in lines if line != "* No resources")


def _without_hidden_groups(ours: tuple[str, ...], peer: tuple[str, ...]) -> tuple[str, ...]:
    """Leave out a group that 2.1.5 does not list: what is active of it is unmanaged, and on a node that is offline.

    What is recorded of the newer version has no such group, so this is no more than a drawing that we keep complete.
    The generator names a group's members after it.
    """
    kept = []
    group = ""
    for line in ours:
        if header := _GROUP.match(line):
            group = header[1] if line not in peer else ""
            if group:
                continue
        if not (group and line.startswith(f"* {group}m")):
            kept.append(line)
    return tuple(kept)


def _forgive_one(decision: Decision) -> Decision:
    return replace(
        decision,
        actions=tuple(sorted(_plain_action(action) for action in decision.actions)),
        scores=tuple(sorted(_same_inactive(line) for line in decision.scores)),
        status=tuple(_same_state(line) for line in decision.status),
        revised=tuple(_same_state(line) for line in decision.revised),
        summary=tuple(_same_reason(line) for line in decision.summary),
    )


def _plain_action(action: str) -> str:
    """Before 2.1.6 fencing carried all attributes of the node as settings.

    Of several results of a monitor that is cancelled the older version names the first, the newer the last.
    """
    if " attributes/CRM_meta_operation=" in action:
        return re.sub(r"attributes/CRM_meta_call_id=\d+ ", "", action)
    if action.startswith("crm_event lrm_delete "):
        # What a failure of this means is written down since it is settled (actions, 2, "on-fail validity").
        return _ON_FAIL.sub("", action)
    if not action.startswith(("crm_event stonith ", "pseudo_event stonith ")):
        return action
    kept = [
        fact
        for fact in action.split(" ")
        if not fact.startswith("attributes/CRM_meta_")
        or fact.removeprefix("attributes/CRM_meta_").partition("=")[0] in _FENCING_SETTINGS
    ]
    return " ".join(kept)


def _same_inactive(line: str) -> str:
    """An instance without a node was given the score 0 on 'none', now it is inactive and has none."""
    return re.sub(r"promotion score (on none|\(inactive\)): \S+", "promotion score (inactive)", line)


def _same_state(line: str) -> str:
    """What is in maintenance was called unmanaged, and what a probe found missing was told in other words."""
    line = re.sub(r"(?<=[( ])maintenance(?=[,)])", "unmanaged", line)
    line = line.replace("unmanaged, disabled)", "disabled, unmanaged)")
    line = line.replace("target-role:Slave", "target-role:Unpromoted").replace(
        "target-role:Master", "target-role:Promoted"
    )
    return line.replace("(Not installed)", "(not installed)").replace("(Invalid parameter)", "(invalid parameter)")


def _same_reason(line: str) -> str:
    """Some reasons are given in other words."""
    line = line.replace("due to unmigrateable ", "due to unrunnable ")
    return line.replace("'termination was requested'", _REQUESTED)


def version_difference(document: bytes, peer: Decision, ours: Decision) -> str:
    """Return what the older version does otherwise, where decisions that differ may do so for that; else ''."""
    root = etree.fromstring(document)
    differing = ours.differing(peer)
    reasons = (
        ("unmanaged on a lost node", _is_unmanaged_and_lost(peer, ours)),
        ("migration that failed", _is_restarted_after_migration(root, peer, ours)),
        *((rule.name, bool(differing) and rule.applies(root, differing[0])) for rule in NEWER),
    )
    return next((name for name, holds in reasons if holds), "")


def _is_unmanaged_and_lost(peer: Decision, ours: Decision) -> bool:
    """The older version does not say of groups, clones and bundles that they are active on a node that is offline.

    That is where something in them is unmanaged; for what is managed both do. The recorded cases are
    stop-failure-no-fencing and unmanaged-promoted. What is active there is shown, and not called stopped any more.
    """
    if not set(ours.differing(peer)) <= {"status", "revised"}:
        return False
    own, theirs = (*ours.status, *ours.revised), (*peer.status, *peer.revised)
    return any(re.search(r"\(.*(unmanaged|blocked)\)", line) for line in own) and all(
        line.startswith("* Stopped") for line in theirs if line not in own
    )


_TASK = re.compile(r"\* (Start|Restart) (\S+) \(")


def _is_restarted_after_migration(root: etree._Element, peer: Decision, ours: Decision) -> bool:
    """The older version does not call it a restart where history has a resource stopped, yet on a migration's target.

    The recorded case is migrate-fail-7: only the newer version has a line for what is started there again.
    """
    if ours.differing(peer) != ["summary"]:
        return False
    migrated = {
        str(entry.get("id"))
        for entry in root.iter("lrm_resource")
        if any("migrate" in item.get("operation", "") for item in entry)
    }
    more = [line for line in ours.summary if line not in peer.summary]
    matches = [_TASK.match(line) for line in more]
    return all(match is not None and match[1] == "Restart" and match[2] in migrated for match in matches)
