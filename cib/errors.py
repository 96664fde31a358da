"""Exceptions for invalid CIB documents and requests, each with the matching Pacemaker exit status."""

from __future__ import annotations

from cib.values.validation_reports import Report
from cib.values.version import CibVersion
from ipc import exit_codes
from ipc.tool_error import Failure

UNWRITABLE_STATE_WARNING = (
    "Repair the disk now. If the state directory is not writable at the next membership change, "
    "this node leaves the cluster and may be fenced"
)


class CibError(Failure):
    """The base class of CIB errors. An operation that raises one leaves the document unchanged."""

    rc = exit_codes.ERROR
    """The default exit status of the class (Pacemaker's crm_exit codes)."""

    def __init__(self, text: str, details: tuple[str, ...] = (), rc: int | None = None) -> None:
        super().__init__(self.rc if rc is None else rc, text, details)


class ParseError(CibError):
    """The input is not well-formed XML, is too large or too deep, or has a document type declaration."""

    rc = exit_codes.CONFIG

    def __init__(self, source: str, line: int, column: int, problem: str) -> None:
        where = f"{source}:{line}:{column}" if line else source
        super().__init__(f"{where}: {problem}")
        self.source = source
        self.line = line
        self.column = column
        self.problem = problem


class NotFoundError(CibError):
    """The requested section, path or element does not exist."""

    rc = exit_codes.NO_SUCH


class ExistsError(CibError):
    """An element with this tag and id already exists."""

    rc = exit_codes.EXISTS


class InvalidRequestError(CibError):
    """The request is malformed: missing input, an unknown operation or a wrong root element."""

    rc = exit_codes.SOFTWARE


class UnsupportedError(CibError):
    """The request is well-formed but not supported."""

    rc = exit_codes.UNIMPLEMENTED


class AccessDeniedError(CibError):
    """The ACLs do not allow the user to perform the request."""

    rc = exit_codes.INSUFFICIENT_PRIVILEGES


class OldDataError(CibError):
    """The input is older than the current CIB, or the patch was already applied."""

    rc = exit_codes.OLD


class PatchError(CibError):
    """A patch does not apply: its source version or digest is wrong, or a path is missing."""

    rc = exit_codes.ERROR


class SchemaError(CibError):
    """The configuration would be invalid. `reports` lists the errors and their positions."""

    rc = exit_codes.CONFIG

    def __init__(self, text: str, reports: tuple[Report, ...]) -> None:
        super().__init__(text, tuple(report.sentence() for report in reports))
        self.reports = reports


class NoQuorumError(CibError):
    """The configuration may not be written without quorum."""

    rc = exit_codes.QUORUM


class PeerNotFencedError(NoQuorumError):
    """The configuration may not be written until the lost node of a pair is fenced or back."""

    def __init__(self, peer: str) -> None:
        super().__init__(f"cannot change the configuration: {unfenced_peer_advice(peer)}")


def unfenced_peer_advice(node: str) -> str:
    """Return why a lone node acknowledges no configuration change, and what the administrator can do."""
    return (
        f"{node} is unreachable and has not been fenced, so it could continue without the change. Wait until {node} "
        "is fenced or back. To repair a fence device, force the change with 'crm -F' or 'cibadmin --force'. Only if "
        f"you have verified that {node} is powered off, run 'stonith_admin --confirm={node}'"
    )


class NotKeptError(CibError):
    """The change was applied but did not reach enough disks in time, so a crash may lose it."""

    rc = exit_codes.TIMEOUT

    def __init__(self, text: str, version: CibVersion) -> None:
        super().__init__(text)
        self.version = version
