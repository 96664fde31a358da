"""The names of the CIB's sections. Tools need them at startup, so this module imports nothing."""

from __future__ import annotations

CONFIGURATION_SECTIONS = (
    "crm_config",
    "nodes",
    "resources",
    "constraints",
    "rsc_defaults",
    "op_defaults",
    "acls",
    "fencing-topology",
    "tags",
    "alerts",
)
SECTIONS = frozenset({"configuration", "status", *CONFIGURATION_SECTIONS})
"""Names that a request may give as its section, besides `cib` and `all` for the whole document."""
