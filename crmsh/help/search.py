"""Full-text search of help pages, ranked by BM25 with a bonus for titles and phrases."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from textwrap import shorten

_STOP_WORD = re.compile(
    "a|an|and|are|as|at|be|by|can|do|does|for|from|has|have|how|i|if|in|is|it|its|my|of|on|or|that|the|this|to|was|"
    "what|when|which|why|with"
)
_SYNONYMS = {
    "stonith": "fencing",
    "fail over": "failover",
    "takeover": "failover",
    "fail back": "failback",
    "roll back": "rollback",
    "splitbrain": "split brain",
    "floating ip": "virtual ip",
    "gui": "console",
    "hawk": "console",
}
_SYNONYM = re.compile(rf"\b({'|'.join(_SYNONYMS)})s?\b")
_SATURATION, _LENGTH_WEIGHT = 1.2, 0.5
"""The BM25 parameters k1 and b."""
_TITLE_BONUS = _PHRASE_BONUS = 1.5


@dataclass(frozen=True, slots=True)
class SearchEntry:
    """A searchable help page or manual section."""

    command: str
    """The command that displays the entry."""
    title: str
    text: str
    weight: float = 1.0
    """A factor for the score, which ranks overviews above reference entries."""


def search(query: str, entries: Sequence[SearchEntry]) -> list[SearchEntry]:
    """Search the help entries and return the matches, best first.

    If the query has one or two terms, an entry must contain all of them. If it has more, half are enough, because a
    pasted error message contains node and resource names that no help page mentions.
    """
    terms = _terms(query)
    wanted = sorted(set(terms))
    if not wanted or not entries:
        return []
    required = len(wanted) if len(wanted) <= 2 else math.ceil(len(wanted) / 2)
    bodies = [_terms(f"{entry.title}\n{entry.text}") for entry in entries]
    average = sum(map(len, bodies)) / len(bodies)
    rarity = {term: math.log(1 + len(bodies) / (1 + sum(term in body for body in bodies))) for term in wanted}
    scored = []
    for entry, body in zip(entries, bodies, strict=True):
        counts = {term: count for term in wanted if (count := body.count(term))}
        if len(counts) < required:
            continue
        damping = _SATURATION * (1 - _LENGTH_WEIGHT + _LENGTH_WEIGHT * len(body) / average)
        score = sum(rarity[term] * count * (_SATURATION + 1) / (count + damping) for term, count in counts.items())
        score += _TITLE_BONUS * sum(rarity[term] for term in counts if term in _terms(entry.title))
        phrases = sorted(set(pairwise(terms)).intersection(pairwise(body)))
        score += _PHRASE_BONUS * sum(rarity[first] + rarity[second] for first, second in phrases) / 2
        scored.append((score * entry.weight * len(counts) / len(wanted), entry))
    return [entry for _, entry in sorted(scored, key=lambda pair: -pair[0])]


def result_list(results: Sequence[SearchEntry]) -> str:
    """Format search results.

    Each is shown as a comment with the page title, followed by the command that opens the page.
    """
    return "\n\n".join(f"    # {shorten(entry.title, 110, placeholder=' …')}\n    {entry.command}" for entry in results)


def _terms(text: str) -> list[str]:
    words = " ".join(re.findall(r"[a-z0-9]+", text.lower()))
    return [stem for word in _SYNONYM.sub(lambda found: _SYNONYMS[found[1]], words).split() if (stem := _stem(word))]


@cache
def _stem(word: str) -> str:
    """Strip common endings, so that "fence", "fenced" and "fencing" match. Return "" for a stop word."""
    if _STOP_WORD.fullmatch(word):
        return ""
    singular = re.sub(r"(?<=\w[^s])s$", "", re.sub(r"ies$", "y", word))
    return re.sub(r"([gnpt])\1$", r"\1", re.sub(r"(?<=\w{3})(ing|ed|e)$", "", singular))
