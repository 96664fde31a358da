"""Show the effective operations of primitives, and return their timeouts to the advised values."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from cib.tree.xml import Element, children
from cib.values.scalars import interval_ms_or
from ipc.operation_advice import BUILT_IN_TIMEOUT_S, TIMED_ACTIONS, Advice, advised_timeout_ms, agent_key, parse_advice
from lrmd.agent_metadata import InvalidMetadata, describe
from lrmd.exit_code_mapping import SCRIPTS
from lrmd.unit_advice import SCRIPT_ADVICE, USUAL_UNIT_ADVICE
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.agents.metadata import metadata_text
from pengine.constants import PRIMITIVE
from pengine.local_timezone import process_zone
lazy from pengine.document.cluster_state import OperationDefinition
lazy from pengine.status.cluster import read_cluster
lazy from pengine.unpack import unpack_once
lazy from pengine.working_set.cluster_model import Cluster, Resource
lazy from pengine.working_set.default_operations import advice_for, default_monitors
lazy from pengine.working_set.operation_settings import find_action_operation, operation_meta


class OperationTimeout(Struct, frozen=True):
    """The effective timeout of an operation. Times are written as in the configuration, such as `20s`."""

    task: str
    interval: str
    timeout: str
    origin: str
    """`configured`, `op_defaults`, `advised` or `built in`."""
    advised: str | None
    """The timeout that the agent or unit advises, but at least the built-in one."""
    role: str = ""
    is_default_monitor: bool = False
    """Whether the cluster has added this monitor."""
    is_enabled: bool = True

    @property
    def line(self) -> str:
        """The timeout as a line of text."""
        every = f" every {self.interval}" if interval_ms_or(self.interval) else ""
        name = f"{'default ' * self.is_default_monitor}{self.task}{every}{f' when {self.role}' * bool(self.role)}"
        if not self.is_enabled:
            return f"{name}: disabled"
        is_short = interval_ms_or(self.timeout) < interval_ms_or(self.advised)
        return f"{name}: timeout {self.timeout} ({self.origin}){f'; the default is {self.advised}' * is_short}"


def operation_timeouts(copy: WorkingCopy, names: Sequence[str]) -> dict[str, list[OperationTimeout]]:
    """List the operations of each primitive as the scheduler determines them.

    This node supplies the advice that no node has reported yet. Raises LanguageError if a name is not a primitive.
    """
    reported, primitives = _model(copy, names)
    agents = {agent_key(each.standard, each.provider, each.type): each for each in primitives.values()}
    advice = {key: found for key, each in agents.items() if (found := _advice(reported, each)) is not None}
    cluster = read_cluster(replace(reported.state, advice=advice), reported.now)
    return {
        name: list(_timeouts(copy, cluster, cluster.by_id[primitives[name].id])) if name in primitives else []
        for name in names
    }


def _model(copy: WorkingCopy, names: Sequence[str]) -> tuple[Cluster, dict[str, Resource]]:
    """Return the scheduler's model of the pending configuration, and one instance of each primitive that it can run."""
    known = copy.names("primitive")
    if unknown := sorted(set(names).difference(known)):
        raise LanguageError("", f"there is no primitive '{unknown[0]}'{did_you_mean(unknown[0], known)}")
    state = unpack_once(copy.cib, process_zone(), as_run=True, status_of=unpack_once(copy.base))
    cluster, wanted = read_cluster(replace(state, node_status=()), int(time.time())), set(names)
    found = (each for each in cluster.by_id.values() if each.kind == PRIMITIVE and each.base_id in wanted)
    return cluster, {each.base_id: each for each in found}


def _advice(cluster: Cluster, resource: Resource) -> Advice | None:
    """Return the reported advice, or else the advice on this node. Return None if the agent is not installed."""
    if (reported := advice_for(cluster, resource)) is not None:
        return reported
    if resource.standard in ("systemd", "service", *SCRIPTS):
        return parse_advice(SCRIPT_ADVICE if resource.standard in SCRIPTS else USUAL_UNIT_ADVICE)
    if resource.is_connection:
        return {}  # No agent runs.
    if (text := metadata_text(resource.standard, resource.provider or "", resource.type)) is not None:
        with suppress(InvalidMetadata):
            return parse_advice(describe(text.decode(errors="replace")).traits.advice or "")
    return None


def _timeouts(copy: WorkingCopy, cluster: Cluster, resource: Resource) -> Iterator[OperationTimeout]:
    usual = ("start", "stop", *(("promote", "demote") if resource.top().settings.promotable else ()))
    operations: list[tuple[str, OperationDefinition | None]] = [(each.name, each) for each in resource.operations]
    operations += [(task, None) for task in usual if find_action_operation(resource, "", task, 0) is None]
    advice, general = advice_for(cluster, resource), general_timeout(copy)
    for task, operation in operations:
        attributes, interval_ms = (operation.attributes, operation.interval_ms) if operation else ({}, 0)
        timeout_ms = int(operation_meta(cluster, resource, task, interval_ms, operation, None)["timeout"])
        default_ms = advised_timeout_ms(advice or {}, task)
        if interval_ms_or(attributes.get("timeout")) == timeout_ms:
            timeout, origin = attributes["timeout"], "configured"
        elif interval_ms_or(general) == timeout_ms:
            timeout, origin = general, "op_defaults"
        elif timeout_ms != default_ms:  # from an attribute set, or the timeout of a probe's recurring monitor
            timeout, origin = _duration(timeout_ms), "configured"
        else:
            timeout, origin = _duration(timeout_ms), "advised" if timeout_ms > BUILT_IN_TIMEOUT_S * 1000 else "built in"
        is_default = operation in default_monitors(resource)
        yield OperationTimeout(
            task,
            _duration(interval_ms) if is_default else attributes.get("interval", "0"),
            timeout,
            origin,
            None if advice is None else _duration(default_ms),
            attributes.get("role", ""),
            is_default,
            operation is None or operation.enabled,
        )


def _duration(milliseconds: int) -> str:
    return f"{milliseconds}ms" if milliseconds % 1000 else f"{milliseconds // 1000}s"


def general_timeout(copy: WorkingCopy) -> str:
    """Return the timeout in `op_defaults`, or an empty string."""
    pairs = copy.root.iterfind("op_defaults/meta_attributes/nvpair[@name='timeout']")
    return next((pair.get("value", "") for pair in pairs), "")


def apply_advised_timeouts(copy: WorkingCopy, names: Sequence[str]) -> None:
    """Remove the timeouts of primitives, so that the advice applies. Raises LanguageError.

    The advice is written into the configuration only if the cluster would otherwise use a shorter timeout.
    """
    cluster, primitives = _model(copy, names)
    general_ms = interval_ms_or(general_timeout(copy))
    for name, resource in primitives.items():
        element, advice = copy.find(name), _advice(cluster, resource)
        if element is None or advice is None:
            raise LanguageError(
                "", f"cannot read the recommended timeouts of '{name}': its agent is not installed on this node"
            )
        for task in TIMED_ACTIONS:
            default_ms = general_ms or advised_timeout_ms(advice_for(cluster, resource) or {}, task)
            advised_ms = advised_timeout_ms(advice, task)
            _set_timeout(copy, element, task, _duration(advised_ms) if advised_ms > default_ms else "")


def _set_timeout(copy: WorkingCopy, primitive: Element, task: str, timeout: str) -> None:
    section = next((child for child in children(primitive) if child.tag == "operations"), None)
    found = [] if section is None else [each for each in children(section) if each.get("name") == task]
    for operation in found:
        if timeout:
            copy.document.set_attribute(operation, "timeout", timeout)
        elif "timeout" in operation.attrib:
            copy.document.remove_attribute(operation, "timeout")
    if timeout and not found and task in ("start", "stop"):
        section = copy.document.add(primitive, "operations") if section is None else section
        attributes = {"name": task, "timeout": timeout, "interval": "0", "id": f"{primitive.get('id')}-{task}-0"}
        copy.document.add(section, "op", attributes)
