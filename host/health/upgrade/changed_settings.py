"""Finds the settings that version 0.1.0 ignored or interpreted differently."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from cib.configuration import cluster_options, fencing_level_parts
from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from heartbeat.environment_file import unit_options
from ipc.files.node_directories import NodeDirectories
from manage.agents.metadata import metadata_text
from manage.common.suggested_fix import advise
from manage.status.health_finding import RISK, WRONG, Finding
from stonith.agent_metadata import MetadataError, parse_metadata
from stonith.device import MEANS_OFF, Device

_LOG_ROTATION = Path("/etc/logrotate.d/ha-pacekeeper")


def dc_runs_0_1(document: Document) -> bool:
    """Return whether the DC runs version 0.1.0."""
    return bool(document.root.xpath("configuration/crm_config//nvpair[@name='dc-version'][starts-with(@value,'0.1.')]"))


def about_changed_settings(document: Document, node: str) -> Iterator[Finding]:
    """Report the affected settings if the DC runs version 0.1.0."""
    if not dc_runs_0_1(document):
        return
    if cluster_options(document).stonith_enabled:
        yield from _merged_levels(document)
        for device in devices_of(document, concurrent=True).devices:
            yield from _about_device(device)
    for each in unit_options(NodeDirectories.from_environment()):
        if each.value and not (each.unread or each.error):
            summary = f"{each.name}={each.value} in {each.place} will take effect on {node}"
            remedy = advise("Remove the option if you do not want it")
            yield Finding.of(RISK, "upgrade.node-option", summary, remedy=remedy, node=node)
    with suppress(OSError):
        if re.search(rb"(?m)^[^#\n]*(heartbeat reload|reload heartbeat)", _LOG_ROTATION.read_bytes()):
            summary = f"{_LOG_ROTATION} on {node} reloads the node, which also applies pending edits of ha.cf"
            remedy = advise("Replace the reload commands with 'pacekeeper reopen-logs'")
            yield Finding.of(RISK, "upgrade.log-rotation", summary, remedy=remedy, node=node)


def _merged_levels(document: Document) -> Iterator[Finding]:
    for names in ([each.id for each in parts] for parts in fencing_level_parts(document) if len(parts) > 1):
        yield Finding.of(
            WRONG,
            "upgrade.fencing-levels",
            f"the fencing levels {', '.join(names)} would no longer be alternatives",
            "they have the same target and index, so all their devices must succeed",
            remedy=advise("Give them different indexes, or merge them", "crm configure edit", "fencing_topology"),
        )


def _about_device(device: Device) -> Iterator[Finding]:
    action, name = device.parameters.get("action", ""), device.id
    if action.lower() in MEANS_OFF and not device.parameters.get("pcmk_reboot_action"):
        summary = f"{name} will power nodes off instead of rebooting them, because it has action={action}"
        remedy = advise("To keep the reboots, delete the parameter", "crm resource param", name, "delete", "action")
        yield Finding.of(RISK, "upgrade.fencing-action", summary, remedy=remedy, resources=(name,))
    with suppress(MetadataError):
        metadata = parse_metadata((metadata_text("stonith", "", device.agent) or b"").decode(errors="replace"))
        if metadata.on_target and not metadata.on_is_unfencing and device.provides != "unfencing":
            command = ("crm resource meta", name, "set", "provides", "unfencing")
            summary, remedy = f"{name} will no longer unfence nodes", advise("If it must, declare that", *command)
            yield Finding.of(RISK, "upgrade.unfencing", summary, remedy=remedy, resources=(name,))
