"""A database of release 1.1.0 converts without a clone or a restart of its primary.

A server that 1.1 started can still be running after the upgrades to 1.2 and to this version.
"""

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


def test_a_database_of_release_1_1_converts_in_place(tmp_path):
    try:
        commands = released.make(tmp_path, released.RELEASE_1_1)
    except released.NotInHistory as error:
        pytest.skip(f"the released version is not in this checkout's history: {error}")
    with cluster(2, commands=commands) as lab, closing(Database(lab)) as database:
        query = database.clients.query
        database.create(settings="work_mem=9MB")
        database.wait_until_redundant()

        started = query("node1", "select pg_postmaster_start_time()")
        lab["node2"].run(["crm", "--wait", "maintenance", "on"])
        for name in ("node2", "node1"):
            lab[name].stop()
            lab[name].commands = COMMANDS
        lab.start()
        database.wait_until_redundant()
        lab["node2"].run(["crm", "--wait", "maintenance", "off"])
        ((data,),) = query("node1", "show data_directory")
        with lab["node1"].file(f"{data}/pg_hba.conf").open("a") as rules:
            rules.write("local template1 nobody reject\n")
        rule = "select from pg_hba_file_rules where user_name = '{nobody}'"
        lab.wait_for("the primary reads the real pg_hba.conf", lambda: query("node1", rule))
        assert database.wait_until_redundant() == "node1"
        assert query("node1", "select pg_postmaster_start_time()") == started

        for primary, target in (("node1", "node2"), ("node2", "node1")):  # Each demotion restarts a server.
            database.switch_over(primary, target)
            assert database.wait_until_redundant() == target
        for name, node in lab.nodes.items():
            statement = "select current_setting('work_mem'), current_setting('hba_file')"
            assert query(name, statement) == [["9MB", f"{data}/pg_hba.conf"]]
            assert not list(node.file(data).parent.glob("*.old-*"))
        assert (database.violations(), lab.fencings) == ([], [])
