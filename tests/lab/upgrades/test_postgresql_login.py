"""A database of release 1.2 gets the agent's own login during a rolling upgrade, with either version as the primary."""

from contextlib import closing

import pytest

from lab.namespaces.node import COMMANDS
from tests.drivers.postgresql.cluster import Database, cluster, missing
from tests.lab import released

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long(seconds=120, watches=("ocf/postgres",)),
    pytest.mark.skipif(bool(missing()), reason=missing() or "-"),
    pytest.mark.timeout(1200),
]
OLD_RULE = "select from pg_hba_file_rules where type = 'local' and user_name = '{postgres}' and database = '{postgres}'"


def test_a_pair_of_release_1_2_is_upgraded_node_by_node(tmp_path):
    try:
        commands = released.make(tmp_path)
    except released.NotInHistory as error:
        pytest.skip(f"the released version is not in this checkout's history: {error}")
    with cluster(2, commands=commands) as lab, closing(Database(lab)) as database:
        query = database.clients.query

        def upgrade(node):
            started = query("node1", "select pg_postmaster_start_time()")
            lab["node1"].run(["crm", "--wait", "maintenance", "on"])
            node.stop()
            database.clients.wait_for_writes()
            node.commands = COMMANDS
            node.start()
            database.wait_until_redundant()
            lab["node1"].run(["crm", "--wait", "maintenance", "off"])
            assert database.wait_until_redundant() == "node1"
            assert query("node1", "select pg_postmaster_start_time()") == started

        database.create()
        database.wait_until_redundant()
        upgrade(lab["node2"])
        assert query("node2", OLD_RULE)
        for primary, target in (("node1", "node2"), ("node2", "node1")):
            database.switch_over(primary, target)
            assert database.wait_until_redundant() == target
        upgrade(lab["node1"])
        lab.wait_for("the old rule is gone", lambda: not any(query(name, OLD_RULE) for name in lab.nodes))
        assert "Failed" not in lab["node1"].run(["crm_mon", "-1"]).stdout
        assert (database.violations(), lab.fencings) == ([], [])
