"""The services of the simulated cluster and their dependencies, stated independently of the scheduler."""

from __future__ import annotations

from collections.abc import Iterable

from lab.simulator.bundles import BUNDLED, CLONED
from lab.simulator.checks.resources import promotion_of
from lab.simulator.scenario import LAUNCHER, MOVABLE
from lrmd.messages import inner_name
from tests.drivers.simulator.combined.layout import BUNDLE, CLONE, GROUP

CHECKED, CHECK = "proxy", "check"
"""A service that must not run where this node attribute is 0."""
RULE = (
    f'<rsc_location id="checked" rsc="{CHECKED}"><rule id="checked-rule" score="-INFINITY">'
    f'<expression id="checked-value" attribute="{CHECK}" operation="eq" value="0"/></rule></rsc_location>'
)
_NEEDED = {"ip": GROUP, MOVABLE: GROUP, promotion_of(CLONED): CLONE, promotion_of(BUNDLED): BUNDLE}
_DEPENDENTS = {CLONE: "vip", BUNDLE: "front", LAUNCHER: "cinder"}


def service_of(instance: str) -> str:
    """Return the service to which an active resource or a promoted role belongs."""
    name = inner_name(instance)[0]
    return BUNDLE if "-podman-" in name else _NEEDED.get(name) or _NEEDED.get(promotion_of(name), name)


def is_needed(instance: str) -> bool:
    """Return whether the service is down without this instance. A replica is needed only in its promoted role."""
    return instance in _NEEDED or service_of(instance) == instance


def with_dependents(services: Iterable[str]) -> set[str]:
    """Return the services together with those that must stop when they do."""
    return {each for name in services for each in (name, _DEPENDENTS.get(name, name))}
