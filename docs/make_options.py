"""The page of all options, docs/user/options.md, made from the catalogue in cib/catalogue.

usage: .venv/bin/python -m docs.make_options

Cluster options, meta attributes of resources and attributes of operations stand there with the defaults that are in
force. Only the sentences between the tables are written here.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from pathlib import Path

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.catalogue.operation_attributes import OPERATION_ATTRIBUTES
from cib.catalogue.resource_meta import CLONE_META, DEVICE_META, GROUP_META, RESOURCE_META
from cib.catalogue.setting import Setting

PAGE = Path(__file__).parent / "user/options.md"
VALUES = {
    "boolean": "true, false",
    "duration": "duration",
    "timeout": "duration",
    "score": "score",
    "integer": "whole number",
    "nonnegative_integer": "whole number",
    "port": "port number",
    "percentage": "percentage",
    "time_of_day": "time, never",
    "string": "text",
    "version": "text",
}
"""What may be given for each kind of setting; a `select` has its words."""

BEGINNING = """\
# All options

This page is made from the list that the cluster itself uses. `crm configure verify` reports names and values that are
not in it.

- A **duration** is a number of seconds, or has a unit: `500ms`, `30s`, `2min`, `1h`, `PT1M30S`. A decimal part is cut
  off: write `1500ms`, not `1.5s`.
- A **score** is a whole number, `INFINITY` or `-INFINITY`.
- Where no **default** is named, nothing is set.
- What has no meaning here says "without effect here"; `crm configure` warns whoever sets it.
- Former names are still understood. Set an option by one of its names only: where both are set, the present one counts.
"""
CLUSTER = """\
## Cluster options

    crm configure property no-quorum-policy=freeze
    crm configure get-property no-quorum-policy         the value in force

[Fencing](fencing.md) and [Troubleshooting](troubleshooting.md) say when to change which.
"""
RESOURCES = """\
## Meta attributes of resources

    crm resource meta db set migration-threshold 3      for one resource
    crm configure rsc_defaults resource-stickiness=100  for all that do not say otherwise

What is set for a group or a clone holds for its members. The attributes `container-…` and `remote-…` belong to
[bundles](bundles.md) and [guest nodes](remote-nodes.md).
"""
OPERATIONS = """\
## Attributes of operations

    crm configure primitive db ocf:heartbeat:pgsql op monitor interval=10s timeout=30s on-fail=restart
    crm configure op_defaults timeout=60s               for all that do not say otherwise
    crm configure operations db                         what is in force for db, and what its agent advises

`interval`, `role` and `enabled` count only where an operation says them itself, not in `op_defaults`.
"""


def page() -> str:
    """The whole page."""
    return "\n".join(
        (
            BEGINNING,
            CLUSTER,
            table(CLUSTER_OPTIONS),
            RESOURCES,
            table(RESOURCE_META),
            "### Of clones\n",
            table(CLONE_META),
            "### Of groups\n",
            table(GROUP_META),
            "### Of fencing devices\n",
            table(DEVICE_META),
            OPERATIONS,
            table(OPERATION_ATTRIBUTES),
        )
    )


def table(settings: Iterable[Setting]) -> str:
    """A row for each setting that people may meet, by name."""
    shown = sorted((each for each in settings if not each.private), key=lambda each: each.name)
    return "\n".join(("| name | values | default | meaning |", "|---|---|---|---|", *map(row, shown), ""))


def row(setting: Setting) -> str:
    """The line of one setting."""
    values = ", ".join(setting.words) or VALUES[setting.kind]
    default = f"`{setting.default}`" if setting.default else ""
    return f"| `{setting.name}` | {values} | {default} | {meaning(setting)} |"


def meaning(setting: Setting) -> str:
    """What it is for, as sentences."""
    sentences = [setting.short[:1].upper() + setting.short[1:], setting.more]
    if setting.generated:
        sentences.append("The cluster writes it itself")
    if setting.deprecated:
        sentences.append("Deprecated")
    if setting.older:
        sentences.append(f"Former name: {', '.join(f'`{name}`' for name in setting.older)}")
    return " ".join(f"{sentence.removesuffix('.')}." for sentence in sentences if sentence)


def main() -> int:
    """Write the page."""
    PAGE.write_text(page())
    return 0


if __name__ == "__main__":
    sys.exit(main())
