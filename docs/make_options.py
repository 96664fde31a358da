"""Renders docs/user/options.md from the option catalogue. `docs.make_reference` writes the page."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.catalogue.operation_attributes import OPERATION_ATTRIBUTES
from cib.catalogue.option_definition import Setting
from cib.catalogue.resource_meta import CLONE_META, DEVICE_META, GROUP_META, RESOURCE_META

PAGE = Path(__file__).parent / "user/options.md"
VALUES = {
    "boolean": "true, false",
    "duration": "duration",
    "timeout": "duration",
    "score": "score",
    "integer": "integer",
    "nonnegative_integer": "integer",
    "port": "port number",
    "percentage": "percentage",
    "time_of_day": "time, never",
    "string": "text",
    "version": "text",
}
"""The accepted values for each kind of setting. A `select` lists its own."""

BEGINNING = """\
# Options reference

This page lists the cluster options, resource meta attributes and operation attributes, with their defaults.
Names must match exactly: the cluster ignores `is_managed`. A commit, `crm configure verify` and `crm cluster health`
warn about misspelt or misplaced names and invalid values. A commit rejects a new misspelt name. Custom meta attributes
and operation parameters are allowed.

- A **duration** is a number of seconds, or a number with a unit: `500ms`, `30s`, `2min`, `1h` or `PT1M30S`. Decimal
  places are rejected, so write `1500ms` instead of `1.5s`.
- A **score** is an integer, `INFINITY` or `-INFINITY`.
- An option without a listed **default** is unset by default.
- Some Pacemaker options are accepted but have no effect. `crm configure` warns when you set such an option.
- Former option names still work. If an option is set under both names, the current name takes precedence.
"""
CLUSTER = """\
## Cluster options

```sh
crm configure property no-quorum-policy=freeze
crm configure get-property no-quorum-policy  # prints the effective value
```
"""
RESOURCES = """\
## Resource meta attributes

```sh
crm resource meta db set migration-threshold 3      # for one resource
crm configure rsc_defaults resource-stickiness=100  # the default for all resources
```

The members of a group or clone inherit its meta attributes. The attributes `container-…` and `remote-…` apply to
[bundles](bundles.md) and [guest nodes](remote-nodes.md).
"""
OPERATIONS = """\
## Operation attributes

```sh
crm configure operations db              # prints the effective timeouts and monitors
crm configure op_defaults on-fail=block  # a default for all operations
```

`interval`, `role` and `enabled` must be set on the operation itself. They have no effect in `op_defaults`.
"""


def page() -> str:
    return "\n".join(
        (
            BEGINNING,
            CLUSTER,
            table(CLUSTER_OPTIONS),
            RESOURCES,
            table(RESOURCE_META),
            "### Clone meta attributes\n",
            table(CLONE_META),
            "### Group meta attributes\n",
            table(GROUP_META),
            "### Fence device meta attributes\n",
            table(DEVICE_META),
            OPERATIONS,
            table(OPERATION_ATTRIBUTES),
        )
    )


def table(settings: Iterable[Setting]) -> str:
    """Return a table of the public settings, sorted by name."""
    shown = sorted((each for each in settings if not each.private), key=lambda each: each.name)
    return "\n".join(("| Name | Values | Default | Description |", "|---|---|---|---|", *map(row, shown), ""))


def row(setting: Setting) -> str:
    values = ", ".join(setting.words) or VALUES[setting.kind]
    default = f"`{setting.default}`" if setting.default else ""
    return f"| `{setting.name}` | {values} | {default} | {meaning(setting)} |"


def meaning(setting: Setting) -> str:
    """Return the setting's description as complete sentences."""
    sentences = [setting.short[:1].upper() + setting.short[1:], setting.more]
    if setting.generated:
        sentences.append("The cluster sets this option automatically")
    if setting.deprecated:
        sentences.append("Deprecated")
    if setting.older:
        sentences.append(f"Former name: {', '.join(f'`{name}`' for name in setting.older)}")
    return " ".join(f"{sentence.removesuffix('.')}." for sentence in sentences if sentence)
