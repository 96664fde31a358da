"""Digests of operation parameters, used to detect that a resource's definition has changed.

The controller records them in the operation history, and the scheduler compares them with the current configuration.
Both use this module, which also matches the digests that Pacemaker writes.

Source: Pacemaker's operation digests (feature set 3.x, MD5 of a canonical `parameters` element).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cib.values.scalars import compare_versions

try:
    # Use hashlib's built-in fallback. Loading OpenSSL takes longer than computing all digests of a small cluster.
    from _md5 import md5  # type: ignore[import-not-found]
except ImportError:
    from hashlib import md5

_CONTROL_REFERENCES = {chr(code): f"&#x{code:02X};" for code in (*range(0x20), 0x7F)}
_ESCAPES = str.maketrans({"<": "&lt;", ">": "&gt;", "&": "&amp;", '"': "&quot;", **_CONTROL_REFERENCES})
FEATURE_SET = "3.20.5"
"""The Pacemaker feature set that Pacekeeper implements."""

WITH_REMOTE_NODES = "3.20.5.1"
"""The feature set of a CIB with remote nodes, guests or bundles, which release 1.2 needs. No higher one is accepted."""

SECURE_DIGEST_SINCE = "3.16.0"
"""First feature set in which secure digests cover the same names as full ones."""

_NEVER_HASHED = frozenset({"id", "crm_feature_set", "op-digest", "on_node", "on_node_uuid", "pcmk_external_ip"})
_META_PREFIX = "CRM_meta_"
_TIMEOUT = "CRM_meta_timeout"
_FENCING_FRAMEWORK = frozenset(
    {
        "provides",
        "stonith-timeout",
        "pcmk_action_limit",
        "pcmk_delay_base",
        "pcmk_delay_max",
        "pcmk_host_argument",
        "pcmk_host_check",
        "pcmk_host_list",
        "pcmk_host_map",
    }
)
DEFAULT_SECRETS = ("passwd", "password", "user")
"""Parameters that count as secret where an agent's metadata is not known."""


def filter_parameters(attributes: Mapping[str, str], interval_ms: int) -> dict[str, str]:
    """Return the attributes of an action that its digest covers.

    Meta attributes are excluded, except for the timeout of a recurring operation.
    """
    kept: dict[str, str] = {}
    for name, value in attributes.items():
        if name in _NEVER_HASHED:
            continue
        if name.startswith(_META_PREFIX) and not (interval_ms and name == _TIMEOUT):
            continue
        kept[name] = value
    return kept


def digest_parameters(parameters: Mapping[str, str]) -> str:
    """Return the digest of the parameters, whatever their order."""
    parts = [" <parameters"]
    parts.extend(f' {name}="{parameters[name].translate(_ESCAPES)}"' for name in sorted(parameters))
    parts.append("/>\n")
    digest: str = md5("".join(parts).encode(), usedforsecurity=False).hexdigest()
    return digest


def operation_digest(attributes: Mapping[str, str], interval_ms: int) -> str:
    """Return `op-digest`, the digest of all parameters of an operation."""
    return digest_parameters(filter_parameters(attributes, interval_ms))


def restart_digest(attributes: Mapping[str, str], interval_ms: int, names: Collection[str] | None) -> str:
    """Return `op-restart-digest`, the digest of the parameters whose change requires a restart.

    `names` comes from `op-force-restart`. None selects all parameters.
    """
    parameters = filter_parameters(attributes, interval_ms)
    if names is not None:
        parameters = {name: value for name, value in parameters.items() if name in names}
    return digest_parameters(parameters)


def secure_digest(
    attributes: Mapping[str, str],
    interval_ms: int,
    secrets: Collection[str],
    *,
    feature_set: str = FEATURE_SET,
    fence_device: bool = False,
) -> str:
    """Return `op-secure-digest`, the digest of the parameters that are not secret."""
    parameters = filter_parameters(attributes, interval_ms)
    old_rules = compare_versions(feature_set, SECURE_DIGEST_SINCE) < 0
    kept = {
        name: value
        for name, value in parameters.items()
        if name not in secrets
        and not (old_rules and (name == _TIMEOUT or (fence_device and _is_fencing_framework(name))))
    }
    return digest_parameters(kept)


def _is_fencing_framework(name: str) -> bool:
    if name in _FENCING_FRAMEWORK:
        return True
    return name.startswith("pcmk_") and name.endswith(("_action", "_timeout", "_retries"))
