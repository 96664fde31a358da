"""Offers the recovery policy of new clusters to a cluster that lacks it."""

from __future__ import annotations

from collections.abc import Iterator

from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS, RECOVERY_POLICY
from cib.document import Document
from manage.common.suggested_fix import advise
from manage.configuration.sections import resource_default_names
from manage.status.health_finding import WELL, Finding


def about_recovery_policy(document: Document) -> Iterator[Finding]:
    """Yield the command that adds the missing defaults. This is only advice, so the check passes."""
    configuration = document.root.find("configuration")
    if configuration is None or configuration.find("resources/*") is None:
        return
    present = resource_default_names(configuration)
    if missing := tuple(name for name in RECOVERY_POLICY if name not in present):
        settings = (f"{name}={value}" for name, value in INITIAL_RESOURCE_DEFAULTS.items() if name not in present)
        instruction = "Move services that keep crashing, and retry those that failed everywhere"
        yield Finding.of(
            WELL,
            "configuration.no-recovery-policy",
            f"the optional recovery policy is not enabled (rsc_defaults has no {' or '.join(missing)})",
            remedy=advise(instruction, "crm configure rsc_defaults", *settings),
            facts={"missing": missing},
        )
