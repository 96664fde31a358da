"""Determines which resource classes Pacekeeper supports, for the scheduler, the configuration checks and the tools.

A configuration may contain resources of Pacemaker's other classes. They are reported but not managed.
"""

from __future__ import annotations

from cib.values.xml_element_interface import Element
from ipc.agent_classes import RUN
from ipc.version import NAME

VERSION_ENDING = f"-{NAME}"
"""The suffix of `dc-version` that identifies Pacekeeper when `cluster-infrastructure` is corosync."""


def why_not_run(standard: str | None) -> str:
    """Return the reason why agents of this class cannot run, or an empty string if the class is supported."""
    if not standard or standard in RUN:
        return ""
    return f"Pacekeeper does not support the resource class {standard}"


def not_run_message(resource: str, why: str) -> str:
    """Return the message for an unsupported resource."""
    return f"{resource} is not run: {why}"


def is_of_pacekeeper(root: Element) -> bool:
    """Return whether a `cib` element comes from a Pacekeeper cluster."""
    configuration = root.find("configuration")
    section = configuration.find("crm_config") if configuration is not None else None
    return section is not None and any(
        (pair.get("name") == "cluster-infrastructure" and pair.get("value") == NAME)
        or (pair.get("name") == "dc-version" and pair.get("value", "").endswith(VERSION_ENDING))
        for pair in section.iter("nvpair")
    )
