"""`crm_resource --digests`: compute the parameter digests that an operation would record in the history."""

from __future__ import annotations

import sys
from collections.abc import Collection

from cib.values.parameter_digests import DEFAULT_SECRETS, digest_parameters, filter_parameters
from crmsh.invocation.tool_runner import ToolCall
from ipc import exit_codes
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.option_parser import named_values
from manage.resources.agents.manual_operations import operation_of, primitive_of
from pengine.working_set.nodes import find_node

_WORDS = {"all": "all parameters", "nonprivate": "non-private parameters", "nonreloadable": "non-reloadable parameters"}


def digests(call: ToolCall, backend: Backend) -> int:
    """Print the digests of a resource's parameters on a node. Raises Failure."""
    given = call.given
    name, node = given.get("resource"), given.get("node")
    if not node:
        raise Failure(exit_codes.USAGE, "--digests needs a node (-N)")
    data = backend.read()
    operation = operation_of(data, name, "start", node)
    overrides = named_values(given.words)
    interval = overrides.get("CRM_meta_interval") or "0"
    if not is_number(interval):
        raise Failure(exit_codes.USAGE, f"CRM_meta_interval={interval}: expected a number of milliseconds")
    interval_ms = int(interval)
    values = {**operation.parameters, **operation.meta, **overrides}
    counted = filter_parameters(values, interval_ms)
    own = {each: value for each, value in counted.items() if not each.startswith("CRM_meta_")}
    secret, restarting = _recorded(data, name, node)
    found = {"all": counted, "nonprivate": {each: value for each, value in own.items() if each not in secret}}
    if restarting is not None:
        found["nonreloadable"] = {each: value for each, value in own.items() if each in restarting}
    if not call.as_xml:
        sys.stdout.write("".join(f"{digest_parameters(of)} ({_WORDS[kind]})\n" for kind, of in found.items()))
        return exit_codes.OK
    listed = call.root.add("digests", resource=name, node=node, task="start", interval=f"{interval_ms}ms")
    for kind, of in found.items():
        listed.add("digest", type=kind, hash=digest_parameters(of)).add("parameters").attributes.update(of)
    return exit_codes.OK


def _recorded(data: bytes, name: str, node: str) -> tuple[Collection[str], Collection[str] | None]:
    """Return two lists of parameter names from a resource's last start on a node: the private parameters, and those
    that need a restart when changed.

    If nothing is recorded, return the default private names and None.
    """
    cluster, resource = primitive_of(data, name)
    where = find_node(cluster, node, node)
    history = cluster.history(resource.base_id, where.name_lower) if where is not None else None
    for entry in history.entries if history is not None else ():
        if entry.force_restart is not None:
            return (entry.secure_parameters or "").split(), entry.force_restart.split()
    return DEFAULT_SECRETS, None
