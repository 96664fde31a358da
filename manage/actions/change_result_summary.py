"""Summarise the effects of a change: failed operations, fenced nodes and the new state of affected services."""

from __future__ import annotations

import time
from collections.abc import Collection

from msgspec import Struct

from manage.cib_backend import Backend
from manage.status.controller_status import query_controller_status
from manage.status.model import FailureView
from manage.status.service_status import read_status_with_services
from manage.status.service_text import headline
from pengine.explain.availability_types import Service, failure_description

SERVICES_MAX = 20
"""The maximum number of healthy services to list. The rest are only counted."""


class StateBeforeChange(Struct, frozen=True):
    """The CIB as it was before a change. It is parsed only when a comparison is needed."""

    data: bytes
    at: int

    @classmethod
    def now(cls, backend: Backend) -> StateBeforeChange:
        """Capture the current CIB. Raises BackendError."""
        return cls(backend.read(), int(time.time()))


class ChangeOutcome(Struct, frozen=True):
    """Messages that describe the effects of a change, grouped by severity."""

    mishaps: list[str]
    """Unexpected results: failed operations, fenced nodes, and resources that did not start as predicted."""
    unserved: list[str]
    """Failed monitors, and services that are now down or waiting. The preview may have predicted the latter."""
    others: list[str]


def outcome(backend: Backend, before: StateBeforeChange, promised: Collection[str] = ()) -> ChangeOutcome:
    """Compare the cluster with its state before a change. Raises BackendError or CibError.

    `promised` lists the primitives that were predicted to run.
    """
    then, now = read_status_with_services(before.data, before.at), read_status_with_services(backend.parsed())
    if (live := query_controller_status(backend)) is not None:
        live.merge_into(now)
    known = {(each.node, each.key, each.call) for each in then.failures}
    failed = [each for each in now.failures if (each.node, each.key, each.call) not in known]
    fencings = [each for each in live.fencing if each.why and each.asked >= before.at] if live is not None else []
    lost = {each.name for each in then.nodes if each.unclean}
    fencings = [each for each in fencings if each.target not in lost]
    mishaps = [_describe_failure(each) for each in failed if not each.interval_ms]
    mishaps += (f"{each.target} {each.state.verb} fenced: {each.why}" for each in reversed(fencings))
    earlier = {each.name: _gist(each) for each in then.services}
    touched = {each.resource.partition(":")[0] for each in failed}
    broken = [each for each in now.services if any(part.name in promised and not part.nodes for part in each.parts)]
    broken = [each for each in broken if each.state in ("down", "waits")]
    mishaps += [headline(each, now.summary.updated) for each in broken]
    changed = [
        each
        for each in now.services
        if each not in broken
        and (earlier.get(each.name) != _gist(each) or not touched.isdisjoint(part.name for part in each.parts))
    ]
    unserved = [headline(each, now.summary.updated) for each in changed if each.state in ("down", "waits")]
    others = [headline(each, now.summary.updated) for each in changed if each.state not in ("down", "waits")]
    if len(others) > SERVICES_MAX:
        others[SERVICES_MAX:] = [f"{len(others) - SERVICES_MAX} more services have changed; see 'crm status services'"]
    noticed = [_describe_failure(each) for each in failed if each.interval_ms]
    return ChangeOutcome(list(dict.fromkeys(mishaps)), [*noticed, *unserved], others)


def _describe_failure(failure: FailureView) -> str:
    task = "probe" if (failure.task, failure.interval_ms) == ("monitor", 0) else failure.task
    reason = failure_description(failure.reason, failure.rc, failure.status_code)
    return f"{task} of {failure.resource} failed on {failure.node}: {reason}"


def _gist(service: Service) -> tuple[str, str]:
    return service.state, service.text
