"""Imports dominate the start-up time of commands, so commands do not import large parts that they do not use."""

import subprocess
import sys
from pathlib import Path

import pytest

from bench.generated import cluster
from tests.unit.crmsh.samples import TWO_NODES

pytestmark = pytest.mark.slow


def imported_by(program: str) -> set[str]:
    command = [sys.executable, "-c", f"import sys; {program}; print(*sys.modules, file=sys.stderr)"]
    return set(subprocess.run(command, capture_output=True, text=True, check=True).stderr.split())


def test_the_prompt_starts_without_the_parser_the_agents_or_the_cluster_protocol() -> None:
    modules = imported_by("import crmsh.shell.crm, crmsh.shell.interactive")
    assert "prompt_toolkit" in modules
    assert not modules & {
        "crmsh.shell.completion",
        "manage.configuration.language.parse",
        "crmd.messages",
        "lrmd",
        "pengine",
    }


def test_completion_starts_without_the_report_collector() -> None:
    assert not imported_by("import crmsh.shell.completion") & {"manage.support_report.node_collector", "crmd.events"}


def test_crm_mon_reads_a_file_without_the_cluster_protocol_or_the_scheduler(tmp_path: Path) -> None:
    file = tmp_path / "cib.xml"
    file.write_text(TWO_NODES)
    modules = imported_by(f"from crmsh.tools.crm_mon import main; assert main(['-1', '-x', {str(file)!r}]) == 0")
    assert not modules & {"crmd.messages", "heartbeat", "pengine.scheduler", "asyncio", "socket", "dataclasses"}


@pytest.mark.parametrize(
    ("line", "needless"),
    [
        ("crm_resource --locate -r r1", {"pengine.scheduler", "manage.resources.agents.metadata", "crmd.messages"}),
        ("crm_verify --live-check", {"pengine.scheduler", "manage.state.status.reader"}),
        ("cibadmin --query", {"manage.access.acl_view", "cib.editing.transaction"}),
    ],
)
def test_tools_import_only_the_code_of_the_chosen_command(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, line: str, needless: set[str]
) -> None:
    file = tmp_path / "cib.xml"
    file.write_text(cluster(2, 2))
    monkeypatch.setenv("CIB_file", str(file))
    tool, *arguments = line.split()
    assert not imported_by(f"from crmsh.tools.{tool} import main; assert main({arguments!r}) == 0") & needless


def test_the_console_resolves_lazy_imports_before_it_drops_its_privileges() -> None:
    modules = imported_by("import manage.health.failover_readiness.planned, console.preloading as p; p.preload()")
    assert modules >= {"manage.health.node_checks.database_replication", "heartbeat.config.ha_cf"}


def test_the_check_before_a_move_does_not_import_the_answering_side() -> None:
    modules = imported_by("import manage.health.failover_readiness.planned")
    assert not modules & {"pyroute2", "psutil", "asyncio", "ssl", "manage.health.failover_readiness.local_checks"}


def test_a_node_checks_a_moved_service_without_the_other_health_checks(tmp_path: Path) -> None:
    file = tmp_path / "cib.xml"
    file.write_text(cluster(2, 2))
    modules = imported_by(
        "import io; from crmsh.tools import surroundings as s; from manage.cib_backend import FileBackend;"
        f"s.LiveBackend = lambda: FileBackend({str(file)!r}); s.own_name = lambda _: 'node1';"
        "sys.stdin = io.TextIOWrapper(io.BytesIO(b'{}')); s.main()"
    )
    assert "manage.health.failover_readiness.local_checks" in modules
    assert not modules & {
        "manage.health.node_checks.local_inspection",
        "pengine.scheduler",
        "pyroute2.ndb",
        "asyncio",
        "ocf.apache",
    }


@pytest.mark.parametrize("program", ["service_files", "machine_inspection", "unit_inspection"])
def test_inspections_of_files_and_units_import_neither_the_cluster_protocol_nor_the_cib(program: str) -> None:
    modules = imported_by(f"import crmsh.tools.{program} as p; [getattr(p, each) for each in dir(p)]")
    assert not modules & {"crmd.messages", "cib.document", "pyroute2", "asyncio"}


def test_the_tool_server_does_not_preload_large_libraries_that_tools_rarely_use() -> None:
    modules = imported_by("from crmsh.warm import server as s; s.load(s.WARM_TOOLS); s.import_deferred_modules()")
    assert modules >= {"manage.controller_connection", "crmsh.tools.crm_resource_move", "manage.access.acl_view"}
    assert not modules & {"pyroute2", "lark", "cryptography", "asyncio", "ssl"}
