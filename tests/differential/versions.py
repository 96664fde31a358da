"""Known differences between Pacekeeper's scheduler and the Pacemaker version that the tests run.

With Pacemaker 3, results must be equal except for `VERSION_3`. The comparison with 2.1 is a coarser fallback: it
ignores notation and the status text, and `VERSION_2` attributes many more differences to the version.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

from lxml import etree

from tests.differential.decisions import Decision
from tests.pacemaker import PEER

_FENCING_SETTINGS = frozenset(
    {"on_node", "on_node_uuid", "stonith_action", "digests_all", "digests_secure", "priority_fencing_delay"}
)

_SETTINGS = re.compile(
    r" attributes/CRM_meta_(?:name|on_fail|role|timeout|enabled|start_delay|interval_origin)=.*?(?= [\w/-]+=|$)"
)

_ON_FAIL = re.compile(r" attributes/CRM_meta_on_fail=\S+")

_FENCING_REASON = re.compile(
    "'(peer is no longer part of the cluster|peer process is no longer available|termination was requested)'$"
)

_STOP_BEFORE_GUEST_FENCING = re.compile(r"rsc_op stop (\S+) \S+ \S+ - -> (pseudo_event stonith .*)")
"""Matches an edge from the stop of a launcher, with the stop's operation key and the fencing action as groups."""

_FENCED_INSTANCE = re.compile(r" (\S+)_post_notify_stonith_0 ")
_STOP_LISTS = re.compile(r"notify_stop_resource=(.*?) attributes/CRM_meta_notify_stop_uname=(.*?)(?= [\w/-]+=|$)")


def with_common_options(document: bytes) -> bytes:
    """Remove the options and retry records that Pacemaker ignores, and set the option whose default differs in 2.1."""
    root = etree.fromstring(document)
    for pair in root.xpath("//meta_attributes/nvpair[@name = 'preempt' or @name = 'start-retry-delay']"):
        pair.getparent().remove(pair)
    for pair in root.xpath("status//nvpair[starts-with(@name, '#start-retries-')]"):
        pair.getparent().remove(pair)
    for options in root.iterfind("configuration/crm_config"):
        if PEER.is_version_3:
            for pair in options.findall("*/nvpair[@name='remove-after-stop']"):
                pair.getparent().remove(pair)
        elif options.find("*/nvpair[@name='concurrent-fencing']") is None:
            block = etree.SubElement(options, "cluster_property_set", id="newer-default")
            etree.SubElement(block, "nvpair", id="newer-default-fencing", name="concurrent-fencing", value="true")
    return etree.tostring(root)


@dataclass(frozen=True)
class Rule:
    """A CIB construct that a Pacemaker version treats differently."""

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
VERSION_3 = (
    # Pacekeeper keeps the behaviour of 2.1 in these cases; see docs/design/scheduler.md.
    Rule(
        "ordered sets that start and stop", f"{_ORDERING}/resource_set[@action = 'stop' or @action = 'demote']", _ORDER
    ),
    Rule(
        "a shutdown lock on a guest node",
        "//nvpair[@name = 'shutdown-lock'] and //nvpair[@name = 'remote-node']",
        _SCORES | _ORDER,
    ),
    Rule(
        "an expired failure in the Promoted role",
        "//nvpair[@name = 'failure-timeout'] and //lrm_rsc_op[@rc-code = 9]",
        _SCORES | _ORDER,
    ),
    # Pacekeeper deliberately does not migrate to a guest node that is moving or being recovered.
    Rule(
        "a migration to a guest node", "//nvpair[@name = 'allow-migrate'] and //nvpair[@name = 'remote-node']", _ORDER
    ),
    # Pacemaker blocks the recovery, because it plans the stop on the target before it knows that the node is online.
    Rule(
        "a pending migration from a lost node to a remote node",
        "//node_state[@in_ccm = 'false' or @in_ccm = 0 or @crmd = 'offline' or @crmd = 0]"
        "//lrm_rsc_op[@operation = 'migrate_to'][@op-status = -1]/@migrate_target = //node_state[@remote_node]/@uname",
        frozenset({"actions"}),
    ),
    # Version 3.0.0 fences remote nodes even without quorum.
    Rule(
        "a remote node without quorum", f"/cib/@have-quorum = 0 and {_RESOURCES}//primitive[@type = 'remote']", _ORDER
    ),
    # Pacemaker shows this result only for some nodes.
    Rule(
        "the status of a probe that found no software",
        "//lrm_rsc_op[@operation = 'monitor'][@interval = 0][@rc-code = 5]",
        frozenset({"status"}),
    ),
)
VERSION_2 = (
    # placement, 10.5: a chain weighs the product of its links, not the last alone; what is mandatory counts first
    Rule("colocations that hang together", f"count({_COLOCATION}) > 1 or {_COLOCATION}/resource_set", _SCORES),
    # placement, 10.7: what is kept away may be given way to where it has one place left
    Rule("something that is kept away", f"{_COLOCATION}[starts-with(@score, '-')]", _SCORES),
    # placement, 10.7 and 11.2: a colocation of roles means nothing while a resource does not have the role
    Rule("a colocation of roles", f"{_COLOCATION}[@rsc-role or @with-rsc-role]", _SCORES),
    # placement, 11.3 and 12.2: the colocations of a group are those of its ends, those of a clone all of its instances'
    Rule(
        "a colocation with more than a primitive",
        f"{_COLOCATION}[@rsc = {_RESOURCES}/*[not(self::primitive)]//@id or "
        f"@with-rsc = {_RESOURCES}/*[not(self::primitive)]//@id]",
        _SCORES,
    ),
    # placement, 9.1: a rule with "or" gives its score alone, and a node without the attribute of a score is left out
    Rule("a rule with 'or'", "//rsc_location//rule[@boolean-op = 'or']", _SCORES),
    Rule("a score from an attribute", "//rsc_location//rule[@score-attribute]", _SCORES),
    # placement, 14.3 and 15.3: an instance is tried again at once, and one without a node is promoted last
    Rule("a clone whose instances are placed", f"{_RESOURCES}//clone or {_RESOURCES}//master", _SCORES),
    # placement, 5.1 and 6.1: guests have a name before they are up; remote nodes are spared without quorum
    Rule(
        "guests and remote nodes",
        f"{_RESOURCES}//nvpair[@name = 'remote-node'] or {_RESOURCES}//primitive[@type = 'remote']",
        frozenset({"scores", "actions", "edges", "summary"}),
    ),
    # actions, 7.3: a member of a group starts only when one after it, which runs without it, has stopped
    Rule("a group of several members", f"{_RESOURCES}//group[count(primitive) > 1]", frozenset({"edges"})),
    # actions, 1.4: what must be with a group that can't start can't start either
    Rule("an order or a colocation with a group", f"{_RESOURCES}//group and {_COLOCATION}", _ORDER),
    # actions, 6.4, 7.1 and 7.4: of an ordered clone each instance waits for all before it, and only its own probes
    Rule("an order of instances", f"{_RESOURCES}//clone or {_RESOURCES}//master", _ORDER),
    # actions, 3.3 and 3.9: what is in maintenance, what migrates, and what was found promoted is read otherwise
    Rule(
        "history in maintenance or of a migration",
        "//nvpair[contains(@name, 'maintenance')] or //lrm_rsc_op[starts-with(@operation, 'migrate')]",
        frozenset({"scores", "actions", "edges", "summary", "steps"}),
    ),
    # actions, 7.1: a mandatory ordering is no longer dropped as a duplicate of a Serialize ordering of the same actions
    Rule(
        "a serialized resource with a mandatory ordering",
        f"{_ORDERING}[@kind = 'Serialize']/@then = {_ORDERING}[not(@kind) or @kind = 'Mandatory']/@then",
        _ORDER,
    ),
    # actions, 3.3: an expired monitor result that unexpectedly reported the Promoted role no longer sets that role
    Rule(
        "an expired result of a promoted resource",
        "//nvpair[@name = 'failure-timeout'] and "
        "//lrm_rsc_op[@interval > 0][@rc-code = 8 or @rc-code = 191][not(contains(@transition-key, ':8:'))]",
        frozenset({"actions"}),
    ),
    # actions, 1: the first reason of an action stays
    Rule("a reason why something does not migrate", "//nvpair[@name = 'allow-migrate']", frozenset({"summary"})),
    # placement, 14.3, and actions, 7.4: replicas are placed and ordered like the instances of an ordered clone
    Rule("a bundle", f"{_RESOURCES}/bundle", frozenset({"scores", "edges", "steps"})),
)
"""The comments cite the specification of 3.0.2."""


def normalise(peer: Decision, ours: Decision) -> tuple[Decision, Decision]:
    """Return both decisions without the differences that the comparison ignores."""
    ours = _without_further_launcher_stops(peer, ours)
    if PEER.is_version_3:
        return _with_one_fenced_instance(peer, ours), ours
    return _for_version_2(peer), _for_version_2(ours)


def _with_one_fenced_instance(peer: Decision, ours: Decision) -> Decision:
    """Shorten Pacemaker's lists of stopped instances in the actions in which Pacekeeper lists only a fenced one.

    Pacekeeper keeps the behaviour of 2.1 here (docs/design/scheduler.md). The actions must otherwise be equal.
    """
    fenced = {name for action in peer.actions for name in _FENCED_INSTANCE.findall(action)}
    unmatched = set(ours.actions) - set(peer.actions)

    def shortened(action: str) -> str:
        if lists := _STOP_LISTS.search(action):
            for instance, node in zip(lists[1].split(), lists[2].split(), strict=False):
                single = f"notify_stop_resource={instance} attributes/CRM_meta_notify_stop_uname={node}"
                if instance in fenced and (candidate := action.replace(lists[0], single)) in unmatched:
                    return candidate
        return action

    return replace(peer, actions=tuple(sorted(map(shortened, peer.actions))))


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


def _for_version_2(decision: Decision) -> Decision:
    return replace(
        decision,
        actions=tuple(sorted(map(_plain_action, decision.actions))),
        scores=tuple(sorted(map(_same_inactive, decision.scores))),
        summary=tuple(map(_same_reason, decision.summary)),
        status=(),
        revised=(),
    )


def _plain_action(action: str) -> str:
    """Before 2.1.6 fencing carried all attributes of the node as settings.

    Of several results of a monitor that is cancelled the older version names the first, the newer the last.
    """
    if " attributes/CRM_meta_operation=" in action:
        return re.sub(r"attributes/CRM_meta_call_id=\d+ ", "", _SETTINGS.sub("", action))
    if action.startswith(("crm_event lrm_delete ", "rsc_op demote ", "pseudo_event demote ")):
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


def _same_reason(line: str) -> str:
    """Some reasons are given in other words."""
    line = line.replace("due to unmigrateable ", "due to unrunnable ")
    return _FENCING_REASON.sub("'fencing was requested'", line)


def version_difference(document: bytes, peer: Decision, ours: Decision) -> str:
    """Return the name of the known difference that can explain two unequal decisions, or an empty string."""
    if _is_unmanaged_and_lost(peer, ours):
        return "unmanaged on a lost node"
    root, first = etree.fromstring(document), ours.differing(peer)[0]
    return next(
        (rule.name for rule in (VERSION_3 if PEER.is_version_3 else VERSION_2) if rule.applies(root, first)), ""
    )


def _is_unmanaged_and_lost(peer: Decision, ours: Decision) -> bool:
    """Before 3.0.1, Pacemaker does not show groups, clones and bundles as active on an offline node.

    That is where something in them is unmanaged; for what is managed both do. The recorded cases are
    stop-failure-no-fencing and unmanaged-promoted. What is active there is shown, and not called stopped any more.
    """
    if not set(ours.differing(peer)) <= {"status", "revised"}:
        return False
    own, theirs = (*ours.status, *ours.revised), (*peer.status, *peer.revised)
    return any(re.search(r"\(.*(unmanaged|maintenance|blocked)\)", line) for line in own) and all(
        line.startswith("* Stopped") for line in theirs if line not in own
    )
