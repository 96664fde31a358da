"""XML that a tool was given by a file, an option or standard input."""

from __future__ import annotations

from cib.errors import CibError
from cib.tree.xml import Element, parse
from crmsh.caller.frame import ToolCall
from ipc import exit_codes
from manage.ground.failure import Failure


def parse_given(call: ToolCall, data: bytes, source: str, refusal: str) -> Element:
    """Return the root element; raises Failure with the tool's sentence, and why, where it is no XML."""
    try:
        return parse(data, source)
    except CibError as error:
        raise unreadable(call, refusal, str(error)) from None


def unreadable(call: ToolCall, refusal: str, reason: str) -> Failure:
    """Return what ends a tool that can't read its input. Programs get the tool's sentence alone."""
    return Failure(exit_codes.DATA_ERROR, refusal, () if call.as_xml else (reason,))
