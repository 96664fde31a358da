"""The document's word that remote nodes, guests or bundles are in use (pure functions).

A released member knows nothing of what runs there, and as DC would start it again. But it accepts no change of a
document whose feature set is beyond its own, and decides nothing before it has recorded its members. So the word is
such a feature set. As a part of the configuration it is on the disks, also of a node that gets the old version again.
"""

from __future__ import annotations

from cib.requests import Request
from cib.values.parameter_digests import FEATURE_SET, WITH_REMOTE_NODES
from crmd.recorded.cib_view import CibView


def is_declared(cib: CibView) -> bool:
    """Whether the document says so."""
    return cib.document.root.get("crm_feature_set") == WITH_REMOTE_NODES


def declare(*, in_use: bool) -> list[Request]:
    """Let it say so, or no longer."""
    return [Request("modify", xml=f'<cib crm_feature_set="{WITH_REMOTE_NODES if in_use else FEATURE_SET}"/>'.encode())]
