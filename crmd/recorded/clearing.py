"""What goes from the CIB when failures of a resource are forgotten, or all that is known of it (pure functions).

The policy engine asks for the first (`clear_failcount`) where failures no longer tell anything: a parameter was
corrected, or failure-timeout is over. The recorded failure by itself can keep the resource off a node (an agent said
"not configured" or "not installed"), so that it would never be tried again.
"""

from __future__ import annotations

from cib.configuration import bundle_parts, primitives_within, resources
from cib.requests import Request
from cib.status import delete_history_entry
from cib.values.attribute_names import base_name, scores_of
from crmd.recorded.cib_view import CibView


def forget_last_failure(cib: CibView, node: str, resource: str) -> list[Request]:
    """Delete the failure of a resource that is kept in the history of a node; nothing where none is.

    Where a monitor failed and nothing was done about it, the whole history goes, so that the resource is looked for:
    the result before would say that all is well, and the monitor tells only what is new.
    """
    requests: list[Request] = []
    for name in dict.fromkeys((resource, base_name(resource))):
        history = cib.history(node, name)
        failure = next((entry for entry in history if entry.entry == f"{name}_last_failure_0"), None)
        if failure is None:
            continue
        later = any(not entry.interval_ms and entry.call_id > failure.call_id for entry in history)
        if failure.interval_ms and not later:
            requests += cib.erase_for_probe(node, name)
        else:
            requests.append(delete_history_entry(cib.id_of(node), name, failure.entry))
    return requests


def forget_resource(cib: CibView, node: str, resource: str) -> list[Request]:
    """Delete the history of a resource on a node.

    Of one that is no longer configured the fail counts and promotion scores go as well: they would be taken for those
    of the next resource of that name.
    """
    requests = cib.delete_resource_history(node, resource)
    if is_configured(cib, resource):
        return requests
    scores = cib.delete_transient(node, scores_of(cib.transient(node), resource))
    return [*requests, *cib.clear_failures(node, resource), *scores]


def is_configured(cib: CibView, resource: str) -> bool:
    """Say whether there is a primitive of this name, which may be that of an instance."""
    return base_name(resource) in configured_names(cib)


def configured_names(cib: CibView) -> set[str]:
    """Those of all primitives, with those that the cluster makes for guests and bundles."""
    made = (name for parts in bundle_parts(cib.document).values() for name in parts)
    return {*(entry.id for entry in resources(cib.document)), *cib.remote_nodes(), *made}


def names_within(cib: CibView, resource: str) -> set[str]:
    """The primitives of a group, clone or bundle at any depth, and the connections of guests that run in them."""
    names = primitives_within(cib.document, resource)
    return {
        *names,
        *(name for name, remote in cib.remote_nodes().items() if remote.launcher in (resource, *names)),
        *bundle_parts(cib.document).get(resource, ()),
    }
