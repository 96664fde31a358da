"""`crm history` commands that show, compare and draw past configurations and statuses."""

from __future__ import annotations

from crmsh.invocation.cib_selection import file_backend
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.json_documents import Diff, Text
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.shell.external_programs import draw
from crmsh.shell.history_sessions import history_of
from crmsh.tools.crm_mon import status_document, status_text
from manage.configuration.editing.as_json import exported
from manage.configuration.editing.graphviz_output import dot_of
from manage.configuration.editing.show import select
from manage.configuration.editing.text_diff import configuration_text, differences, word_differences
from manage.configuration.editing.working_copy import WorkingCopy
from manage.state.history.log_locations import LIVE
from manage.state.history.scheduler_replay import SchedulerReplay, read_input


def _texts(session: ShellSession, words: list[str], status: bool) -> list[str]:
    found = []
    for word in words:
        if word == LIVE:
            backend = session.backend
            found.append(status_text(backend) if status else configuration_text(backend.read()))
            continue
        kept = history_of(session).find_input(word)
        if status:
            found.append(status_text(file_backend(str(kept.path))))
        else:
            found.append(configuration_text(read_input(kept)))
    return found


def show(session: ShellSession, arguments: list[str]) -> None:
    """Show the configuration or status before a transition."""
    reject_stray(session, arguments[1:], ("status",))
    word, status = arguments[0] if arguments else "", "status" in arguments[1:]
    if not session.json:
        session.out(_texts(session, [word], status)[0])
        return
    backend = session.backend if word == LIVE else file_backend(str(history_of(session).find_input(word).path))
    if status:
        session.report(status_document([], backend))
    else:
        elements = select(WorkingCopy.from_bytes(backend.read()), [])
        session.report(exported(elements, session.obscured))


def diff(session: ShellSession, arguments: list[str]) -> None:
    """Compare the inputs of two transitions line by line."""
    reject_stray(session, arguments[2:], ("status",), ignored=("html",))
    old, new = _texts(session, arguments[:2], "status" in arguments[2:])
    _print_difference(session, "\n".join(differences(old, new, (arguments[0], arguments[1]))))


def wdiff(session: ShellSession, arguments: list[str]) -> None:
    """Compare the inputs of two transitions word by word."""
    reject_stray(session, arguments[2:], ("status",))
    old, new = _texts(session, arguments[:2], "status" in arguments[2:])
    _print_difference(session, word_differences(old, new))


def _print_difference(session: ShellSession, text: str) -> None:
    session.report(Diff(text), text)
    if not text:
        session.info("there is no difference")


def graph(session: ShellSession, arguments: list[str]) -> None:
    """Draw the configuration, or the actions, of a transition."""
    kept = history_of(session).find_input(arguments[0] if arguments else "")
    words = [word for word in arguments[1:] if word not in ("dot", "actions")]
    reject_stray(session, words[2:])
    if "actions" in arguments:
        text = SchedulerReplay(kept).graph()
    else:
        text = dot_of(WorkingCopy.from_bytes(read_input(kept)))
    if words:
        draw(text, words[0], words[1] if len(words) > 1 else "")
    else:
        session.report(Text(text), text)
