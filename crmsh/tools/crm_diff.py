"""`crm_diff`: compare two XML documents, or apply a patch to one."""

from __future__ import annotations

import sys

from cib.document import Document
from cib.errors import CibError, OldDataError
from cib.patches.pacemaker_diff import PacemakerComparison
from cib.patches.patch import Patch
from cib.patches.user_supplied import apply_input
from cib.tree.xml import parse_xml, path_step, to_text
from cib.values.version import VERSION_ATTRIBUTES, CibVersion
from crmsh.invocation.tool_runner import Tool, ToolCall, run, standard_input
from crmsh.tools.input_xml import parse_given, unreadable
from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.tool_error import Failure
from manage.common.compression import unpacked
from manage.common.option_parser import REQUIRED, Option, UsageError

_X, _O, _A = "Original XML", "Operation", "Additional options"
TOOL = Tool(
    "crm_diff",
    "compare two configurations, or apply a patch",
    (
        Option("original", ("-o", "--original"), "read the original document from FILE (- is standard input)",
               REQUIRED, "FILE",
               section=_X),
        Option("original-string", ("-O", "--original-string"), "the original document as an XML string", REQUIRED,
               "XML",
               section=_X),
        Option("new", ("-n", "--new"), "compare with the document in FILE", REQUIRED, "FILE", section=_O),
        Option("new-string", ("-N", "--new-string"), "compare with this XML string", REQUIRED, "XML", section=_O),
        Option("patch", ("-p", "--patch"), "apply the patch in FILE and print the result", REQUIRED, "FILE",
               section=_O),
        Option("cib", ("-c",
               "--cib"), "treat the input as a CIB: add a digest to the patch, and ignore attribute order", section=_A),
        Option("stdin", ("-s", "--stdin"), "read the new document or the patch from standard input", section=_A),
        Option("no-version", ("-u", "--no-version"), "omit version information from the patch", section=_A),
    ),
    words=True,
    is_private=True,
)  # fmt: skip


def main(argv: list[str] | None = None) -> int:
    """Run the tool. Return 0 if the documents are equal or the patch was applied, and 1 if they differ."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    call.warn_ignored(call.given.words)
    given = call.given
    if given.has("cib") and given.has("no-version"):
        raise UsageError("-u/--no-version incompatible with -c/--cib")
    old = _document(call, "original", "original-string", "first")
    if given.has("patch"):
        return _apply(call, old)
    return _compare(call, old, _document(call, "new", "new-string", "second"))


def _compare(call: ToolCall, old: Document, new: Document) -> int:
    as_cib, versions = call.given.has("cib"), not call.given.has("no-version")
    if path_step(old.root) != path_step(new.root):
        text = f"{path_step(old.root)} and {path_step(new.root)} cannot be compared: expected the same name and id"
        raise Failure(exit_codes.DATA_ERROR, text)
    if not versions:
        _copy_versions(old, new)
    changes = PacemakerComparison(ordered=not as_cib).changes(old.root, new.root)
    if not changes:
        return exit_codes.OK
    patch = Patch(changes)
    if versions:
        # A missing version field counts as 1, so that a patch always has source and target versions.
        source, target = (
            CibVersion.of({name: document.root.get(name, "1") for name in VERSION_ATTRIBUTES})
            for document in (old, new)
        )
        patch = Patch(changes, source, target, new.digest() if as_cib else "")
    _show(call, "patchset", patch.to_xml())
    return exit_codes.ERROR


def _copy_versions(old: Document, new: Document) -> None:
    """Copy the old document's version to the new one, so that the comparison ignores versions."""
    for name in VERSION_ATTRIBUTES:
        version = old.root.get(name)
        if version is None:
            new.remove_attribute(new.root, name)
        else:
            new.set_attribute(new.root, name, version)


def _apply(call: ToolCall, document: Document) -> int:
    if call.given.has("no-version"):
        warning = "Warning: -u/--no-version ignored with -p/--patch"
        if call.as_xml:
            call.errors.append(warning)
        else:
            sys.stderr.write(f"{warning}\n")
    data = _input(call, call.given.get("patch"), "patch")
    try:
        apply_input(document, data, with_versions=call.given.has("cib"))
    except CibError as error:
        old = isinstance(error, OldDataError)
        reason = exit_codes.TEXTS[exit_codes.OLD] if old else "Application of update diff failed"
        details = () if call.as_xml else (error.text, *error.details)
        raise Failure(error.rc, f"Could not apply patch: {reason}", details) from None
    _show(call, "updated", document.to_compact_bytes())
    return exit_codes.OK


def _show(call: ToolCall, element: str, data: bytes) -> None:
    text = to_text(parse_xml(data))
    if call.as_xml:
        call.root.add(element).raw = text
    call.print_text(text)


def _document(call: ToolCall, file_option: str, text_option: str, which: str) -> Document:
    given = call.given
    if given.has(text_option):
        data = given.get(text_option).encode()
    elif given.has(file_option) or (which == "second" and given.has("stdin")):
        data = _input(call, given.get(file_option, "-"), which)
    else:
        raise UsageError(f"the {which} document is missing: --{file_option}=FILE or --{text_option}=XML")
    return Document(parse_given(call, data, given.get(file_option) or f"the {which} document", _refusal(which)))


def _input(call: ToolCall, name: str, which: str) -> bytes:
    if name == "-" or (which != "first" and call.given.has("stdin")):
        return standard_input()
    try:
        return unpacked(read_whole(name), name)
    except OSError as error:
        raise unreadable(call, _refusal(which), f"{name}: {error.strerror}") from None


def _refusal(which: str) -> str:
    return f"Could not parse the {which} XML fragment"
