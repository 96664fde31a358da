"""Looking at all of a cluster at once: is it well?"""

from __future__ import annotations

from crmd.client import names_server
from host.health.machines import MACHINES_WELL, about_machines
from host.health.surroundings import about_surroundings
from manage.actions.editing import read_copy
from manage.actions.fencing_test import last_test
from manage.actions.moving import leftovers
from manage.actions.replication import about_replication
from manage.backend import Backend
from manage.configuration.plan import standstills_of
from manage.configuration.verify import verify_cib
from manage.status.finding import RISK, UNSEEN, WELL, WRONG, Finding
from manage.status.health import findings
from manage.status.idle_resources import names_to_explain
from manage.status.live_parts import live_parts
from manage.status.model import ClusterStatus
from manage.status.served import read_served


def examine(backend: Backend) -> tuple[ClusterStatus, list[Finding]]:
    """The status, and what is wrong now, would go wrong at the next failure, or is well. Raises BackendError."""
    data = backend.read()
    status = read_served(data)
    live = live_parts(backend)
    if live is not None:
        live.complete(status)
    tested = last_test(backend) if live is not None and status.summary.fencing_enabled else None
    found = findings(
        status,
        verify_cib(data),
        leftovers(read_copy(backend)),
        [*tested.consequences, *tested.bad_answers] if tested else [],
        standstills_of(data, names_to_explain(status)) if status.is_known else {},
        about_machines(backend) if live is not None else (),
    )
    if status.is_known:
        found += about_replication(status, data, is_live=live is not None)
    if live is not None and status.is_known and not names_server() and (more := about_surroundings(backend, found)):
        found = [*(each for each in found if each.text != MACHINES_WELL), *more]
    return status, sorted(found, key=lambda finding: (WRONG, RISK, UNSEEN, WELL).index(finding.level))
