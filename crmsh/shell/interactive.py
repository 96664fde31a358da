"""The interactive prompt: command history, completion, syntax and error highlighting, and line continuation."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from textwrap import wrap
from threading import Thread
from typing import TYPE_CHECKING

from prompt_toolkit import PromptSession
from prompt_toolkit.completion import CompleteEvent, Completer, Completion, get_common_complete_suffix
from prompt_toolkit.document import Document
from prompt_toolkit.formatted_text import ANSI, AnyFormattedText, StyleAndTextTuples
from prompt_toolkit.history import FileHistory, History, InMemoryHistory
from prompt_toolkit.key_binding import KeyBindings, KeyPressEvent
from prompt_toolkit.lexers import Lexer
from prompt_toolkit.styles import Style

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.shell.prompt_loop import PromptLoop, has_secret
from crmsh.shell.syntax_hints import LINES_MAX, Span, hint_for, spans, typed_lines
from ipc.files.permissions import make_directory
from ipc.lazy_import import on_demand
from manage.configuration.language.word_splitting import split_words

if TYPE_CHECKING:
    from crmsh.shell import completion
    from manage.resources.agents import metadata
    from manage.resources.agents.metadata import AgentMetadata
else:
    completion = on_demand("crmsh.shell.completion")
    metadata = on_demand("manage.resources.agents.metadata")

STYLE = Style.from_dict(
    {
        "keyword": "ansiyellow",
        "name": "ansicyan",
        "value": "ansired",
        "score": "ansimagenta",
        "error": "underline ansired",
        "mistake": "ansired",
        "about": "ansigray",
        "bottom-toolbar": "noreverse",
    }
)

TOOLBAR_LINES = 3
OLD_S = 3.0
"""Completion reloads an unmodified working copy that is older than this, because the cluster may have changed."""


class ShellCompleter(Completer):
    """Adapts the shell's completion to prompt_toolkit."""

    def __init__(self, session: ShellSession) -> None:
        self._session = session

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterable[Completion]:
        """Yield the completions for the word before the cursor, based on the current configuration."""
        _, text = list(typed_lines(document.text_before_cursor))[-1]
        words = split_words(text, partial=True)
        start = 0 if not words or text[-1:].isspace() else words[-1].start - len(text)
        self._session.expire_copy(OLD_S)
        try:
            found = completion.complete_line(self._session, text)
        except Exception:  # a completion error must not disturb the typed line
            return
        # Append a space to a unique completion, unless it is only a prefix.
        blank = " " if len(found) == 1 and not document.text_after_cursor[:1].strip() else ""
        for candidate in found:
            end = "" if candidate.text.endswith(("=", "/")) or candidate.is_begun else blank
            yield Completion(candidate.text + end, start_position=start, display_meta=candidate.help[:60])


class ShellLexer(Lexer):
    """Highlights the typed text and underlines the first invalid word."""

    def __init__(self, session: ShellSession) -> None:
        self._session = session

    def lex_document(self, document: Document) -> Callable[[int], StyleAndTextTuples]:
        """Return a function that maps a line number to its styled text."""
        text = document.text
        try:
            parts = spans(self._session, text)
        except Exception:  # a highlighting error must not disturb the typed line
            parts = []
        lines = list(_styled_lines(text, parts))
        return lambda number: lines[number] if number < len(lines) else []


def _styled_lines(text: str, parts: list[Span]) -> Iterator[StyleAndTextTuples]:
    """Apply the highlighted ranges in `parts` to a text. Yield each line as a list of fragments with their styles."""
    begin = 0
    for line in text.split("\n"):
        end, at = begin + len(line), begin
        styled: StyleAndTextTuples = []
        for part in parts:
            if part.end <= begin or part.start >= end:
                continue
            first, last = max(part.start, begin), min(part.end, end)
            styled += [("", text[at:first]), (f"class:{part.style}" if part.style else "", text[first:last])]
            at = last
        yield [*styled, ("", text[at:end])]
        begin = end + 1


class BackgroundMetadataCache:
    """A cache that loads agent metadata in background threads, so that a slow agent does not block typing."""

    def __init__(self, ready: Callable[[], None]) -> None:
        """Create an empty agent metadata cache. `ready` is called whenever an agent's metadata has been loaded."""
        self._ready = ready
        self._known: dict[tuple[str, str, str], AgentMetadata | None] = {}

    def __call__(self, standard: str, provider: str, kind: str) -> AgentMetadata | None:
        """Return an agent's metadata, or None while it is still loading."""
        agent = standard, provider, kind
        if agent not in self._known:
            self._known[agent] = None
            Thread(target=self._ask, args=(agent,), daemon=True).start()
        return self._known[agent]

    def _ask(self, agent: tuple[str, str, str]) -> None:
        self._known[agent] = metadata.read_metadata(*agent)
        self._ready()


class SecretFilteringHistory(FileHistory):
    """A command history that never writes lines containing secrets to disk."""

    def store_string(self, string: str) -> None:
        """Append a command line to the history file, unless it contains a secret.

        Such a line can still be recalled until the shell exits.
        """
        if not has_secret(string):
            super().store_string(string)


def _history() -> History:
    """Return the history stored in the user's cache directory, or an in-memory history if that is not writable."""
    directory = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "crm"
    try:
        make_directory(directory, 0o700)
        path = directory / "history"
        path.touch(mode=0o600, exist_ok=True)
    except OSError:
        return InMemoryHistory()
    return SecretFilteringHistory(str(path))


class Toolbar:
    """The hint below the prompt. It shows an error in the typed line, or describes the current command or option."""

    def __init__(self, session: ShellSession, prompt: PromptSession[str]) -> None:
        self._session, self._prompt = session, prompt
        self._ask = BackgroundMetadataCache(prompt.app.invalidate)

    def __call__(self) -> AnyFormattedText:
        """Return the toolbar text, or None to hide the toolbar."""
        document = self._prompt.default_buffer.document
        lines = list(typed_lines(document.text))
        if len(lines) > LINES_MAX:
            return f"{len(lines)} lines: Enter runs them, Ctrl-C discards them"
        before = [line for begin, line in lines if begin <= document.cursor_position]
        try:
            said = hint_for(self._session, before[-1], self._ask)
        except Exception:  # a hint error must not disturb the typed line
            return None
        if not said.text:
            return None
        columns = self._prompt.app.output.get_size().columns
        text = "\n".join(wrap(said.text, max(20, columns - 1), max_lines=TOOLBAR_LINES, placeholder=" …"))
        return [("class:mistake" if said.is_mistake else "class:about", text)]


def _bindings(completer: Completer) -> KeyBindings:
    bindings = KeyBindings()

    @bindings.add("tab")
    def _(event: KeyPressEvent) -> None:
        """Complete the current word synchronously, so that keys typed ahead are processed after the completion."""
        buffer = event.current_buffer
        if buffer.complete_state is not None:
            buffer.complete_next()
            return
        found = list(completer.get_completions(buffer.document, CompleteEvent(completion_requested=True)))
        if len(found) == 1:
            buffer.delete_before_cursor(-found[0].start_position)
            buffer.insert_text(found[0].text)
        elif found:
            buffer.insert_text(get_common_complete_suffix(buffer.document, found))
            buffer.start_completion()

    @bindings.add("enter")
    def _(event: KeyPressEvent) -> None:
        buffer = event.current_buffer
        if buffer.complete_state is not None and buffer.complete_state.current_completion is not None:
            buffer.complete_state = None
            return
        if buffer.document.current_line.rstrip().endswith("\\"):
            buffer.insert_text("\n")
        else:
            buffer.validate_and_handle()

    return bindings


def run_prompt(session: ShellSession) -> int:
    """Read and run commands until `quit` or Ctrl-D; returns the exit status."""
    dumb = os.environ.get("TERM") in (None, "", "dumb") or not sys.stdin.isatty()
    if dumb:
        return PromptLoop(session, lambda: input(session.prompt)).run()
    colours, completer = session.colours, ShellCompleter(session)
    prompt: PromptSession[str] = PromptSession(
        history=_history(),
        completer=completer,
        complete_while_typing=False,
        enable_history_search=True,
        key_bindings=_bindings(completer),
        lexer=ShellLexer(session) if colours else None,
        style=STYLE if colours else None,
        multiline=True,
        # Show the continuation prompt only after a backslash, not on soft-wrapped lines.
        prompt_continuation=lambda width, number, wrapped: "" if wrapped else "   > ",
    )
    prompt.bottom_toolbar = Toolbar(session, prompt)
    return PromptLoop(session, lambda: prompt.prompt(_coloured_prompt(session, colours))).run()


def _coloured_prompt(session: ShellSession, colours: bool) -> AnyFormattedText:
    text = session.prompt
    return ANSI(f"\x1b[32m{text}\x1b[0m") if colours else text
