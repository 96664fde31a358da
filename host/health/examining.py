"""Looking at all of a cluster at once: is it well?"""

from __future__ import annotations

import time
from collections.abc import Iterator

from crmd.client import ClientError, names_server
from host.health.database_replication import about_replication
from host.health.members_alike import compare, refused_nodes
from host.health.surroundings import about_surroundings
from host.joining.machine import addresses_of
from manage.actions.asking_devices import last_test
from manage.actions.editing import read_copy
from manage.actions.move_constraints import leftovers
from manage.actions.watchdog_fencing import watchdog_problems
from manage.backend import Backend
from manage.configuration.plan import standstills_of
from manage.configuration.verify import verify_cib
from manage.ground.remedy import Remedy, remedy
from manage.status.finding import REMEMBERED_S, RISK, UNSEEN, WELL, WRONG, Finding
from manage.status.health import FENCED, findings
from manage.status.live_parts import live_parts
from manage.status.model import ClusterStatus
from manage.status.not_running import names_to_explain
from manage.status.served import read_served


def examine(backend: Backend) -> tuple[ClusterStatus, list[Finding]]:
    """The status, and what is wrong now, would go wrong at the next failure, or is well. Raises BackendError."""
    data = backend.read()
    status = read_served(data)
    live = live_parts(backend)
    if live is not None:
        live.complete(status)
    tested = last_test(backend) if live is not None and status.summary.fencing_enabled else None
    machines, watchdogs = about_machines(backend) if live is not None else ([], [])
    found = findings(
        status,
        verify_cib(data),
        leftovers(read_copy(backend)),
        [*tested.consequences, *tested.bad_answers] if tested else [],
        standstills_of(data, names_to_explain(status)) if status.is_known else {},
        machines,
    )
    if watchdogs:
        found = [*(each for each in found if each != Finding(WELL, FENCED)), *watchdogs]
    if status.is_known:
        found += about_replication(status, data, is_live=live is not None)
    if live is not None and status.is_known and not names_server() and (more := about_surroundings(backend, found)):
        found = [*(each for each in found if each.text != MACHINES_WELL), *more]
    return status, sorted(found, key=lambda finding: (WRONG, RISK, UNSEEN, WELL).index(finding.level))


# What nodes run on, for whoever asks whether a cluster is well: links, disks, clocks, files, what was set aside.


MACHINES_WELL = "links, disks, clocks and files of the nodes are as they should be"


def about_machines(backend: Backend) -> tuple[list[Finding], list[Finding]]:
    """Query the nodes. Return the findings about machines and divergences, and the findings about watchdog fencing."""
    client = backend.client()
    begun = time.monotonic()
    try:
        if not client.state().dc:
            return [_unseen("there is no DC"), *_set_aside(backend)], []
        told = client.change_files(None, trial=True)
    except ClientError as error:
        return [_unseen(error.text), *_set_aside(backend)], []
    took_ms = round((time.monotonic() - begun) * 1000)
    refused = refused_nodes(told.members, told.off, addresses_of)
    found = [
        Finding(WRONG, f"node {finding.text}", Remedy("", (), finding.remedy), node=node)
        for node, finding in refused.items()
    ]
    found += [
        Finding(
            WRONG if subject.urgent else RISK,
            finding.text,
            Remedy("", (), finding.remedy) if finding.remedy else None,
        )
        for subject in compare(told.members, (), took_ms)
        for finding in subject.findings
    ]
    if not found and not told.off:  # of a node that is missing nobody has seen that
        found = [Finding(WELL, MACHINES_WELL)]
    watchdogs = [Finding(RISK, text) for text in watchdog_problems(backend.parsed(), told.members)]
    return [*found, *_set_aside(backend)], watchdogs


def _unseen(why: str) -> Finding:
    return Finding(UNSEEN, f"links, disks, clocks and files of the nodes were not looked at: {why}")


def _set_aside(backend: Backend) -> Iterator[Finding]:
    """A change that somebody made and that does not count: whoever made it should hear of it."""
    try:
        kept = backend.client().divergences()
    except ClientError:
        return
    for each in kept:
        if time.time() - each.kept_at < REMEMBERED_S:
            text = f"a configuration is kept aside on this node and does not count: {each.reason}"
            yield Finding(RISK, text, remedy("crm cib divergences", text="{} lists it"), each.kept_at)
