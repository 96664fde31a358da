"""What a messaging process leaves for the time after its death: its last words, sealed, and the ways to send them.

The process that will say them (`last_words`) so needs neither keys nor sequences: what is sealed in advance has
sequences that the life itself never reaches, and can be said once.
"""

from collections.abc import Iterator

import msgspec

QUICK_MS = 50
QUICK_WORDS = 20
"""The first words follow each other closely: one of them must arrive before deadtime is over, whatever is lost."""

SLOW_MS = 1000
EMPTYING_MS_MAX = 20 * 60_000
"""For how long a node may say that it is being emptied: as long as one that leaves in good order may take."""

HOLDS_MS = 3 * SLOW_MS + 500
"""How long a word holds unless another one follows: two may be lost. A machine that loses its power meanwhile falls
silent, and delays the others by no more than this."""

EMPTYING_WORDS = QUICK_WORDS + EMPTYING_MS_MAX // SLOW_MS
FINAL_WORDS = 10
"""How often the end is told."""

DISMISSAL = b"dismissed"
"""To the process that waits: this life ends in good order, and there is nothing to say."""


class LinkTarget(msgspec.Struct, frozen=True):
    """How to send on one link."""

    device: str
    targets: tuple[tuple[str, int], ...]
    hops: int
    """The TTL of multicast datagrams."""


class LastWordsPlan(msgspec.Struct, frozen=True):
    """Replaces the one before as a whole."""

    node: str
    ways: tuple[LinkTarget, ...]
    emptying: tuple[bytes, ...]
    """Datagrams that say `emptying`, to be sent in this order, each once."""
    empty: tuple[bytes, ...]
    failed: tuple[bytes, ...]
    priority: int | None
    """Of the real-time class to speak in; None: the usual class."""


def pauses_ms() -> Iterator[int]:
    """How long to wait after each word."""
    for number in range(EMPTYING_WORDS):
        yield QUICK_MS if number < QUICK_WORDS else SLOW_MS
