"""Permissions for dry runs, and the worker process that performs them."""

import asyncio
import subprocess

import msgspec
import pytest

from cib.document import Document
from cib.requests import Request, Write
from crmd.messages import Failed, QueryDevices, TryWrites
from crmd.serving import dry_runs
from crmd.serving.remote_node_permissions import authorise_remote_request
from crmd.serving.xpath_query_process import QueryProcesses
from ipc.module_command import child_command
from tests.unit.crmd.stack import cib
from tests.unit.crmsh.staged import cluster_with


@pytest.mark.parametrize("bundle", ["", "web-0"])
@pytest.mark.parametrize("asked", [TryWrites(1, ()), QueryDevices(1, "monitor", "fence")])
def test_remote_nodes_and_containers_are_refused(asked, bundle):
    assert isinstance(authorise_remote_request(asked, "far", Document.from_bytes(cib().encode()), bundle), Failed)


def test_the_worker_returns_only_what_the_user_may_read():
    role = "role r read cib deny ref:a write type:constraints"
    cluster = cluster_with(
        "primitive a Dummy fake=hidden", "primitive b Dummy", role, "acl_target joe r", "property enable-acl=true"
    )
    ban = Request("create", "constraints", xml=b'<rsc_location id="tried" rsc="b" node="n1" score="5"/>')
    job = dry_runs.DryRun(TryWrites(1, (Write((ban,)),)), "joe", cluster.controller("n2").write_conditions())
    reply = asyncio.run(QueryProcesses().dry_run(job))
    assert reply == dry_runs.answer(job)
    assert b"tried" in reply.xml
    assert b"hidden" not in reply.xml


def test_the_worker_still_answers_the_query_of_a_running_controller_of_release_1_2():
    query = msgspec.msgpack.encode({"query": Request("query", "nodes"), "user": "", "document": cib().encode()})
    done = subprocess.run(child_command("crmd.serving.query_worker"), input=query, capture_output=True, check=True)
    assert msgspec.msgpack.decode(done.stdout)["xml"].startswith(b"<nodes")


def test_a_change_that_locks_the_user_out_is_named_as_such():
    xml = b'<cluster_property_set id="s"><nvpair id="p" name="enable-acl" value="true"/></cluster_property_set>'
    writes = (Write((Request("create", "crm_config", xml=xml),)),)
    conditions = cluster_with("primitive a Dummy").controller("n2").write_conditions()
    assert "would lock you out" in dry_runs.answer(dry_runs.DryRun(TryWrites(1, writes), "joe", conditions)).text
