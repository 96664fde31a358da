"""A cluster with every type of constraint, and a month of incidents, for the graph and chart tests."""

from __future__ import annotations

from crmd.incidents.records import Incident, Outage, Step
from tests.unit.console.clusters import cluster, node, operation

DAY_MS = 86_400_000


def primitives(*names: str) -> str:
    return "".join(f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy"/>' for name in names)


def extended(document: str, resources: str, constraints: str) -> str:
    document = document.replace("</resources>", f"{resources}</resources>")
    return document.replace("</constraints>", f"{constraints}</constraints>")


def _running(number: int, *names: str) -> str:
    return node(number, *((name, operation(name, "start")) for name in names))


SHOP = extended(
    cluster(_running(1, "power", "web", "data", "postgres") + _running(2, "job", "spool", "smtp", "imap")),
    f'<group id="database">{primitives("data", "postgres")}</group>{primitives("spool", "smtp", "imap")}',
    '<rsc_order id="database-first" first="database" then="web"/>'
    '<rsc_colocation id="web-with-database" score="INFINITY" rsc="web" with-rsc="database"/>'
    '<rsc_colocation id="job-apart" score="-100" rsc="job" with-rsc="web"/>'
    '<rsc_location id="prefer-n1" rsc="database" node="n1" score="50"/>'
    '<rsc_order id="mail-order"><resource_set id="m1"><resource_ref id="spool"/><resource_ref id="smtp"/>'
    '<resource_ref id="imap"/></resource_set></rsc_order>'
    '<rsc_colocation id="mail-together" score="INFINITY"><resource_set id="m2"><resource_ref id="spool"/>'
    '<resource_ref id="smtp"/><resource_ref id="imap"/></resource_set></rsc_colocation>',
)


def failover(at: int, down_ms: int, *services: str) -> Incident:
    """Return the loss of n2. Each service is down for at least `down_ms`, and at most 4 s longer."""
    end = at + down_ms + 2000
    steps = [Step(at, "n2 lost (no answer on any link)"), Step(at + 1000, "n2 fenced")]
    outages = [Outage(name, at - 2000, at + 1000, end - 1000, end, ("n1",)) for name in services]
    return Incident(["n2"], steps, outages, list(services), ["n2"], end, key=str(at))


def month_of_incidents(now: int) -> list[Incident]:
    return [
        failover(now - 17 * DAY_MS + 60_000, 21_000, "database", "web"),
        failover(now - 9 * DAY_MS + 60_000, 4000, "web"),
        failover(now - 2 * DAY_MS + 60_000, 9000, "database", "web"),
    ]
