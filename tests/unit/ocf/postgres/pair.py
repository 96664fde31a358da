"""Runs the agent with two real servers on the loopback interface. The test acts as the scheduler."""

import os
import random
import shutil
import socket
import subprocess
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

import msgspec
import pytest

from cib.editing.replication_records import restore_records, stored_records
from cib.errors import CibError
from cib.operations import Request, apply_requests
from cib.typed_views.empty_cib import empty_document
from ocf.agent import Exit
from ocf.lib.cluster_state import ClusterState, NodeState
from ocf.postgres import cluster
from ocf.postgres.promotion_rules import NEVER
from ocf.postgres.records import parse_record, parse_report
from ocf.postgresql import AGENT

BINDIR = max(Path("/usr/lib/postgresql").glob("*/bin"), default=Path("/missing"))
MISSING = "" if os.geteuid() == 0 and BINDIR.exists() else "needs root and Debian's postgresql"


class Node:
    def __init__(self, pair, name, address):
        self.pair, self.name, self.address = pair, name, address
        self.home = pair.directory / name
        self.data = self.home / "data"
        self.home.mkdir()
        shutil.chown(self.home, "postgres")
        self.attributes = {"db-address": address}

    def act(self, action, **meta):
        parameters = {
            "pgdata": self.data, "socketdir": self.home, "logfile": self.home / "log", "bindir": self.pair.bindir,
            "port": self.pair.port, "initial_primary": "a", "replication_password": "secret",
            "replication_network": "members", **self.pair.parameters,
            "settings": f"listen_addresses={self.address}; fsync=off; shared_buffers=4MB; {self.pair.settings}",
        }  # fmt: skip
        meta = {"on_node": self.name, "timeout": 60000, "interval": 2000, "name": action} | meta
        environment = {f"OCF_RESKEY_{name}": str(value) for name, value in parameters.items()}
        environment |= {f"OCF_RESKEY_CRM_meta_{name}": str(value) for name, value in meta.items()}
        return AGENT.run(
            action, environment | {"OCF_RESOURCE_INSTANCE": self.pair.resource, "HA_RSCTMP": str(self.home / "run")}
        )

    def probe(self):
        return self.act("monitor", interval=0)

    def in_maintenance(self):
        """Run the monitor that a primary has in maintenance."""
        assert self.act("monitor", interval=1001, in_maintenance="true") == Exit.RUNNING_PROMOTED

    def check(self):
        """Run the full check of a monitor."""
        return self.act("reload-agent")

    def run(self, program, *arguments):
        command = [self.pair.bindir / program, *map(str, arguments)]
        done = subprocess.run(
            command, user="postgres", cwd="/", capture_output=True, text=True, timeout=60, check=False
        )
        return done.stdout.strip() if done.returncode == 0 else f"failed: {done.stderr}"

    def sql(self, *statements, database="postgres"):
        options = [word for each in statements for word in ("-c", each)]
        return self.run(
            "psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", self.home, "-p", self.pair.port, *options, database
        )

    def pg_ctl(self, *arguments):
        assert self.run("pg_ctl", "-s", "-D", self.data, "-l", self.home / "log", *arguments) == ""

    def append(self, file, text):
        with (self.data / file).open("a") as output:
            output.write(f"{text}\n")

    @property
    def score(self):
        return self.attributes.get(f"master-{self.pair.resource}", NEVER)

    @property
    def note(self):
        return self.attributes.get(f"{self.pair.resource}-note", "")

    @property
    def report(self):
        return parse_report(self.attributes[f"{self.pair.resource}-state"])


class Pair:
    def __init__(self, directory, bindir):
        self.directory, self.bindir = directory, bindir
        self.cib = empty_document()
        self.resource = "db"
        self.parameters = {}
        self.settings = ""
        self.lost = set()
        """The names of the nodes that are absent and not fenced."""
        self.fenced = set()
        network = f"127.{random.SystemRandom().randrange(1, 255)}.{os.getpid() % 255}"
        with socket.create_server(("127.0.0.1", 0)) as unused:
            self.port = unused.getsockname()[1]
        self.a, self.b = self.nodes = Node(self, "a", f"{network}.1"), Node(self, "b", f"{network}.2")

    @property
    def records(self):
        return {name: each.text for name, each in stored_records(self.cib.section("crm_config")).items()}

    @property
    def record(self):
        return parse_record(self.records[self.resource])

    @record.setter
    def record(self, record):
        """Replace or delete the record without the controller's checks, as a restored backup does."""
        restore_records(self.cib, {})
        if record is not None:
            content = self.cib.add(
                self.cib.section("crm_config"), "cluster_property_set", {"id": "db-replication-record"}
            )
            self.cib.add(content, "nvpair", {"id": "record", "name": "db_REPL_INFO", "value": str(record)})

    def rename(self, resource):
        self.resource = resource
        for each in self.nodes:
            each.attributes[f"{resource}-address"] = each.address

    def tool_output(self, *_command):
        nodes = {each.name: NodeState(True, True, False, attributes=each.attributes) for each in self.nodes}
        nodes |= {name: NodeState(False, False, False, attributes=nodes[name].attributes) for name in self.lost}
        nodes |= {name: NodeState(False, False, True) for name in self.fenced}
        orphans = {name: text for name, text in self.records.items() if name != self.resource}
        return msgspec.json.encode(ClusterState(1, True, True, True, nodes, {}, self.records, orphans))

    def call_tool(self, tool, *words):
        if tool == "attrd_updater":
            attributes = getattr(self, words[4]).attributes
            attributes[words[1]] = words[2].partition("=")[2]
            return ""
        request = Request("modify", section="crm_config", xml=words[-1].encode(), allow_create=True)
        if "--xpath" in words:
            request = Request("replace", xpath=words[2], xml=request.xml)
        try:
            apply_requests(self.cib, [request])
        except CibError as error:
            return error.text
        return ""

    def until(self, condition, *nodes):
        """Run the monitors of the given nodes, or of both, until a condition holds."""
        deadline = time.monotonic() + 60
        while not condition():
            assert time.monotonic() < deadline, [self.records, *(each.attributes for each in self.nodes)]
            for each in nodes or self.nodes:
                assert each.check() == Exit.OK
            time.sleep(0.05)

    def promote(self, node):
        """Wait for a score, promote the node, and wait until the other one is a holder."""
        self.until(lambda: node.score != NEVER)
        assert node.act("promote") == Exit.OK
        assert node.check() == Exit.OK
        self.until(lambda: self.is_redundant(node))

    def is_redundant(self, primary):
        has_standby = primary.sql("select count(*) from pg_stat_replication where sync_state = 'sync'") == "1"
        return has_standby and all(self.record.vouches_for(each.name, each.report.token) for each in self.nodes)

    def everywhere(self, action):
        assert [each.act(action) for each in self.nodes] == [Exit.OK] * 2

    def create(self):
        self.a.run("initdb", "-N", "-D", self.a.data, "--auth-local=peer", "--auth-host=scram-sha-256")
        self.everywhere("start")
        self.promote(self.a)
        assert self.a.sql("create table t as select 1 as n") == ""


@contextmanager
def pair_of_servers(bindir=BINDIR):
    with tempfile.TemporaryDirectory() as directory, pytest.MonkeyPatch.context() as patch:
        os.chmod(directory, 0o755)
        pair = Pair(Path(directory), bindir)
        patch.setattr(cluster, "tool_output", pair.tool_output)
        patch.setattr(cluster, "call_tool", pair.call_tool)
        try:
            yield pair
        finally:
            for each in pair.nodes:
                each.run("pg_ctl", "-D", each.data, "-m", "immediate", "stop")
                each.act("stop")
