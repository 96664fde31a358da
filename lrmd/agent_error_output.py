"""Selects and masks the lines of output that are recorded with a failed operation (pure)."""

import re
from collections.abc import Iterable, Iterator

from ipc.access.secret_files import MARK
from ipc.access.secret_masking import MASK, OUTPUT_PATTERNS, embedded_secrets, is_secret, masked_output
from ipc.text.control_characters import printable
from lrmd.messages import ERROR_LINE_LENGTH, ERROR_LINES_MAX, AgentTraits, OcfExit, Operation

WITHHELD = (
    "The agent's output is not recorded, because it may contain the resource's secret parameters. See the "
    "log on the failed node."
)
_EXAMINED_LENGTH = 4 * ERROR_LINE_LENGTH
_COLOR = re.compile(r"\x1b\[[0-9;]*m")
_SHELL_LOG = re.compile(r"^(?:\w{3} [ \d]\d \d\d:\d\d:\d\d ?)?(DEBUG|INFO|NOTICE|WARNING|ERROR|CRIT): ")
"""The prefix that `ocf_log` writes."""
_SKIPPED = ("+", "ocf-exit-reason:")
"""A shell trace can contain any value. The exit reason is recorded separately."""


def has_failed(operation: Operation, exit_code: int) -> bool:
    """Return whether an exit code means that the operation of a resource failed."""
    if exit_code != OcfExit.NOT_RUNNING:
        return exit_code not in (OcfExit.OK, OcfExit.RUNNING_PROMOTED)
    is_probe = operation.action == "monitor" and not operation.interval_ms
    return not is_probe and operation.transition_key.split(":")[2:3] != [str(exit_code)]


def error_lines(sources: Iterable[str], operation: Operation, traits: AgentTraits | None) -> tuple[str, ...]:
    """Return the last distinct lines of an operation's error output, with secrets masked.

    `sources` lists the collected outputs, with the most informative one last.
    """
    text = mask_parameters("\n".join(sources), operation, traits)
    newest_first = list(dict.fromkeys(reversed(list(_messages(text)))))[:ERROR_LINES_MAX]
    if newest_first and MARK in operation.parameters.values():
        return (WITHHELD,)  # a stashed value must never reach the CIB, and the agent may print it in any encoding
    return tuple(masked_output(line[:_EXAMINED_LENGTH])[:ERROR_LINE_LENGTH] for line in reversed(newest_first))


def mask_parameters(text: str, operation: Operation, traits: AgentTraits | None, stashed: Iterable[str] = ()) -> str:
    """Mask the values of an operation's secret parameters in a text. `stashed` has the values from secret files."""
    secrets = {*_secret_values(operation, traits), *(line for value in stashed for line in value.splitlines())}
    # Mask the longest first, because a secret may contain a shorter one.
    for secret in sorted(filter(None, secrets), key=lambda each: (-len(each), each)):
        text = text.replace(secret, MASK)
    return text


def _messages(text: str) -> Iterator[str]:
    for raw in _COLOR.sub("", text).splitlines():
        prefix = _SHELL_LOG.match(raw)
        if raw.startswith(_SKIPPED) or (prefix and prefix[1] in ("DEBUG", "INFO", "NOTICE")):
            continue
        if line := " ".join(printable(raw[prefix.end() if prefix else 0 :]).split()):
            yield line


def _secret_values(operation: Operation, traits: AgentTraits | None) -> Iterator[str]:
    private = set(traits.private_parameters if traits else ()) - {"user"}  # private only for Pacemaker's digests
    for name, value in operation.parameters.items():
        is_private = name in private or is_secret(name, OUTPUT_PATTERNS)
        yield from value.splitlines() if is_private else embedded_secrets(value, OUTPUT_PATTERNS)
