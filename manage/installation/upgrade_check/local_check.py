"""The upgrade check of this node. It runs in the installed version, while the daemons may run an older one."""

from __future__ import annotations

import grp
import time
from collections.abc import Iterator

from msgspec.structs import replace

from cib.access.acls import Subject, acls_apply
from cib.configuration import cluster_options, fenceable_nodes
from cib.document import Document
from crmd.client import ClientError
from crmd.recorded.fencer_adapter import bmc_faults, devices_of
from heartbeat.preflight_checks import next_boot_errors
from ipc.access.permission_table import GROUP
from ipc.access.user_groups import groups_of
from ipc.files.node_directories import NodeDirectories
from ipc.text.control_characters import printable
from ipc.version import VERSION
from manage.access.acl_roles import ALL, describe_access, role_of
from manage.cib_backend import Backend, own_name
from manage.common.suggested_fix import advise
from manage.configuration.change.ticket_risks import about_overlaps
from manage.configuration.checks.agents_check import check_agents
from manage.configuration.checks.bmc_ownership_check import BMC_OWNERSHIP, remedy_for
from manage.configuration.checks.fencing_check import unreached_nodes
from manage.configuration.checks.verify import verify
from manage.configuration.editing.working_copy import WorkingCopy
from manage.health.failover_readiness.local_checks import check_local_node
from manage.health.failover_readiness.node_facts import Scope
from manage.health.findings.health_check_results import by_severity
from manage.health.findings.health_finding import RISK, UNSEEN, WELL, WRONG, Finding
from manage.installation.system.upgraded_files import LEVEL_ADVICE, LEVEL_FILE, stored_level
from manage.installation.upgrade_check.agents import about_agents, about_boot_addresses
from manage.installation.upgrade_check.default_monitors import about_default_monitors
from manage.installation.upgrade_check.on_nodes import NOT_RUN
from manage.installation.upgrade_check.supported_releases import query_unsupported_releases
from manage.installation.upgrade_check.systemd_units import about_systemd_units
from manage.resources.operations.maintenance_end import steps_when_managed
from manage.state.status.conditions import cluster_of
from pengine.constants import CLONE
from pengine.working_set.cluster_model import Cluster, Node
from pengine.working_set.nodes import find_node
from stonith.host_mapping import may_fence

IDLE_MS = 15_000
SECONDS_MAX = 90
"""No agent runs after this time."""


def check_local_upgrade(backend: Backend) -> list[Finding]:
    """Return the findings, the most severe first. Raises Failure if the node is stopped, and CibError."""
    name, deadline = own_name(backend), time.monotonic() + SECONDS_MAX
    try:
        backend.client().wait_idle(IDLE_MS)
        document = Document.from_bytes(backend.read(), "the CIB")
        found = list(_findings(backend, document, name, deadline))
        if any(each.level == WRONG for each in found):  # A resource may have moved during the check.
            backend.client().wait_idle(IDLE_MS)
            if (current := Document.from_bytes(backend.read(), "the CIB")).root.items() != document.root.items():
                found = list(_findings(backend, current, name, deadline))
    except ClientError as error:
        return [
            Finding.of(UNSEEN, NOT_RUN, f"the upgrade check on {name} needs an idle cluster", error.text, node=name)
        ]
    if all(each.level == RISK for each in found):
        summary = f"version {VERSION} on {name} would not stop or move any resource"
        found.append(Finding.of(WELL, "upgrade.ok", summary, node=name))
    return by_severity(found)


def _findings(backend: Backend, document: Document, name: str, deadline: float) -> Iterator[Finding]:
    cluster = cluster_of(document, int(time.time()))
    if (node := find_node(cluster, name, name)) is None or not node.online:
        yield Finding.of(UNSEEN, NOT_RUN, f"the upgrade check needs {name} to be online", node=name)
        return
    directories = NodeDirectories.from_environment()
    if level := stored_level(directories):
        remedy = advise(LEVEL_ADVICE, "rm", str(directories.config / LEVEL_FILE), on=name)
        yield Finding.of(WRONG, "upgrade.compatibility-level", f"on {name}, {level}", remedy=remedy, node=name)
    if not node.is_remote_kind:  # A remote node neither schedules nor fences, and sees a filtered CIB.
        if unsupported := list(query_unsupported_releases(backend.client(), document, name)):
            yield from unsupported
            return  # The other checks assume the behaviour of 1.2.
        for error in next_boot_errors(directories, name):
            summary = f"the cluster software on {name} would not start"
            yield Finding.of(WRONG, "upgrade.cannot-start", summary, error, node=name)
        yield from _about_configuration(document)
        yield from about_user_access(document)
        yield from about_overlaps(document, lambda: cluster)
    yield from about_boot_addresses(document, node)
    yield from about_systemd_units(cluster, node)
    yield from about_agents(document, cluster, node, deadline)
    yield from _about_local_data(cluster, node, deadline)
    yield from about_default_monitors(cluster, node, deadline)


def _about_configuration(document: Document) -> Iterator[Finding]:
    for report in (*verify(document), *check_agents(WorkingCopy(document.root), None, whole=True)):
        if report.severity == "error" and report.code not in ("agent.missing", BMC_OWNERSHIP):
            level = WRONG if report.code.startswith("schema.") else RISK
            summary = "the installed version rejects a part of the configuration"
            yield Finding.of(level, "upgrade.configuration", summary, report.at(0).sentence())
    for fault in bmc_faults(document):
        name = fault.device.id
        summary = f"the installed version would not fence with {name}, because the device could reset the wrong node"
        yield Finding.of(
            WRONG, "upgrade.fence-device", summary, fault.cause, remedy=remedy_for(fault), resources=(name,)
        )
    yield from about_sbd_for_remote_nodes(document)
    for step in steps_when_managed(document):
        yield Finding.of(
            WRONG,
            "upgrade.placement",
            f"the installed version would {step.text}",
            remedy=advise("Show the scores", "crm_simulate", "-Ls"),
            resources=() if step.action == "fence" else (step.subject,),
        )


def about_sbd_for_remote_nodes(document: Document) -> Iterator[Finding]:
    """Yield a finding for each remote node that only an SBD device could fence in release 1.2."""
    fencing = devices_of(document, concurrent=True)
    for name in unreached_nodes(fencing, [], fenceable_nodes(document)):
        if any(name in each.excluded and may_fence(replace(each, excluded=()), name) for each in fencing.devices):
            summary = f"the installed version would not fence the remote node {name} with SBD"
            remedy = advise("Add a power fence device for the node", "crm cluster fence-setup")
            yield Finding.of(WRONG, "upgrade.fence-device", summary, remedy=remedy, node=name)


def _about_local_data(cluster: Cluster, node: Node, deadline: float) -> Iterator[Finding]:
    running = {each.base_id: each.outermost().id for each in node.running if each.top().kind < CLONE}
    for part in check_local_node(cluster, node, deadline, Scope(sorted(running))) if running else ():
        for name, facts in part.resources.items():
            if paths := [path for path, place in facts.data.items() if place == "local"]:
                yield Finding.of(
                    RISK,
                    "upgrade.local-data",
                    f"the installed version refuses a planned move of {name}",
                    f"its data in {printable(', '.join(paths))} would stay on {node.name}",
                    remedy=advise("Share, replicate or declare the data", "crm help", "manual", "applications"),
                    resources=(running[name],),
                )


def about_user_access(document: Document) -> Iterator[Finding]:
    """Yield a finding for each member of haclient, and each user with a role, who would lose full access."""
    if cluster_options(document).enable_acl:
        return
    targets = document.root.iterfind("configuration/acls/acl_target")
    for name in sorted({*_group_members(), *(each.get("name") or each.get("id", "") for each in targets)}):
        subject = Subject.local(name, groups_of(name))
        if acls_apply(document, subject) and role_of(document, subject) != ALL:
            yield Finding.of(
                RISK,
                "upgrade.user-access",
                f"with the installed version, {describe_access(document, subject)}",
                remedy=advise("To keep full access, assign that role", "crm cluster remote role", name, ALL),
            )


def _group_members() -> list[str]:
    try:
        return grp.getgrnam(GROUP).gr_mem
    except KeyError:
        return []
