"""The error output that is recorded with a failed operation."""

import asyncio
import os

import pytest

from cib.document import Document
from cib.requests import Request
from crmd.serving.cib_secret_masking import MaskedCib
from ipc.access.secret_files import MARK
from lrmd import failed_service_logs
from lrmd.agent_error_output import WITHHELD, error_lines, has_failed
from lrmd.messages import ERROR_LINE_LENGTH, ERROR_LINES_MAX, AgentName, AgentTraits, Operation
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.lrmd.test_daemon import ExecutorProcess, ocf_agent, run

AGENT = AgentName("ocf", "test", "podman")


def lines(text, **parameters):
    return error_lines([text], Operation("db", AGENT, "start", 0, 1000, parameters), AgentTraits(None, ("pin", "user")))


def test_output_is_bounded():
    found = lines("".join(f"{number} {'x' * 5000}\n" for number in range(100)))
    assert [len(line) for line in found] == [ERROR_LINE_LENGTH] * ERROR_LINES_MAX
    assert found[-1].startswith("99 ")


def test_retries_and_traces_do_not_displace_the_cause():
    retries = "".join(
        f"Dec  9 03:08:{n} WARNING: not yet\nDec  9 03:08:{n} INFO: try {n}\n+ x\n" for n in range(10, 60)
    )
    assert lines(f"\x1b[31mdisk\x07is full\x1b[0m\n{retries}") == ("disk is full", "not yet")


@pytest.mark.parametrize(
    "parameters",
    [{"monitor_password": "hunter2"}, {"pin": "hunter2"}, {"run_opts": "-e API_TOKEN='hunter2'"},
     {"url": "https://bob:hunter2@host/"}, {"secret": "first line\nhunter2"}],
)  # fmt: skip
def test_secret_parameters_are_masked(parameters):
    assert lines("bob/hunter2 is rejected", user="bob", **parameters) == ("bob/****** is rejected",)


def test_secrets_from_other_sources_are_masked():
    assert lines("password=abc pg://bob:def@host") == ("password=****** pg://bob:******@host",)


def test_output_of_a_resource_with_stashed_secrets_is_withheld():
    assert lines("hunter2 is rejected", anything=MARK) == (WITHHELD,)


def test_truncated_first_line_is_dropped():
    assert failed_service_logs.whole_lines("ter2\nlast\n", 10) == "last\n"


@pytest.mark.parametrize(("interval_ms", "expected", "failed"), [(0, 7, False), (1000, 0, True), (1000, 7, False)])
def test_not_running_is_a_failure_only_if_unexpected(interval_ms, expected, failed):
    operation = Operation("db", AGENT, "monitor", interval_ms, 1000, {}, transition_key=f"1:1:{expected}:x")
    assert has_failed(operation, 7) is failed


@pytest.mark.parametrize("xpath", ["", "/cib/status/node_state"])
def test_remote_nodes_and_containers_cannot_read_error_output(xpath):
    document = Document.from_bytes(TWO_NODES.replace("<lrm_rsc_op ", '<lrm_rsc_op error-output="private" ').encode())
    answer = MaskedCib(lambda: document).read(Request("query", xpath=xpath), "root")
    assert b'error-output="******"' in answer
    assert b"private" not in answer


@pytest.mark.parametrize("command", [("sleep", "1000"), ("sh", "-c", "echo no such container; exit 1"), ("/missing",)])
def test_unreadable_log_is_empty(command, monkeypatch):
    monkeypatch.setattr(failed_service_logs, "LIMIT_S", 0.2)

    async def body():
        assert await failed_service_logs.read_log(command, os.environ) == ""
        await asyncio.sleep(0.2)  # lets asyncio reap the killed process before the loop closes

    run(body())


def test_executor_collects_output_of_agent_and_log_file(tmp_path):
    async def body():
        async with ExecutorProcess.running(tmp_path, environ={"HA_LOGFILE": str(tmp_path / "ha-log")}) as node:
            ocf_agent(
                tmp_path / "ocf/resource.d/test/Db",
                'echo "cannot use $OCF_RESKEY_password" >&2; echo ocf-exit-reason:Connection error >&2\n'
                'echo "Dec 21 00:44:16 Db(db)[$$]:    ERROR: too many clients" >>"$HA_LOGFILE"\n[ "$1" = stop ]',
            )
            agent = AgentName("ocf", "test", "Db")
            failed = await node.run(agent, "start", {"password": "hunter2"})
            assert failed.error_lines == ("cannot use ******", "too many clients")
            assert not (await node.run(agent, "stop")).error_lines

    run(body())


@pytest.mark.parametrize("prefix", ["ocf-exit-reason:", ""])
def test_exit_reason_does_not_reveal_a_password(tmp_path, prefix):
    async def body():
        async with ExecutorProcess.running(tmp_path) as node:
            ocf_agent(
                tmp_path / "ocf/resource.d/test/Db", f'echo "{prefix}cannot use $OCF_RESKEY_password" >&2; exit 1'
            )
            failed = await node.run(AgentName("ocf", "test", "Db"), "start", {"password": "hunter2"})
            assert failed.exit_reason == "cannot use ******"

    run(body())


def test_executor_collects_the_log_of_a_failed_container(tmp_path):
    async def body():
        async with ExecutorProcess.running(tmp_path, environ={"PATH": f"{tmp_path}:/usr/bin:/bin"}) as node:
            ocf_agent(tmp_path / "podman", 'echo "$1 of $4"')
            ocf_agent(tmp_path / "ocf/resource.d/test/podman", "exit 1")
            assert (await node.run(AGENT, "start", {"name": "shop"})).error_lines == ("logs of shop",)

    run(body())
