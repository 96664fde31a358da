"""Builds the audit log records for changes and rejected requests.

Successful queries are not logged. Administrators' changes are logged at `notice`. Transient attributes are logged at
`info`, because agents may set several per second.
"""

from __future__ import annotations

import re
import shlex
from typing import NamedTuple

from cib.requests import Request
from crmd.messages import (
    ApplyCib,
    ChangeFiles,
    CheckFencing,
    CibApplied,
    CleanupResource,
    ClientReply,
    ClientRequest,
    ConfirmFenced,
    Done,
    Failed,
    Fence,
    FenceHistory,
    Output,
    ReloadResource,
    RunCommand,
    UpdateAttribute,
)
from crmd.request_origin import Requester, one_line
from heartbeat.file_changes import (
    AddKey,
    AddNode,
    DropKeys,
    FileChange,
    MeasureTimes,
    MoveAddress,
    PutRingFiles,
    RemoveNode,
    SealWith,
    SetTimes,
)
from ipc import exit_codes
from ipc.access.secret_masking import SUSPECT_PATTERNS, is_masked, is_secret, masked_text
from ipc.log.record import Level, Note

CHANGED, REFUSED, FAILED, ASKED = "tool.changed", "tool.refused", "tool.failed", "tool.asked"
REFUSALS = (exit_codes.INSUFFICIENT_PRIVILEGES, exit_codes.NO_PERMISSION)
CHANGES_SHOWN = 5
_TEXT_MAX = 500
_ELEMENT = re.compile(rb"<([A-Za-z_][\w.-]*)(?:[^<>]*?\sid=(?:\"([^\"<>]*)\"|'([^'<>]*)'))?")
_PATCHED = re.compile(rb"<change\s[^<>]*>")
_ATTRIBUTE = re.compile(rb"\s(operation|path)=(?:\"([^\"<>]*)\"|'([^'<>]*)')")
SCAN_BYTES = 64 * 1024
"""The number of bytes of a request that are scanned to describe it."""


class CibChange(NamedTuple):
    """One CIB change as described in the audit log. Attribute values are omitted because they may be secrets."""

    operation: str
    element: str
    id: str = ""


class RequestSummary(NamedTuple):
    """A description of what a client request does, for the audit log. `text` is empty for a query."""

    text: str
    changes: tuple[CibChange, ...] = ()
    intent: str = ""

    @property
    def fields(self) -> dict[str, str | int | bool]:
        """Return the log fields that describe the completed request."""
        if not self.changes:
            return {"request": one_line(self.text, _TEXT_MAX)}
        changes = one_line(",".join(map(":".join, self.changes[:CHANGES_SHOWN])), _TEXT_MAX)
        more = len(self.changes) - CHANGES_SHOWN
        optional: dict[str, str | int] = {"more": max(more, 0), "intent": one_line(self.intent)}
        return {"changes": changes} | {name: value for name, value in optional.items() if value}


def summarise(request: ClientRequest) -> RequestSummary:
    """Describe what a request would do, such as `fence node2 (off)`."""
    if not isinstance(request, ApplyCib):
        return RequestSummary(_description(request))
    changes = tuple(change for one in request.requests if one.op != "query" for change in _changes(one))
    shown = ", ".join(" ".join(change).rstrip() for change in changes[:CHANGES_SHOWN])
    more = f", and {len(changes) - CHANGES_SHOWN} more" if len(changes) > CHANGES_SHOWN else ""
    intent = request.intent.text if request.intent else ""
    return RequestSummary(f"change the CIB: {shown}{more}" if changes else "", changes, intent)


def _description(request: ClientRequest) -> str:
    match request:
        case UpdateAttribute():
            return _attribute(request)
        case CleanupResource():
            what = "the whole history" if request.refresh else "failures"
            return f"clean up {what} of {request.resource or 'all resources'} on {request.node or 'all nodes'}"
        case ReloadResource(resource=resource, node=node):
            return f"reload {resource} on {node}"
        case Fence(target=target, action=action):
            return f"fence {target} ({action})"
        case ConfirmFenced(target=target):
            return f"confirm that {target} is down"
        case FenceHistory(target=target, cleanup=True):
            return f"clean up the fencing history of {target or 'all nodes'}"
        case ChangeFiles(change=change, trial=False):
            return f"change the nodes' files: {_files(change)}"
        case CheckFencing(node=node, last=False):
            return f"test the fencing devices from {node}"
        case RunCommand(node=node, words=words):
            return f"run on {node}: {masked_text(shlex.join(words))}"
        case _:
            return ""


def _files(change: FileChange | None) -> str:
    match change:
        case AddNode(node):
            return f"add {node}"
        case RemoveNode(node):
            return f"remove {node}"
        case MoveAddress(old, new):
            return f"replace address {old} with {new}"
        case AddKey(number):
            return f"add key {number}"
        case SealWith(number):
            return f"switch to key {number}"
        case DropKeys(but):
            return f"remove all keys except {but}"
        case SetTimes(keepalive_ms, deadtime_ms):
            return f"keepalive {keepalive_ms}ms, deadtime {deadtime_ms}ms"
        case MeasureTimes(on):
            return "measure pauses and round trips" if on else "stop measuring node pauses and network round-trip times"
        case PutRingFiles(boxes=boxes):
            return "install a new Corosync key" if boxes else "replace corosync.conf"
        case None:
            return "reload them"


def _changes(request: Request) -> list[CibChange]:
    xml = request.xml[:SCAN_BYTES]
    if request.op == "patch":
        return [told for match in _PATCHED.finditer(xml) if (told := _patched(match[0], xml[match.end() :]))]
    tag, name = _name(xml)
    return [CibChange(request.op, tag or request.section or ("by XPath" if request.xpath else "all"), name)]


def _patched(change: bytes, after: bytes) -> CibChange | None:
    """Describe one change in a patch. Return None for the automatic update of the CIB version."""
    told = {name: (quoted or other).decode(errors="replace") for name, quoted, other in _ATTRIBUTE.findall(change)}
    operation, path = told.get(b"operation", ""), told.get(b"path", "")
    if operation == "create":
        tag, name = _name(after)
        return CibChange(operation, tag or path, name)
    tag, _, name = path.rpartition("/")[2].partition("[@id='")
    return CibChange(operation, tag, name.removesuffix("']")) if path != "/cib" else None


def _name(xml: bytes) -> tuple[str, str]:
    """Return the tag and id of the first element in an XML fragment."""
    element = _ELEMENT.search(xml)
    tag, quoted, other = ((part or b"").decode(errors="replace") for part in element.groups()) if element else ("",) * 3
    return tag, quoted or other


def _attribute(request: UpdateAttribute) -> str:
    what = f"the attribute {request.name} of {request.node or 'this node'}"
    if request.value is None:
        return f"delete {what}"
    is_hidden = request.private or is_masked(request.name, request.value) or is_secret(request.name, SUSPECT_PATTERNS)
    value = "(hidden)" if is_hidden else request.value
    until = " until the node restarts" if request.lifetime == "reboot" else ""
    return f"set {what} to {value}{until}"


def begun(request: ClientRequest, what: RequestSummary, asker: Requester, node: str) -> Note | None:
    """Return an audit record to log before a request runs.

    This applies only to requests that could take this node down before their result is logged.
    """
    if not isinstance(request, Fence | ConfirmFenced | RunCommand):
        return None
    return _note("notice", ASKED, f"{asker.describe(node)} asks to {what.text}", asker)


def ended(what: RequestSummary, reply: ClientReply, asker: Requester, node: str, *, lasting: bool) -> Note | None:
    """Return the audit record for a finished client request, unless the request needs none.

    Set `lasting` to False if the request only updated a transient node attribute.
    """
    match reply:
        case Failed(rc=rc, text=text) if rc in REFUSALS:
            return refused(what.text or "read", text, asker, node)
        case _ if not what.text:
            return None
        case Failed(text=text):
            return _note("info", FAILED, f"{asker.describe(node)} could not {what.text}: {text}", asker)
        case Done(changed=False) | Output():
            return None
        case CibApplied(version=version, kept_on=kept_on):
            level: Level = "notice" if kept_on else "info"
            fields = what.fields | {"version": ".".join(map(str, version))}
            return _note(level, CHANGED, f"done for {asker.describe(node)}: {what.text}", asker, **fields)
        case _:
            level = "notice" if lasting else "info"
            return _note(level, CHANGED, f"done for {asker.describe(node)}: {what.text}", asker, **what.fields)


def refused(what: str, why: str, asker: Requester, node: str) -> Note:
    """Return the audit record for a request that was denied."""
    text = f"{asker.describe(node)} may not {what}: {why}"
    return _note("notice", REFUSED, text, asker, request=one_line(what, _TEXT_MAX), reason=one_line(why, _TEXT_MAX))


def tried(request: ApplyCib, asker: Requester, node: str) -> Note:
    """Return the log entry for a dry run of this request."""
    return _note("notice", "tool.dry-run", f"dry run for {asker.describe(node)}: {summarise(request).text}", asker)


def is_lasting(request: ClientRequest) -> bool:
    """Return whether the audit log treats a request as a lasting change.

    The result is False only for updates of transient node attributes, which resource agents make constantly.
    """
    return not isinstance(request, UpdateAttribute) or request.lifetime == "forever"


def _note(level: Level, event: str, text: str, asker: Requester, /, **fields: str | int | bool) -> Note:
    return Note(level, event, one_line(text, _TEXT_MAX), asker.fields | fields)
