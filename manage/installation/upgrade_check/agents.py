"""Tries the installed built-in agents on this node. Other agents do not change with Pacekeeper, and are not run."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import suppress

from msgspec.structs import replace

from cib.document import Document
from cib.values.attribute_names import base_name
from ipc.access.secret_masking import MASK
from lrmd.agent_environment import exit_reason
from lrmd.classes.agent_class import AgentNotFound, Launch
from lrmd.exit_code_names import CODE_WORDS
from manage.common.suggested_fix import advise
from manage.configuration.checks.virtual_ip_check import virtual_ips
from manage.health.findings.health_finding import RISK, UNSEEN, WRONG, Finding
from manage.installation.upgrade_check.on_nodes import NOT_RUN
from manage.resources.agents.agent_process import finder
from manage.resources.agents.manual_operations import operation_on
from manage.state.status.stopped_resources import listed
from ocf.agent import Exit
from ocf.lib.configured_addresses import static_addresses
from ocf.lib.trial_run import try_probe, try_start
from pengine.constants import PRIMITIVE, STOPPED
from pengine.transition.action_attributes import add_resource_meta
from pengine.working_set.cluster_model import Cluster, Node, Resource

_AGENT_S = 15.0
_INACTIVE = (Exit.NOT_RUNNING, Exit.NOT_INSTALLED, Exit.ARGS)
"""The probe results that the scheduler treats as stopped."""


def about_agents(document: Document, cluster: Cluster, node: Node, deadline: float) -> Iterator[Finding]:
    """Report the resources that the agents would reject, or find in another state. `deadline` is a monotonic time."""
    skipped = []
    for primitive in _primitives(document, cluster, node):
        try:
            with suppress(AgentNotFound):  # The running version cannot run this resource here either.
                yield from _try_agent(cluster, primitive, node, deadline)
        except TimeoutError:
            skipped.append(primitive.base_id)
    if skipped:
        summary = f"the upgrade check of {listed(skipped)} on {node.name} did not finish"
        yield Finding.of(UNSEEN, NOT_RUN, summary, "an agent crashed or timed out", node=node.name)


def _primitives(document: Document, cluster: Cluster, node: Node) -> list[Resource]:
    """Return the healthy primitives that run on the node, and one instance of the others that were probed there."""
    histories = document.root.xpath("status/node_state[@uname=$name]/lrm/*/lrm_resource", name=node.name)
    inactive = {base_name(each.get("id", "")) for each in histories} - {each.base_id for each in node.running}
    others = {each.base_id: each for each in cluster.by_id.values() if each.base_id in inactive}
    return [
        each
        for each in (*node.running, *others.values())
        if each.kind == PRIMITIVE and each.standard == "ocf" and each.type != "remote"
        if not (each.removed or each.found.failed)
    ]


def _try_agent(cluster: Cluster, primitive: Resource, node: Node, deadline: float) -> Iterator[Finding]:
    name, is_running = primitive.base_id, node in primitive.found.running_on

    def failure(action: str, *expected: int) -> str:
        operation = operation_on(cluster, primitive, action, node)
        add_resource_meta(operation.meta, primitive)
        launch = finder().prepare(replace(operation, resource=primitive.id if primitive.settings.unique else name))
        if not (isinstance(launch, Launch) and launch.module) or MASK in operation.parameters.values():
            return ""
        trial, limit_s = try_start if action == "start" else try_probe, min(_AGENT_S, deadline - time.monotonic())
        if limit_s <= 0 or (outcome := trial(launch.module, launch.environment, limit_s)) is None:
            raise TimeoutError
        code, errors = outcome
        return "" if code in expected else exit_reason(errors) or f"the agent returns '{CODE_WORDS.get(code, code)}'"

    rejection = failure("start", Exit.OK, Exit.NOT_INSTALLED)
    # The probe of a promotable resource sets promotion scores, which must not race with the cluster's own monitor.
    is_probed = not primitive.top().settings.promotable
    if is_probed and (difference := failure("monitor", *((Exit.OK,) if is_running else _INACTIVE))):
        level, code, cause = WRONG, "upgrade.probe", rejection or difference
        summary = f"{name} would no longer count as {'running' if is_running else 'stopped'} on {node.name}"
    elif rejection:
        level, code, cause = RISK if primitive.settings.target_role == STOPPED else WRONG, "upgrade.start", rejection
        summary = f"the next start of {name} on {node.name} would fail"
    else:
        return
    remedy = advise("Correct the node or the resource before the restart", "crm configure edit", name)
    yield Finding.of(level, code, summary, cause, remedy=remedy, resources=(name,), node=node.name)


def about_boot_addresses(document: Document, node: Node) -> Iterator[Finding]:
    """Report the virtual IPs that this node also adds at boot."""
    resources = virtual_ips(document.root)
    for each in static_addresses():
        if each.ip in resources and each.interface != "lo":
            yield Finding.of(
                RISK,
                "upgrade.boot-address",
                f"the virtual IP {each.ip} of {resources[each.ip]} is also in {each.file} on {node.name}",
                "a reboot of that node would interrupt or stop the service",
                remedy=advise("Remove the address from that file, without restarting the network"),
                resources=(resources[each.ip],),
                node=node.name,
            )
