"""Rejects an edit that makes SBD fencing unreliable."""

from __future__ import annotations

from cib.configuration import cluster_options
from cib.document import Document
from cib.values.validation_reports import Report
from crmd.client import Client
from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.sbd.inspection.sbd_checks import about_reliability
from manage.fencing.sbd.inspection.sbd_inspection import enabled_devices, inspect_members
from manage.health.findings.health_finding import WRONG


def check_changes(copy: WorkingCopy, client: Client) -> list[Report]:
    """Compare the SBD fence devices with the running daemons, if the devices or their timeout were edited.

    A problem that existed before the edit is only a warning, so that it can be corrected in several steps.
    """
    before, after = Document(copy.base), copy.document
    old, new = ((enabled_devices(each), cluster_options(each).stonith_timeout_ms) for each in (before, after))
    if old == new or not enabled_devices(after):
        return []
    nodes = inspect_members(after, client.state().members)
    known = {(each.code, each.node, each.resources) for each in about_reliability(before, nodes) if each.level == WRONG}
    return [
        Report(each.code, "warning" if (each.code, each.node, each.resources) in known else "error", each.text)
        for each in about_reliability(after, nodes)
        if each.level == WRONG
    ]
