"""Reads the histories of all resources on a node at once.

A cluster at rest keeps a history for every resource on every node, so these are most of a large document. To go through
them element by element and attribute by attribute takes most of the time of reading it. All of a node are therefore
read from their text: programs write the tags of a kind alike, with the same attributes in the same order, and one
pattern for each such order takes in a tag at once. What is written in another way is left to the reading by element.
"""

from __future__ import annotations

import re
from typing import TypeAlias, cast

from cib.tree.xml import Element as TreeElement
from cib.tree.xml import serialise
from cib.values.element import Element
from cib.values.scalars import leading_integer
from pengine.document.history_elements import read_history
from pengine.document.history_patterns import ATTRIBUTE, ORDERS_MAX, HistoryPatterns, Matcher, no_match
from pengine.document.reuse import Changes, Parts
from pengine.document.state import HistoryEntry, ResourceHistory, Unread

Values: TypeAlias = tuple[str | None, ...]
"""Of attributes, in the order in which they were asked for; None: absent."""

Agent: TypeAlias = tuple[str, str, str | None, str, str | None, int | None]
"""What a `ResourceHistory` has before its entries."""

_RESOURCE = ("id", "class", "provider", "type", "container", "shutdown-lock")
_RESULT = (
    "id",
    "operation",
    "operation_key",
    "transition-key",
    "transition-magic",
    "op-digest",
    "op-restart-digest",
    "op-secure-digest",
    "op-force-restart",
    "op-secure-params",
    "crm_feature_set",
    "migrate_source",
    "migrate_target",
    "exit-reason",
    "interval",
    "call-id",
    "rc-code",
    "op-status",
    "last-rc-change",
)
_CLOSING = "</lrm_resource>"
_REFERENCE = re.compile(r"&([^;]*);")
_REFERENCES = {"lt": "<", "gt": ">", "amp": "&", "quot": '"', "apos": "'", "#9": "\t", "#10": "\n", "#13": "\r"}


class TagReader:
    """Reads tags of one kind, given as text from the first letter of their name to the next tag."""

    __slots__ = ("_end", "_last", "_name", "_orders", "_orders_max", "_wanted")

    def __init__(self, name: str, wanted: tuple[str, ...], end: str, orders_max: int = ORDERS_MAX) -> None:
        """`wanted` are the attributes that are read, `end` is what closes the tag: /> or >."""
        self._orders_max = orders_max
        self._name = name
        self._wanted = wanted
        self._end = end
        self._orders: list[tuple[Matcher, list[int]]] = []
        """For each order of attributes that was met: its pattern, and the groups of what is wanted."""
        self._last: tuple[Matcher, list[int]] = (no_match, [])

    def read(self, tags: list[str]) -> list[Values] | None:
        """Return what is wanted of each tag; None where one is written in an unusual way, or is of another kind."""
        found: list[Values] = []
        match, groups = self._last
        for tag in tags:
            matched = match(tag)  # most are written like the one before
            if matched is None:
                order = self._order_of(tag)
                if order is None:
                    return None
                match, groups, matched = order
                self._last = match, groups
            values = cast("Values", matched.group(*groups))
            if "&" in tag:
                meant = _without_references(tag, values)
                if meant is None:
                    return None
                values = meant
            found.append(values)
        return found

    def _order_of(self, tag: str) -> tuple[Matcher, list[int], re.Match[str]] | None:
        """Return what matches the attributes of this tag, and the match; None where there can't be a pattern for it."""
        for match, groups in self._orders:
            matched = match(tag)
            if matched is not None:
                return match, groups, matched
        names: list[str] = ATTRIBUTE.findall(tag)
        if len(self._orders) == self._orders_max or len(set(names)) < len(names) or "xmlns" in names:
            return None
        taken = [name for name in names if name in self._wanted]
        values = "".join([f' {name}="([^"]*)"' if name in taken else f' {name}="[^"]*"' for name in names])
        # The last group can't match: it stands for what is absent.
        match = re.compile(rf"{self._name}{values}{self._end}\s*(?:(?!)())?").fullmatch
        matched = match(tag)
        if matched is None:
            return None
        groups = [taken.index(name) + 1 if name in taken else len(taken) + 1 for name in self._wanted]
        self._orders.append((match, groups))
        return match, groups, matched


def _without_references(tag: str, values: Values) -> Values | None:
    """Return a tag's values with the characters that references stand for; None where one is not known here."""
    names: list[str] = _REFERENCE.findall(tag)
    if len(names) < tag.count("&") or not _REFERENCES.keys() >= set(names):
        return None
    return tuple(
        [None if value is None else _REFERENCE.sub(lambda found: _REFERENCES[found[1]], value) for value in values]
    )


class _Numbers(dict[str | None, int | None]):
    """What texts say as numbers; few texts are met very often."""

    def __missing__(self, text: str | None) -> int | None:
        number = self[text] = leading_integer(text)
        return number


def _agent(values: Values) -> Agent:
    identifier, standard, provider, kind, container, shutdown_lock = values
    return identifier or "", standard or "", provider, kind or "", container, leading_integer(shutdown_lock) or None


class ListingReader:
    """Reads the listings of histories in a document that changes by patches; keeps each history while it holds."""

    __slots__ = ("_histories", "_reader")

    def __init__(self, changes: Changes) -> None:
        self._histories: Parts[ResourceHistory] = Parts(changes, read_history)
        self._reader = HistoryReader()

    def begin(self) -> None:
        """Begin with a status: what was remembered of the texts in the last one is of no use any more."""
        self._reader = HistoryReader()

    def histories(self, listing: Element) -> list[ResourceHistory]:
        """Return what the `lrm_resource`s inside an `lrm_resources` say."""
        items = [item for item in listing if item.tag == "lrm_resource"]
        return self._histories.of_all(items, lambda: self._reader.histories(cast("TreeElement", listing)))


class _Listing(Unread):
    """The text of the histories on a node."""

    __slots__ = ("_reader", "_text")

    def __init__(self, reader: HistoryReader, text: str) -> None:
        self._reader = reader
        self._text = text

    def entries_at(self, place: int) -> tuple[HistoryEntry, ...]:
        """See `Unread`."""
        return self._reader.entries_in(self._text[place : self._text.index(_CLOSING, place)])


class HistoryReader:
    """Reads histories; it remembers texts that it met, and is to be forgotten with the status that they stood in."""

    __slots__ = ("_agents", "_numbers", "_patterns", "_resources", "_results", "_unread")

    def __init__(self) -> None:
        self._numbers = _Numbers()
        self._agents: dict[str, Agent] = {}
        """What the tags of resources say: each is met once for every node."""
        self._patterns = HistoryPatterns()
        self._resources = TagReader("lrm_resource", _RESOURCE, ">")
        self._results = TagReader("lrm_rsc_op", _RESULT, "/>")
        self._unread = TagReader("lrm_rsc_op", _RESULT, "/>", orders_max=2 * ORDERS_MAX)
        """For the results of histories that were taken in as a whole, which have up to two of them."""

    def histories(self, listing: TreeElement) -> list[ResourceHistory] | None:
        """Return what the `lrm_resource`s inside an `lrm_resources` say; None where they must be read one by one."""
        text = serialise(listing).decode()
        inside = text[text.index(">") + 1 :].removesuffix("</lrm_resources>")
        return self.read_text(inside, inside.count("<"))

    def read_text(self, text: str, tags: int) -> list[ResourceHistory] | None:
        """Return what the `lrm_resource`s say whose text this is; None where there is anything unusual in it.

        `tags` is how many < there are.
        """
        *resources, rest = text.split(_CLOSING)
        if rest and not rest.isspace():
            return None
        referring = "&" in text
        listing = _Listing(self, text)
        place = 0
        histories: list[ResourceHistory] = []
        expected = len(resources)
        for resource in resources:
            known = None if referring and "&" in resource else self._patterns.match(resource)
            if known is None:
                history = self._read_tags(resource)
                if history is None:
                    return None
                expected += 1 + len(history.entries)
            else:
                tag, course = known
                agent = self._agents.get(tag) or self._read_agent(tag)
                if agent is None:
                    return None
                history = ResourceHistory(*agent, None, course, listing, place)
                expected += 2 if course is None else 3
            histories.append(history)
            place += len(resource) + len(_CLOSING)
        # A value that a pattern took in may have a < in it, which has no business there.
        return histories if tags == expected else None

    def _read_tags(self, text: str) -> ResourceHistory | None:
        """Read a history of any kind; None where anything about it is unusual."""
        before, *tags = text.split("<")
        if (before and not before.isspace()) or not tags:
            return None
        agent = self._agents.get(tags[0]) or self._read_agent(tags[0])
        values = self._results.read(tags[1:])
        if agent is None or values is None:
            return None
        return ResourceHistory(*agent, tuple(self._entries(values)))

    def _read_agent(self, tag: str) -> Agent | None:
        read = self._resources.read([tag])
        if read is None:
            return None
        agent = self._agents[tag] = _agent(read[0])
        return agent

    def entries_in(self, text: str) -> tuple[HistoryEntry, ...]:
        """Return the results in a history that a pattern has matched, given as text up to its closing tag."""
        values = self._unread.read(text.split("<")[2:])
        assert values is not None  # a pattern has matched all of it, and there are no more of those than here
        return tuple(self._entries(values))

    def _entries(self, results: list[Values]) -> list[HistoryEntry]:
        numbers = self._numbers
        # By position, as there may be a hundred thousand of them.
        return [
            HistoryEntry(
                identifier or "",
                task or "",
                key or identifier or "",
                numbers[interval] or 0,
                -1 if (call_id := numbers[call]) is None else call_id,
                numbers[rc],
                numbers[status],
                numbers[change],
                transition,
                magic,
                digest,
                restart,
                secure,
                force,
                parameters,
                feature_set,
                source,
                target,
                reason,
            )
            for (
                identifier,
                task,
                key,
                transition,
                magic,
                digest,
                restart,
                secure,
                force,
                parameters,
                feature_set,
                source,
                target,
                reason,
                interval,
                call,
                rc,
                status,
                change,
            ) in results
        ]
