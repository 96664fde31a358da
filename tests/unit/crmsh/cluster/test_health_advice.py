"""The command that `crm cluster health` prints resolves the finding. Advice that needs daemons has a lab test."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

import pytest

from manage.cib_backend import FileBackend
from manage.health.findings.health_finding import Finding
from manage.health.runner import examine
from tests.unit.crmsh.destinations import destinations_of
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


def follow_advice(cib: Path, is_wanted: Callable[[Finding], bool]) -> None:
    finding = next(filter(is_wanted, examine(FileBackend(str(cib)))[1]))
    (line,) = (each for each in run(cib, "cluster health").out.splitlines() if finding.text in each)
    (command,) = re.findall(r"run 'crm (.+)'$", line)
    done = run(cib, command)
    assert not done.failed, done.err
    assert finding.text not in run(cib, "cluster health").out


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


@pytest.mark.parametrize(
    ("fault", "code"),
    [
        ("node standby alpha", "nodes.standby"),
        ("node maintenance alpha", "nodes.maintenance"),
        ("maintenance on", "resources.maintenance-mode"),
        ("maintenance on site", "resources.maintenance"),
        ("maintenance on web", "resources.maintenance"),
        ("resource unmanage site", "resources.unmanaged"),
        ("configure rsc_defaults is-managed=false", "resources.unmanaged"),
        ("configure property stop-all-resources=true", "resources.stop-all"),
        ("resource ban site beta", "constraints.leftover"),
    ],
)
def test_the_printed_command_resolves_the_finding(cib: Path, fault: str, code: str) -> None:
    assert not run(cib, fault, force=True).failed
    follow_advice(cib, lambda each: each.code == code)


@pytest.mark.parametrize(
    "fault",
    [
        "configure location never db -inf: alpha",
        "resource ban db alpha",
        "resource unmanage db",
        "configure property symmetric-cluster=false",
    ],
)
def test_the_command_that_explain_prints_lets_the_resource_start(cib: Path, fault: str) -> None:
    assert not run(cib, fault, force=True).failed
    assert destinations_of(cib.read_bytes(), "db") == []
    (command,) = set(re.findall(r"run 'crm (.+)'$", run(cib, "explain db").out, re.MULTILINE))
    assert not run(cib, command).failed
    assert destinations_of(cib.read_bytes(), "db") == ["alpha"]


@pytest.mark.parametrize("option", ["stonith-enabled", "fencing-enabled"])
def test_the_advice_enables_fencing_under_either_option_name(cib: Path, option: str) -> None:
    device = '<primitive id="pdu" class="stonith" type="fence_apc"/></resources>'
    cib.write_text(TWO_NODES.replace("stonith-enabled", option).replace("</resources>", device))
    follow_advice(cib, lambda each: each.code == "fencing.disabled")


def test_the_help_of_clearstate_warns_of_data_corruption(cib: Path) -> None:
    assert "can corrupt data" in run(cib, "help node clearstate").out


@pytest.mark.parametrize(
    ("command", "text"),
    [
        ("resource ban site beta", "site is banned from beta (constraint cli-ban-site-on-beta). When the ban is"),
        ("resource ban site beta 2099-01-01T00:00Z", "site is banned from beta until 2099-01-01 00:00:00Z ("),
        ("resource move site alpha", "site is pinned to alpha by a move (constraint cli-prefer-site). When the move"),
    ],
)
def test_a_move_or_ban_is_described_by_its_effect(cib: Path, command: str, text: str) -> None:
    assert not run(cib, command, force=True).failed
    assert f"WARNING      {text}" in run(cib, "cluster health").out
