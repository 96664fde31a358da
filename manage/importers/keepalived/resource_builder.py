"""Generate crm primitives and clones for the keepalived importer, with rules for per-node parameters."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

from ipc.text.formatting import join_words
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.word_splitting import quote
from manage.importers.attribute_names import is_available
from manage.importers.proposal import PreviewNote
from manage.importers.proposal_builder import ProposalBuilder, format_pairs

_RETRY = "failure-timeout=60s"
"""Without an expiry, one timed-out start of a check would permanently ban all virtual IPs from its node."""


class ResourceBuilder(ProposalBuilder):
    """Collects the results of a keepalived import.

    It can also generate clones, and primitives with per-node parameters.
    """

    def __init__(self, copy: WorkingCopy, remarks: Iterable[PreviewNote]) -> None:
        existing = (str(each.get("id")) for each in copy.root.iter() if each.get("id"))
        super().__init__(_to_id, (*existing, *copy.all_node_names()))
        self.remarks += remarks
        self._copy = copy

    def primitive(self, name: str, agent: str, by_node: Mapping[str, Mapping[str, str]], operations: str) -> str:
        """Add a primitive for a built-in agent and return its ID.

        `by_node` gives the parameters for each node. The first node's values are the defaults. Where another node needs
        different values, they go into a parameter set with a rule that matches that node.
        """
        identifier = self.new_id(name)
        usual = next(iter(by_node.values()))
        shared = {key: value for key, value in usual.items() if all(key in each for each in by_node.values())}
        sets = []
        for node, parameters in by_node.items():
            if own := {key: value for key, value in parameters.items() if shared.get(key) != value}:
                sets.append(f"params 2: rule #uname eq {quote(node)} {format_pairs(own, quote)}")
        sets += [f"params {'1: ' * bool(sets)}{format_pairs(shared, quote)}"] if shared else []
        self.lines.append(f"primitive {identifier} ocf:pacekeeper:{agent} {' '.join(sets)} {operations}")
        return identifier

    def attribute(self, check: str) -> str:
        """Return the name of the node attribute for a health check. The ID `track-ATTRIBUTE` is still unused."""
        name = self.free_id("track", check).partition("-")[2]
        if is_available(self._copy.document, name):
            return name
        return self.free_id("track", "vrrp", name.lstrip("-"), "result").partition("-")[2]

    def clone(self, primitive: str, nodes: Sequence[str]) -> str:
        """Add a clone of a primitive, restricted to `nodes`, and return its ID."""
        identifier = self.new_id(f"cl-{primitive}")
        self.lines.append(f"clone {identifier} {primitive} meta {_RETRY}")
        self.keep_on(identifier, nodes)
        return identifier

    def keep_on(self, resource: str, nodes: Sequence[str]) -> None:
        """Restrict a resource to `nodes`, if the cluster has any other nodes."""
        if all(nodes) and set(self._copy.all_node_names()) - set(nodes):
            others = " and ".join(f"#uname ne {quote(node)}" for node in nodes)
            self.lines.append(f"location {self.new_id(f'{resource}-nodes')} {resource} rule -inf: {others}")

    @property
    def members(self) -> list[str]:
        """All voting nodes, including those that did not run keepalived."""
        return self._copy.member_names()


def operations(interval_s: float, timeout_s: int = 20) -> str:
    """Return the `op` clauses for start, stop and a recurring monitor."""
    interval = f"{interval_s:.0f}s" if interval_s == int(interval_s) else f"{max(interval_s, 0.1) * 1000:.0f}ms"
    once = " ".join(f"op {action} interval=0 timeout={timeout_s}s" for action in ("start", "stop"))
    return f"{once} op monitor interval={interval} timeout={timeout_s}s"


def listed(words: Iterable[str]) -> str:
    """Join distinct words as `a, b and c`."""
    return join_words(dict.fromkeys(words))


def _to_id(name: str) -> str:
    stem = re.sub(r"[^A-Za-z0-9_.-]+", "-", name).strip("-") or "service"
    return stem if re.match(r"[A-Za-z_]", stem) else f"vrrp-{stem}"
