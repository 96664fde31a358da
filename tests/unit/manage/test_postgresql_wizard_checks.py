"""The checks of the `postgresql-ha` wizard's parameters."""

from unittest.mock import Mock

import pytest

from crmd.client import ClientError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.wizards import postgresql_checks, preflight
from manage.wizards.arguments import fill
from manage.wizards.definition import load
from ocf.postgres.preflight import Preflight
from ocf.postgres.records import Position
from tests.unit.crmsh.samples import TWO_NODES


@pytest.mark.parametrize(
    ("hba", "rejected"),
    [
        ("host all all 192.0.2.0/24", 1),
        ("local all all; hostssl all all samenet md5; host all all all guess", 2),
        ("host all a, b 192.0.2.0 255.255.255.0 ldap ldapserver=x; local all all peer # note", 0),
        ("include more.conf", 0),
    ],
)
def test_an_hba_line_needs_an_authentication_method(monkeypatch, hba, rejected):
    monkeypatch.setattr(postgresql_checks, "_ask", lambda copy, query: ClientError(1, "offline"))
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    copy.enter(f'primitive pg ocf:pacekeeper:postgresql pgdata=/srv/pg initial_primary=alpha hba="{hba}"')
    problems = postgresql_checks.check_database(copy, "pg").problems
    assert sum("has no known authentication method" in each for each in problems) == rejected


def copy_at(timeline, lsn, **facts):
    return Preflight([], [], 15, "7", checkpoint=Position(timeline, lsn), **facts)


@pytest.mark.parametrize(
    ("alpha", "beta", "expected"),
    [
        (copy_at(1, 100, is_standby=True), copy_at(1, 200), "beta has newer data than alpha"),
        (copy_at(1, 300, writes_after_checkpoint=True), copy_at(2, 200), "beta has newer data than alpha"),
        (copy_at(1, 100, is_standby=True), copy_at(1, 100, writes_after_checkpoint=True), "Use node=beta"),
        (copy_at(1, 100, is_standby=True), ClientError(1, "offline"), "beta could not be checked"),
        (copy_at(1, 100, is_standby=True), copy_at(1, 100), ""),
        (copy_at(1, 200), copy_at(1, 100, is_standby=True), ""),
        (copy_at(1, 200), Preflight([], [], 15), ""),
        (copy_at(1, 200), ClientError(1, "offline"), ""),
    ],
)
def test_the_first_primary_must_have_the_newest_data(monkeypatch, alpha, beta, expected):
    monkeypatch.setattr(postgresql_checks, "_ask", lambda copy, query: alpha if query.node == "alpha" else beta)
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    copy.enter("primitive pg ocf:pacekeeper:postgresql pgdata=/srv/pg initial_primary=alpha")
    problems = postgresql_checks.check_database(copy, "pg").problems
    assert [expected in each for each in problems] == ([True] if expected else [])


def test_a_database_that_cannot_be_checked_is_a_problem(monkeypatch):
    monkeypatch.setattr(preflight, "can_store_secrets", lambda backend: False)
    filled = fill(load("postgresql-ha"), {"node": "alpha", "pgdata": "/srv/pg", "virtual-ip:ip": "192.0.2.30"})
    (problem,) = preflight.check_nodes(Mock(live=True), WorkingCopy.from_bytes(TWO_NODES.encode()), filled).problems
    assert "only root on a cluster member" in problem
