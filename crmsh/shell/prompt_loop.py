"""Runs the input of the interactive prompt, and protects its pending changes. `interactive` provides the editor."""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, TextIO, cast

from crmsh.levels.framework.command_framework import Quit, ShellSession
from crmsh.levels.framework.command_lookup import is_edit, split_pipe
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.shell.autosave import Autosave
from ipc.access.secret_masking import is_secret
from ipc.lazy_import import on_demand
from ipc.tool_error import Failure, format_os_error
from manage.configuration.language.line_continuation import logical_lines

if TYPE_CHECKING:
    from crmd import client
    from crmsh.levels.configuration import change_review
    from crmsh.shell import external_programs
    from manage.common import secrets_in_files, secrets_in_lines
else:
    change_review = on_demand("crmsh.levels.configuration.change_review")
    client = on_demand("crmd.client")
    external_programs = on_demand("crmsh.shell.external_programs")
    secrets_in_lines = on_demand("manage.common.secrets_in_lines")
    secrets_in_files = on_demand("manage.common.secrets_in_files")


class PromptLoop:
    """An interactive session. `read` returns the next input, and `ask` an answer. Both raise EOFError at the end."""

    def __init__(self, session: ShellSession, read: Callable[[], str], ask: Callable[[str], str] = input) -> None:
        self._session, self._read, self._read_answer = session, read, ask
        self._autosave = session.autosave = Autosave(session)
        self._input_ended = False
        self._may_be_outdated = False
        """Whether the working copy was read before the current input."""
        session.ask, session.interactive = self._ask, True

    def run(self) -> int:
        """Run commands until `quit` or Ctrl-D, and return the exit status."""
        self._autosave.announce_others()
        try:
            while self._continues():
                self._autosave.update()
                self._session.err_stream.flush()
        finally:
            if self._autosave.update():
                with suppress(OSError):  # the terminal may be gone
                    command = f"recover {self._autosave.identifier}"
                    self._session.info(f"the uncommitted changes are saved: run '{command}' in 'crm configure'")
        return 0

    def _continues(self) -> bool:
        try:
            return self._read_and_run() or not (leave_all(self._session) or self._input_ended)
        except KeyboardInterrupt:
            # Ctrl-C at a confirmation also returns to the prompt and keeps the pending changes.
            self._session.err_stream.write("\ninterrupted\n")
            return True

    def _read_and_run(self) -> bool:
        """Read and run one input, which may have several lines. Return False to end the session."""
        try:
            text, self._input_ended = self._read(), False
        except KeyboardInterrupt:
            return True
        except EOFError:
            text, self._input_ended = "quit", True
        self._drop_stale_connection()
        self._session.expire_copy()
        self._may_be_outdated = self._session.has_copy
        try:
            for _, line in logical_lines(text):
                self._run(line)
        except Quit:
            return False
        return True

    def _ask(self, question: str) -> str:
        if self._session.autosave:  # None while the pending changes are set aside
            self._autosave.update()
        try:
            answer, self._input_ended = self._read_answer(question), False
        except EOFError:
            self._session.err_stream.write("\n")
            answer, self._input_ended = "", True
        return answer

    def _drop_stale_connection(self) -> None:
        """Make the next request reconnect, because the controller may have restarted while the user was typing."""
        backend = self._session.backend
        if backend.live and client.names_server():  # a new login may need the password, so keep a working connection
            with suppress(Failure):
                backend.client().state()
                return
        if backend.live:
            backend.disconnect()

    def _run(self, line: str) -> None:
        session = self._session
        session.failed = False
        if self._may_be_outdated and session.has_copy and is_edit(session.path[-1], line):
            self._may_be_outdated = False
            with suppress(Failure):  # Editing continues while the cluster is unreachable.
                change_review.catch_up(session)
        command, program = split_pipe(session.path[-1], line)
        succeeded = run_line(session, line) if program is None else self._run_into(command, program)
        if not succeeded and session.is_editing and is_edit(session.path[-1], line):
            words = line.split()
            shown = f"{words[0].partition('=')[0]} ..." if has_secret(line, session.obscured) else " ".join(words)
            session.omissions.append(f"this line was rejected: {shown.encode(errors='replace').decode()}")

    def _run_into(self, command: str, program: str) -> bool:
        """Run a command, and pass its output to a shell command."""
        session, screen = self._session, self._session.out_stream
        if not program:
            session.error("expected a shell command after '|'")
            return False
        try:
            with tempfile.TemporaryFile("w+", encoding="utf-8", errors="replace") as output:
                session.out_stream = cast(TextIO, output)
                succeeded = run_line(session, command)
                output.seek(0)
                external_programs.run_filter(program, output.fileno())
        except OSError as error:
            session.error(format_os_error(error))
            return False
        finally:
            session.out_stream = screen
        return succeeded


def has_secret(line: str, patterns: tuple[str, ...] = ()) -> bool:
    """Return whether a line sets a password, another secret, or a parameter that matches `patterns`."""
    words = line.split()
    masked = secrets_in_files.Masking(patterns, keeps_urls=True).text(secrets_in_lines.masked_recipients(line))
    return masked != line or ("set" in words and any(map(is_secret, words)))
