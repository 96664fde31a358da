"""Declares in the CIB that remote nodes, guests or bundles are in use, to keep older releases from acting as DC.

An older DC would not know about the resources on those nodes and would start them again. However, it cannot write to a
CIB with a newer feature set, and it never schedules before it has recorded its members. The declaration is therefore a
newer feature set. It is stored on disk with the configuration, so it also protects against a downgraded node.
"""

from __future__ import annotations

from cib.requests import Request
from cib.values.parameter_digests import FEATURE_SET, WITH_REMOTE_NODES
from crmd.recorded.cib_view import CibView


def is_declared(cib: CibView) -> bool:
    """Return whether the CIB declares that remote nodes, guests or bundles are in use."""
    return cib.document.root.get("crm_feature_set") == WITH_REMOTE_NODES


def declare(*, in_use: bool) -> list[Request]:
    """Return the request that adds or removes the declaration that remote nodes are in use."""
    return [Request("modify", xml=f'<cib crm_feature_set="{WITH_REMOTE_NODES if in_use else FEATURE_SET}"/>'.encode())]
