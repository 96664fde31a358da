"""What can be wrong with a document or a request: one exception for each kind, with Pacemaker's exit status."""

from __future__ import annotations

from cib.values.reports import Report
from cib.values.version import CibVersion
from ipc import exit_codes

UNWRITABLE_STATE_WARNING = (
    "Repair the disk now. If the state directory is not writable at the next membership change, "
    "this node leaves the cluster and may be fenced"
)


class CibError(Exception):
    """Root of all errors of this package. Whoever raises one has changed nothing."""

    rc = exit_codes.ERROR
    """Exit status that a tool ends with (Pacemaker's crm_exit codes)."""

    def __init__(self, text: str, details: tuple[str, ...] = ()) -> None:
        super().__init__(text)
        self.text = text
        self.details = details
        """One line for each single thing that is wrong, for people."""


class RefusedError(CibError):
    """An error that another node reported; it keeps the status and the text of the original."""

    def __init__(self, rc: int, text: str, details: tuple[str, ...] = ()) -> None:
        super().__init__(text, details)
        self.rc = rc


class ParseError(CibError):
    """The input is no well-formed XML, or is beyond the bounds (size, depth, document type declaration)."""

    rc = exit_codes.CONFIG

    def __init__(self, source: str, line: int, column: int, problem: str) -> None:
        where = f"{source}:{line}:{column}" if line else source
        super().__init__(f"{where}: {problem}")
        self.source = source
        self.line = line
        self.column = column
        self.problem = problem


class NotFoundError(CibError):
    """The section, path or element that the request names is not there."""

    rc = exit_codes.NO_SUCH


class ExistsError(CibError):
    """An element of this name and id is already there."""

    rc = exit_codes.EXISTS


class InvalidRequestError(CibError):
    """The request itself makes no sense (no input, unknown operation, wrong root element)."""

    rc = exit_codes.SOFTWARE


class UnsupportedError(CibError):
    """The request is understood but cannot be carried out here."""

    rc = exit_codes.UNIMPLEMENTED


class AccessDeniedError(CibError):
    """The access lists do not let the user do this."""

    rc = exit_codes.INSUFFICIENT_PRIVILEGES


class FeatureSetError(CibError):
    """The document was written by software with a newer feature set than ours."""

    rc = exit_codes.PROTOCOL


class OldDataError(CibError):
    """The input is older than what is in force, or a patch was already applied."""

    rc = exit_codes.OLD


class PatchError(CibError):
    """A patch does not fit the document: wrong source version, a path that is missing, another digest."""

    rc = exit_codes.ERROR


class SchemaError(CibError):
    """The result would not be a valid configuration; `reports` says what is wrong and where."""

    rc = exit_codes.CONFIG

    def __init__(self, text: str, reports: tuple[Report, ...]) -> None:
        super().__init__(text, tuple(report.sentence() for report in reports))
        self.reports = reports


class NoQuorumError(CibError):
    """The configuration may not be written without quorum."""

    rc = exit_codes.QUORUM


class NotKeptError(CibError):
    """The change is in force but could not be kept on enough disks in time; a crash may lose it."""

    rc = exit_codes.TIMEOUT

    def __init__(self, text: str, version: CibVersion) -> None:
        super().__init__(text)
        self.version = version
