"""No input line causes a traceback or an internal error in the shell."""

from __future__ import annotations

import io
import random
import time
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

import pytest

from crmsh.levels.framework import internal_errors
from crmsh.levels.framework.command_framework import Level, Quit, ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL as ROOT
from crmsh.shell.completion import complete_line
from manage.cib_backend import FileBackend
from manage.configuration.language.keywords import USAGES
from tests.property.crmsh.confined import confined
from tests.seeds import BULK
from tests.unit.crmsh.samples import TWO_NODES

LINES = 100_000 if BULK else 5_000
LINES_OF_A_SESSION = 25
SEED = 20_261
ODD = (
    "", '"', "'", "\\", "=", ":", "a=", "=b", "::", "ocf:", "a:b:c:d", "-1", "--", "-", "99999999999999999999", "inf:",
    "(", ")", "[", "]", "{", "}", "{ }", "@", "@vip", "$id=", "$id-ref=x", "#", "<a/>", "<a", "%s", "{0}", "\x00",
    "\x1b[31m", "\ud800", "ä", "日本", "\u202e", "*", "?", "..", "/", "a" * 300, "PT1H", "2030-13-45", "true", "now",
    "-y", "--dry-run", "--help", "force", "-F", "/[/", "type:", "tag:x", "related:vip", "changed", "xml", "json", "and",
    "or", "obscure:*", "0", "\t", "\n",
)  # fmt: skip


def examples(level: Level, path: str = "") -> Iterator[str]:
    """One line for every command of the shell, and for every kind of object."""
    for command in level.commands.values():
        yield f"{path}{command.example or command.name}"
    for name, module in level.below.items():
        if path.count(" ") < 2:
            yield from examples(import_module(module).LEVEL, f"{path}{name} ")
    if level.is_object is not None:
        yield from (f"configure {example}" for _, example in USAGES.values())


class Lines:
    """Random lines: examples with something changed in them."""

    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed)
        self._examples = sorted(set(examples(ROOT)))
        words = {word for line in self._examples for word in line.split()}
        self._words = [*sorted(words), *ODD, "vip", "web", "db", "site", "alpha", "beta"]

    def starts_at_the_top(self) -> bool:
        """Whether the next line is for the root level: most are, so that they find their command."""
        return self._random.random() < 0.9

    def next(self) -> str:
        """One more."""
        chance = self._random
        words: list[str] = chance.choice(self._examples).split(" ")
        for _ in range(chance.randrange(4)):
            place = chance.randrange(len(words) + 1)
            match chance.randrange(6):
                case 0:
                    words.insert(place, chance.choice(self._words))
                case 1 | 2 if place < len(words):
                    words[place] = chance.choice(self._words)
                case 3 if place < len(words):
                    del words[place]
                case 4 if place < len(words):
                    words[place] = self._misspelt(words[place])
                case _:
                    words = words[:place] or words
        return " ".join(words)

    def _misspelt(self, word: str) -> str:
        place = self._random.randrange(len(word) + 1)
        letter: str = self._random.choice([*"aeQ0=:\"'\\ -", ""])
        return word[:place] + letter + word[place + self._random.randrange(2) :]


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in ("HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "CIB_shadow_dir", "TMPDIR"):
        monkeypatch.setenv(name, str(tmp_path))
    for name in ("config", "state", "run", "log"):
        monkeypatch.setenv(f"PACEKEEPER_{name.upper()}_DIR", str(tmp_path / name))
    monkeypatch.setattr("sys.stdin", io.StringIO())
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    # Whoever waits does not wait for long.
    waited, real = [0.0], time.monotonic
    monkeypatch.setattr("time.sleep", lambda seconds: waited.__setitem__(0, waited[0] + seconds))
    monkeypatch.setattr("time.monotonic", lambda: real() + waited[0])
    monkeypatch.chdir(tmp_path)
    return tmp_path / "cib.xml"


@pytest.mark.slow
@pytest.mark.timeout(7200 if BULK else 600)
def test_no_input_line_causes_an_internal_error(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lines = Lines(SEED)
    past: list[str] = []

    def fail(_: ShellSession, line: str, error: Exception) -> None:
        raise AssertionError(f"after {past!r}") from error

    monkeypatch.setattr(internal_errors, "report_unexpected", fail)
    with confined(str(cib.parent)):
        for _ in range(LINES // LINES_OF_A_SESSION):
            cib.write_text(TWO_NODES)
            session = ShellSession(
                FileBackend(str(cib)), display="plain", out_stream=io.StringIO(), err_stream=io.StringIO()
            )
            session.path, past = [ROOT], []
            try:
                for _ in range(LINES_OF_A_SESSION):
                    if lines.starts_at_the_top():
                        run_line(session, "cd /")
                    past.append(lines.next())
                    complete_line(session, past[-1][: len(past[-1]) // 2])
                    run_line(session, past[-1])
            except Quit:
                pass
            leave_all(session)
