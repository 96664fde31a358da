"""One draft: its steps, and what they make of the configuration that is in force now.

Each step keeps the configuration as it was in force and as it was to be. So a step can be taken back although others
have changed something since: theirs stays.
"""

from __future__ import annotations

import secrets
import time
import zlib
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count

from msgspec import Struct
from msgspec.structs import replace

from cib.tree.elements import Tree
from cib.tree.xml import Element, clone, parse_xml, serialise
from manage.configuration.commit import touched_names
from manage.configuration.merge_documents import Clash, Key, merged, put_object, says, top_objects
from manage.configuration.sections import configuration_in
from manage.configuration.working_copy import WorkingCopy
from manage.ground.errors import LanguageError
from manage.ground.failure import NO_TEXT, is_about_characters

STEPS_MAX = 100
SAID_MAX = 100
BYTES_MAX = 4 << 20
"""So much is kept of all steps of a draft; the oldest go first."""
_numbers = count(1)


class DraftStage(Struct, frozen=True):
    """A draft after a step. Both documents are packed."""

    number: int
    """No other stage of any draft has it."""
    said: str
    """What was done."""
    names: tuple[str, ...]
    """The objects that it makes different from what was in force."""
    base: bytes
    text: bytes


class DraftedConfiguration(Struct, frozen=True):
    """What a draft makes of a configuration. Nobody changes it."""

    stage: int
    copy: WorkingCopy
    """Its base is what is in force. Where two have changed the same it has what the draft says."""
    clashes: tuple[Clash, ...]
    """They have to be decided before the draft can be applied."""
    names: tuple[str, ...]
    """The objects that are new, changed or gone."""


class Draft:
    """Belongs to the thread that makes pictures; others may ask for its stage.

    `now` is the document in force without its status, which nobody changes.
    """

    def __init__(self, user: str, now: Element) -> None:
        self.name, self.user = secrets.token_hex(4), user
        self.began = self.used = int(time.time())
        """In seconds since the epoch."""
        self.applied = 0
        """The number of the stage that was."""
        packed = _packed(now)
        self._at: tuple[tuple[DraftStage, ...], int] = (DraftStage(next(_numbers), "", (), packed, packed),), 0
        """All stages, and which one of them it is now."""
        self._seen: tuple[Element, bool, DraftedConfiguration] | None = None
        self.sent: deque[str] = deque(maxlen=STEPS_MAX)
        """What the forms were called whose changes it has: one that is sent twice counts once."""

    @property
    def stage(self) -> DraftStage:
        """What it is now."""
        stages, place = self._at
        return stages[place]

    @property
    def is_applied(self) -> bool:
        """Whether it was applied as it is."""
        return self.applied == self.stage.number

    @property
    def to_undo(self) -> str:
        """What the last step did; empty where there is none. What was applied is taken back in the cluster."""
        return "" if self.is_applied else self.stage.said

    @property
    def to_redo(self) -> str:
        """What was taken back last."""
        stages, place = self._at
        return stages[place + 1].said if place + 1 < len(stages) else ""

    def view(self, now: Element) -> DraftedConfiguration:
        """What it makes of the configuration in force."""
        stage, applied = self.stage, self.is_applied
        seen = self._seen
        if seen is None or (seen[1], seen[2].stage) != (applied, stage.number) or not _is_same(seen[0], now):
            # Of what was applied nothing is left to be done, whatever has become of it since.
            seen = self._seen = now, applied, seen_from(replace(stage, base=stage.text) if applied else stage, now)
        return seen[2]

    def change(self, now: Element, said: str, work: Callable[[WorkingCopy], object]) -> list[str]:
        """Take a step; returns what is to be known of it. Raises what `work` raises; then nothing was done.

        Where it changes an object that others have changed too, this decides what becomes of it.
        """
        view = self.view(now)
        copy = WorkingCopy.between(now, view.copy.cib)
        with only_text():
            work(copy)
        before, after = top_objects(view.copy.root), top_objects(copy.root)
        clashes = [each for each in view.clashes if says(before.get(each.key)) == says(after.get(each.key))]
        self._step(now, said, copy.cib, clashes)
        return copy.notices

    def decide(self, now: Element, name: str, whose: str) -> None:
        """Let an object be as it is in force (`theirs`) or as the draft has it (`yours`). Raises LanguageError."""
        view = self.view(now)
        clash = next((each for each in view.clashes if each.name == name), None)
        if clash is None:
            raise LanguageError("", f"nothing has to be decided about '{name}' any more")
        if whose not in ("theirs", "yours"):
            raise LanguageError("", f"'{whose}' can't be chosen: expected theirs or yours")
        document = clone(view.copy.cib)
        if whose == "theirs":
            _put(document, clash.key, clash.settled("theirs"))
        self._step(now, f"{whose} of {name}", document, [each for each in view.clashes if each is not clash])

    def undo(self) -> str:
        """Take the last step back; returns what it was, empty where there is none."""
        said, (stages, place) = self.to_undo, self._at
        if said:
            self._at = stages, place - 1
        return said

    def redo(self) -> str:
        """Take a step again that was taken back."""
        said, (stages, place) = self.to_redo, self._at
        if said:
            self._at = stages, place + 1
        return said

    def _step(self, now: Element, said: str, document: Element, clashes: list[Clash]) -> None:
        """What has to be decided still, is remembered by what it was."""
        view = self.view(now)
        if len(clashes) == len(view.clashes) and says(document) == says(view.copy.cib):
            return
        base = now if not clashes else clone(now)
        for each in clashes:
            _put(base, each.key, each.was)
        self.become(base, document, said)

    def become(self, base: Element, document: Element, said: str) -> None:
        """Take a step to what `document` makes of `base`."""
        names = tuple(touched_names(WorkingCopy.between(base, document)))
        made = DraftStage(next(_numbers), said[:SAID_MAX] or "a change", names, _packed(base), _packed(document))
        stages, place = self._at
        kept = (*stages[: place + 1], made)[-STEPS_MAX:]
        while len(kept) > 2 and sum(len(each.base) + len(each.text) for each in kept) > BYTES_MAX:
            kept = kept[1:]
        # The first one is where undoing ends.
        self._at = (replace(kept[0], said=""), *kept[1:]), len(kept) - 1


@contextmanager
def only_text() -> Iterator[None]:
    """Raises LanguageError for what no document can have: it was typed, or sent by somebody who tries things out."""
    try:
        yield
    except ValueError as error:
        if not is_about_characters(error):
            raise
        raise LanguageError("", NO_TEXT) from None


def _is_same(one: Element, other: Element) -> bool:
    """Whether the configuration is: the document around it changes with each change of the status."""
    return one is other or serialise(configuration_in(one)) == serialise(configuration_in(other))


def copy_of(stage: DraftStage) -> WorkingCopy:
    """What was changed, on top of what was in force then."""
    return WorkingCopy.between(parse_xml(zlib.decompress(stage.base)), parse_xml(zlib.decompress(stage.text)))


def seen_from(stage: DraftStage, now: Element) -> DraftedConfiguration:
    """A stage on top of what is in force now."""
    document, clashes = merged(copy_of(stage), now)
    for each in clashes:
        _put(document.root, each.key, each.settled("yours"))
    copy = WorkingCopy.between(now, document.root)
    return DraftedConfiguration(stage.number, copy, tuple(clashes), tuple(touched_names(copy)))


def _put(document: Element, key: Key, wanted: Element | None) -> None:
    put_object(Tree(document), key, top_objects(configuration_in(document)).get(key), wanted, wanted)


def _packed(document: Element) -> bytes:
    return zlib.compress(serialise(document), 1)
