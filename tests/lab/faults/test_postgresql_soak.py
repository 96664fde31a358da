"""Runs a short soak test of replicated PostgreSQL, and shows that each of its three checks can fail."""

from contextlib import closing

import pytest

from lab.namespaces.diagnostics import collect_diagnostics
from lab.namespaces.node import WaitTimeout
from tests.drivers.postgresql import debian, soak
from tests.drivers.postgresql.cluster import Database, cluster, missing
from tests.drivers.postgresql.soak import KINDS
from tests.seeds import BULK, first_seed

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(missing()), reason=missing())]

WATCHED = ("ocf/postgres", "tests/drivers/postgresql/")


@pytest.mark.timeout(0)
@pytest.mark.long(seconds=320, watches=WATCHED)
@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.bulk
def test_the_database_survives_random_faults(count):
    """In an ordinary run, the two cluster sizes share one fault of each kind."""
    rounds = soak.plan(first_seed("the PostgreSQL soak"), 200 if BULK else len(KINDS))[count % 2 :: 2]
    with cluster(count) as lab, closing(Database(lab)) as database:
        debian.adopt(database)
        outcomes = list(soak.run(database, rounds))
        assert not outcomes[-1].failures, f"{outcomes[-1]}\n{collect_diagnostics(lab.nodes.values(), lab.journal)}"


@pytest.mark.timeout(1200)
@pytest.mark.long(seconds=70, watches=WATCHED)
def test_the_checks_detect_asynchronous_loss_a_second_primary_and_missing_redundancy():
    with cluster(2) as lab, closing(Database(lab)) as database:
        debian.adopt(database, "async")
        *_, outcome = soak.run(database, soak.plan(1, 3, ["lag-and-power-cut"]))
        (failure,) = outcome.failures
        assert "acknowledged rows were lost" in failure

        (standby,) = lab.nodes.keys() - {database.wait_until_redundant()}
        lab[standby].run(["crm", "--wait", "configure", "property", "maintenance-mode=true"])
        database.clients.query(standby, "select pg_promote(wait => false)")
        lab.wait_for("the second primary is detected", lambda: database.clients.double_primaries)
        assert "node1 and node2 were primaries at the same time" in database.violations()
        with pytest.raises(WaitTimeout):
            database.wait_until_redundant(3)
