"""`crm_error`: describe an exit code or a return code. Agents call this tool, so it imports little."""

from __future__ import annotations

import os
from errno import errorcode

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from manage.common.option_parser import Option, UsageError
from manage.common.result_codes import EXIT_NAMES, LEGACY, RETURN_CODES

TOOL = Tool(
    "crm_error",
    "describe an exit code or a return code",
    (
        Option("name", ("-n", "--name"), "also print Pacemaker's symbolic name"),
        Option("list", ("-l", "--list"), "list all codes (default if no CODE is given)"),
        Option("exit", ("-X", "--exit"), "interpret CODE as a tool's exit code"),
        Option(
            "rc",
            ("-r", "--rc"),
            "interpret CODE as a Pacemaker function return code (default: a legacy Pacemaker error code)",
        ),
    ),
    usage="[options] [--] [CODE ...]",
    words=True,
)


def main(argv: list[str] | None = None) -> int:
    """Run the tool. Return 0, or 64 if an argument is not a number."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = call.given
    explain, known = _return_code, [*sorted(RETURN_CODES), 0, *_system_errors()]
    if given.has("exit"):
        explain, known = _exit_code, sorted(exit_codes.TEXTS)
    elif not given.has("rc"):
        explain, known = _legacy_code, [0, *_system_errors(), *LEGACY]
    call.warn_ignored(given.words if given.has("list") else [])
    listed = given.has("list") or not given.words
    for code in known if listed else [_number(word) for word in given.words]:
        name, text = explain(code)
        if call.as_xml:
            call.root.add("result-code", code=code, name=name if given.has("name") else None, description=text)
        elif listed:
            call.print_text(f"{code:5}: {name:26}  {text}\n" if given.has("name") else f"{code:5}: {text}\n")
        else:
            call.print_text(f"{name} - {text}\n" if given.has("name") else f"{text}\n")
    return exit_codes.OK


def _number(word: str) -> int:
    try:
        return int(word)
    except ValueError:
        raise UsageError(f"invalid code '{word}': expected a number") from None


def _exit_code(code: int) -> tuple[str, str]:
    return EXIT_NAMES.get(code, "CRM_EX_UNKNOWN"), exit_codes.text_of(code)


def _return_code(code: int) -> tuple[str, str]:
    if code == 0:
        return "pcmk_rc_ok", "OK"
    if code > 0:
        return _system_error(code)
    name, text = RETURN_CODES.get(code, ("", ""))
    return (f"pcmk_rc_{name}", text) if name else ("Unknown", "Error")


def _legacy_code(code: int) -> tuple[str, str]:
    """Return the name and description of a legacy Pacemaker return code, ignoring its sign."""
    name = LEGACY.get(abs(code))
    if name is None:
        return _return_code(abs(code))
    text = next(text for known, text in RETURN_CODES.values() if known == name)
    return f"pcmk_err_{'generic' if name == 'error' else name}", text


def _system_errors() -> list[int]:
    return sorted(errorcode)


def _system_error(code: int) -> tuple[str, str]:
    return errorcode.get(code, "Unknown"), os.strerror(code)
