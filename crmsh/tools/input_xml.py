"""Parse a tool's XML input and report errors in Pacemaker's format."""

from __future__ import annotations

from cib.errors import CibError
from cib.tree.xml import Element, parse
from crmsh.invocation.tool_runner import ToolCall
from ipc import exit_codes
from ipc.tool_error import Failure


def parse_given(call: ToolCall, data: bytes, source: str, refusal: str) -> Element:
    """Parse XML and return its root element. Raise Failure with the message `refusal` if it is malformed."""
    try:
        return parse(data, source)
    except CibError as error:
        raise unreadable(call, refusal, str(error)) from None


def unreadable(call: ToolCall, refusal: str, reason: str) -> Failure:
    """Return the error for unreadable input. The detailed `reason` is omitted from XML output."""
    return Failure(exit_codes.DATA_ERROR, refusal, () if call.as_xml else (reason,))
