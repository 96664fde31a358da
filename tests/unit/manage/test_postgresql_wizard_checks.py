"""The checks of the `postgresql-ha` wizard's parameters."""

import pytest

from crmd.client import ClientError
from manage.configuration.working_copy import WorkingCopy
from manage.wizards import postgresql_checks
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
