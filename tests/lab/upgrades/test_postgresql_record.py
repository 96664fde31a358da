"""A database of release 1.2 keeps its replication record in a mixed cluster, with either version as the DC."""

from contextlib import closing

import pytest

from crmd.client import Client
from lab.namespaces.node import COMMANDS
from tests.drivers.postgresql.cluster import CLONE, Database, cluster, missing
from tests.lab import released

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long(seconds=150, watches=("ocf/postgres", "cib/editing/replication_records.py")),
    pytest.mark.skipif(bool(missing()), reason=missing() or "-"),
    pytest.mark.timeout(1200),
]


def test_a_file_of_release_1_2_loses_no_row_in_a_mixed_cluster(tmp_path):
    try:
        commands = released.make(tmp_path)
    except released.NotInHistory as error:
        pytest.skip(f"the released version is not in this checkout's history: {error}")
    with cluster(2, commands=commands) as lab, closing(Database(lab)) as database:
        old, new = lab["node1"], lab["node2"]
        database.create()
        database.wait_until_redundant()
        new.stop()
        new.commands = COMMANDS

        for restarted, dc, loader in ((new, old, new), (old, new, old)):
            restarted.start()
            if (primary := database.wait_until_redundant()) != old.name:
                database.switch_over(primary, old.name)
                assert database.wait_until_redundant() == old.name
            with Client.connect(new.directories()) as client:
                assert client.state().dc == dc.name

            saved = old.run(["crm", "configure", "save", "-"]).stdout
            assert "db_REPL_INFO" in saved
            new.run(["crm", "--wait", "node", "standby", old.name])
            database.clients.wait_for_writes()
            new.run(["crm", "--wait", "resource", "stop", CLONE])
            new.run(["crm", "node", "online", old.name])
            loader.run(["crm", "configure", "load", "update", "-"], stdin=saved)
            assert database.wait_until_redundant() == new.name
            old.stop()
        assert (database.violations(), lab.fencings) == ([], [])
