"""Reads the inputs of `stonith.timeline` from the CIB."""

from __future__ import annotations

from cib.configuration import cluster_options
from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from stonith.timeline import Layout, Timeline

PRIORITY_DELAY = "priority-fencing-delay"


def timeline_of(document: Document, layout: Layout, msgwait_s: int) -> Timeline:
    """Return the fencing times of a configuration."""
    options = cluster_options(document)
    fencing = devices_of(document, concurrent=True, watchdog_ms=options.watchdog_timeout_ms)
    return Timeline(layout, fencing, options.stonith_timeout_ms, options.priority_fencing_delay_ms, msgwait_s)
