"""What the log says of requests: who changed what, and who was refused (pure).

Questions are not told. What people do is (`notice`); attributes that agents set until the next start are told only to
those who want to see more (`info`), since there may be several in a second.
"""

from __future__ import annotations

import re
import shlex

from cib.requests import Request
from crmd.asker import Asker, one_line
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
    RunCommand,
    UpdateAttribute,
)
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
from ipc.note import Level, Note

CHANGED, REFUSED, FAILED, ASKED = "tool.changed", "tool.refused", "tool.failed", "tool.asked"
REFUSALS = (exit_codes.INSUFFICIENT_PRIVILEGES, exit_codes.NO_PERMISSION)
ELEMENTS_TOLD = 5
_ELEMENT = re.compile(rb"<([A-Za-z_][\w.-]*)(?:[^<>]*?\sid=(?:\"([^\"<>]*)\"|'([^'<>]*)'))?")
_PATCHED = re.compile(rb"<change\s[^<>]*>")
_ATTRIBUTE = re.compile(rb"\s(operation|path)=(?:\"([^\"<>]*)\"|'([^'<>]*)')")
LOOKED_AT = 64 * 1024
"""So much of a request is looked at."""
_SECRET = re.compile("passw|secret|key|token|credential", re.IGNORECASE)


def deed(request: ClientRequest) -> str:
    """Say what a request would do, as `fence node2 (off)`; empty for one that only asks."""
    match request:
        case ApplyCib(requests=requests):
            changes = [change for one in requests if one.op != "query" for change in _changes(one)]
            more = f", and {len(changes) - ELEMENTS_TOLD} more" if len(changes) > ELEMENTS_TOLD else ""
            return f"change the CIB: {', '.join(changes[:ELEMENTS_TOLD])}{more}" if changes else ""
        case UpdateAttribute():
            return _attribute(request)
        case CleanupResource():
            what = "the whole history" if request.refresh else "failures"
            return f"clean up {what} of {request.resource or 'all resources'} on {request.node or 'all nodes'}"
        case Fence(target=target, action=action):
            return f"fence {target} ({action})"
        case ConfirmFenced(target=target):
            return f"confirm that {target} is down"
        case FenceHistory(target=target, cleanup=True):
            return f"clean up the history of fencing of {target or 'all nodes'}"
        case ChangeFiles(change=change, trial=False):
            return f"change the nodes' files: {_files(change)}"
        case CheckFencing(node=node, last=False):
            return f"test the fencing devices from {node}"
        case RunCommand(node=node, words=words):
            return f"run on {node}: {shlex.join(words)}"
        case _:
            return ""


def _files(change: FileChange | None) -> str:
    match change:
        case AddNode(node):
            return f"add {node}"
        case RemoveNode(node):
            return f"remove {node}"
        case MoveAddress(old, new):
            return f"{new} for {old}"
        case AddKey(number):
            return f"add key {number}"
        case SealWith(number):
            return f"seal with key {number}"
        case DropKeys(but):
            return f"drop all keys but {but}"
        case SetTimes(keepalive_ms, deadtime_ms):
            return f"keepalive {keepalive_ms}ms, deadtime {deadtime_ms}ms"
        case MeasureTimes(on):
            return "measure pauses and round trips" if on else "measure no more"
        case PutRingFiles(boxes=boxes):
            return "a new key for Corosync" if boxes else "another corosync.conf"
        case None:
            return "read them again"


def _changes(request: Request) -> list[str]:
    """Values are left out: they may be secrets."""
    xml = request.xml[:LOOKED_AT]
    if request.op == "patch":
        return [told for match in _PATCHED.finditer(xml) if (told := _patched(match[0], xml[match.end() :]))]
    element = _name(xml)
    return [f"{request.op} {element or request.section or ('by XPath' if request.xpath else 'all')}"]


def _patched(change: bytes, after: bytes) -> str:
    """One change of a patch; the version of the document is none that anybody made."""
    told = {name: (quoted or other).decode(errors="replace") for name, quoted, other in _ATTRIBUTE.findall(change)}
    operation, path = told.get(b"operation", ""), told.get(b"path", "")
    if operation == "create":
        return f"create {_name(after) or path}"
    return f"{operation} {path.rpartition('/')[2]}" if path != "/cib" else ""


def _name(xml: bytes) -> str:
    """Tag and id of the first element."""
    element = _ELEMENT.search(xml)
    tag, quoted, other = ((part or b"").decode(errors="replace") for part in element.groups()) if element else ("",) * 3
    return f"{tag} {quoted or other}".rstrip()


def _attribute(request: UpdateAttribute) -> str:
    what = f"the attribute {request.name} of {request.node or 'this node'}"
    if request.value is None:
        return f"delete {what}"
    value = "(hidden)" if request.private or _SECRET.search(request.name) else request.value
    until = " until its next start" if request.lifetime == "reboot" else ""
    return f"set {what} to {value}{until}"


def begun(request: ClientRequest, what: str, asker: Asker, node: str) -> Note | None:
    """Told at once of what may take this very node down."""
    if not isinstance(request, Fence | ConfirmFenced | RunCommand):
        return None
    return _note("notice", ASKED, f"{asker.told(node)} asks to {what}", asker)


def ended(what: str, reply: ClientReply, asker: Asker, node: str, *, lasting: bool) -> Note | None:
    """What became of it; `lasting`: not only an attribute until the next start."""
    match reply:
        case Failed(rc=rc, text=text) if rc in REFUSALS:
            return refused(what or "read", text, asker, node)
        case _ if not what:
            return None
        case Failed(text=text):
            return _note("info", FAILED, f"{asker.told(node)} could not {what}: {text}", asker)
        case Done(changed=False) | Output():
            return None
        case CibApplied(version=version, kept_on=kept_on):
            level: Level = "notice" if kept_on else "info"
            told = _note(level, CHANGED, f"done for {asker.told(node)}: {what}", asker)
            return Note(told.level, told.event, told.text, told.fields | {"version": ".".join(map(str, version))})
        case _:
            return _note("notice" if lasting else "info", CHANGED, f"done for {asker.told(node)}: {what}", asker)


def refused(what: str, why: str, asker: Asker, node: str) -> Note:
    """Somebody may not do that."""
    return _note("notice", REFUSED, f"{asker.told(node)} may not {what}: {why}", asker)


def is_lasting(request: ClientRequest) -> bool:
    """Whether it is more than what agents say of their node all the time."""
    return not isinstance(request, UpdateAttribute) or request.lifetime == "forever"


def _note(level: Level, event: str, text: str, asker: Asker) -> Note:
    return Note(level, event, one_line(text, 500), asker.fields)
