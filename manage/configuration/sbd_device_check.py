"""Warns about an edit that makes SBD fencing unreliable."""

from __future__ import annotations

from cib.configuration import cluster_options
from cib.document import Document
from cib.values.validation_reports import Report
from crmd.client import Client
from manage.actions.sbd_checks import about_reliability
from manage.actions.sbd_inspection import enabled_devices, inspect_members
from manage.configuration.working_copy import WorkingCopy
from manage.status.health_finding import WRONG


def check_changes(copy: WorkingCopy, client: Client) -> list[Report]:
    """Compare the SBD fence devices with the running daemons, if the devices or their timeout were edited."""
    before, after = Document(copy.base), copy.document
    old, new = ((enabled_devices(each), cluster_options(each).stonith_timeout_ms) for each in (before, after))
    if old == new or not enabled_devices(after):
        return []
    findings = about_reliability(after, inspect_members(after, client.state().members))
    return [Report(each.code, "warning", each.text) for each in findings if each.level == WRONG]
