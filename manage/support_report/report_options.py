"""The options of `crm report`."""

from __future__ import annotations

from msgspec import Struct


class ReportRequest(Struct, frozen=True):
    """The period, nodes and contents of a report. Times are in seconds since the epoch."""

    destination: str
    since: int
    until: int
    nodes: tuple[str, ...] = ()
    """The nodes to include. Empty selects all configured nodes."""
    single: bool = False
    user: str = ""
    ssh_options: tuple[str, ...] = ()
    log: str = ""
    extra_logs: tuple[str, ...] = ()
    messages: bool = True
    traces: bool = False
    """Whether to include agent traces, which can contain secrets that cannot be masked."""
    patterns: tuple[str, ...] = ()
    directory: bool = False
    replace: bool = False
    analysis: bool = True
    looked_for: str = ""
    """A regular expression. The analysis lists the log lines that match it."""
    verbose: bool = False
    stream: bool = False
    """Whether to write this node's data to standard output as a tar archive, for collection by another node."""
    for_crmsh: bool = False
    """Whether to use the format that upstream crmsh reads."""
