"""Tests for `crm cluster fence-setup`: detecting fence agents and testing devices before the commit."""

from __future__ import annotations

import io
from collections.abc import Iterator
from pathlib import Path

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.shell.completion import complete_line
from manage.cib_backend import FileBackend
from manage.configuration.checks.verify import verify_cib
from manage.fencing.devices.fence_agent_detection import suggest_agents
from manage.resources.agents import agent_process, metadata
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

AGENT = """#!/bin/sh
# Knows machines at 10.0.0.*, or the outlets one and two.
while read -r line; do export "${{line?}}"; done
case "$action" in
metadata) cat <<END
<resource-agent name="$(basename "$0")" shortdesc="x"><parameters>
<parameter name="ip" required="1"><content type="string"/><shortdesc>Address</shortdesc></parameter>
<parameter name="password" required="0"><content type="string"/><shortdesc>Password</shortdesc></parameter>
<parameter name="plug" required="{plug}"><content type="string"/><shortdesc>Outlet</shortdesc></parameter>
</parameters><actions><action name="off"/><action name="on"/><action name="reboot"/><action name="status"/>{more}
<action name="monitor"/><action name="metadata"/></actions></resource-agent>
END
;;
monitor) ;;
status) echo "no such machine: $ip $plug" >&2; case "$ip $plug" in {known}) exit 0 ;; *) exit 1 ;; esac ;;
*) touch "$0.switched"; exit 1 ;;
esac
"""


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A cluster of two nodes, on a machine with agents for management boards and for outlets."""
    monkeypatch.setenv("PACEKEEPER_FENCE_DIRS", str(tmp_path))
    for name, values in {
        "fence_board": {"plug": "0", "more": "", "known": "10.0.0.*"},
        "fence_ipmilan": {"plug": "0", "more": "", "known": "10.0.0.*"},
        "fence_outlets": {"plug": "1", "more": '<action name="list"/>', "known": "*one|*two"},
    }.items():
        (tmp_path / name).write_text(AGENT.format(**values))
        (tmp_path / name).chmod(0o755)
    caches = (agent_process.finder, metadata.read_metadata)
    for cache in caches:
        cache.cache_clear()
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    yield path
    assert list(tmp_path.glob("*.switched")) == []
    for cache in caches:
        cache.cache_clear()


def machine(root: Path, **firmware: str) -> Path:
    place = root / "sys/class/dmi/id"
    place.mkdir(parents=True)
    for name, text in firmware.items():
        (place / name).write_text(f"{text}\n")
    return root


def test_nodes_on_different_switches_get_a_device_each(cib: Path) -> None:
    run(cib, "cluster fence-setup fence_outlets alpha:ip=pdu-a alpha:plug=one beta:ip=pdu-b beta:plug=two")
    shown = " ".join(run(cib, "configure show").out.replace("\\", "").split())
    assert 'ip=pdu-a pcmk_host_map="alpha:one"' in shown
    assert 'ip=pdu-b pcmk_host_map="beta:two"' in shown


def test_values_for_one_node_cannot_be_combined_with_a_host_list(cib: Path) -> None:
    ran = run(cib, "cluster fence-setup fence_outlets ip=pdu pcmk_host_list=alpha,beta alpha:plug=one beta:plug=two")
    assert "pcmk_host_list cannot be combined" in ran.err
    assert cib.read_text() == TWO_NODES


def test_agent_is_detected_from_firmware_and_kernel_data(tmp_path: Path) -> None:
    board = machine(tmp_path / "a", sys_vendor="Dell Inc.")
    (board / "dev").mkdir()
    (board / "dev/ipmi0").touch()
    disks = board / "dev/disk/by-path"
    disks.mkdir(parents=True)
    for name in ("ip-192.0.2.1:3260-iscsi-iqn.x-lun-0", "ip-192.0.2.1:3260-iscsi-iqn.x-lun-0-part1", "pci-0-ata-1"):
        (disks / name).touch()
    assert [(choice.agent, dict(choice.values)) for choice in suggest_agents(board)] == [
        ("fence_idrac", {}),
        ("fence_sbd", {"devices": "/dev/disk/by-path/ip-192.0.2.1:3260-iscsi-iqn.x-lun-0"}),
    ]
    azure = machine(tmp_path / "b", sys_vendor="Microsoft", chassis_asset_tag="7783-7084-3265-9085-8269-3286-77")
    assert [(choice.agent, choice.wizard) for choice in suggest_agents(azure)] == [("fence_azure_arm", "azure-fencing")]
    assert [choice.agent for choice in suggest_agents(machine(tmp_path / "c", sys_vendor="QEMU"))] == [
        "fence_virsh",
        "fence_pve",
    ]
    assert suggest_agents(tmp_path / "nothing") == []


def names(path: Path) -> tuple[str, str]:
    ran = run(path, "node server")
    first, second = ran.out.split()
    return first, second


def test_each_node_gets_a_bmc_device_and_fencing_is_enabled(cib: Path) -> None:
    one, two = names(cib)
    ran = run(cib, f"cluster fence-setup fence_board password=geheim {one}:ip=10.0.0.1 {two.upper()}:ip=10.0.0.2")
    assert not ran.failed, ran.err
    assert "geheim" not in ran.out + ran.err
    shown = run(cib, "configure show").out
    for node, address in ((one, "10.0.0.1"), (two, "10.0.0.2")):
        assert f"primitive fence-{node} stonith:fence_board" in shown
        assert f"ip={address}" in shown
        assert f"pcmk_host_list={node}" in shown
    assert "stonith-enabled=true" in shown
    assert not [each for each in verify_cib(cib.read_bytes()) if each.code.startswith("fencing.")]
    again = run(cib, f"cluster fence-setup fence_board {one}:ip=10.0.0.1 {two}:ip=10.0.0.2")
    assert f"fence-{one}, fence-{two} is already configured" in again.err


@pytest.mark.parametrize("added", ["node new", "primitive new ocf:pacemaker:remote"])
@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("fence_board ip=10.0.0.1", "fence_board new:ip=10.0.0.3"),
        ("fence_board ip=10.0.0.1", "fence_board alpha:ip=10.0.0.8 beta:ip=10.0.0.9 new:ip=10.0.0.3"),
        ("fence_outlets ip=1 alpha:plug=one beta:plug=two", "fence_outlets ip=2 new:plug=one"),
    ],
)
def test_only_a_node_without_a_device_gets_one(cib: Path, added: str, first: str, second: str) -> None:
    def unfenced() -> list[str]:
        return [each.id for each in verify_cib(cib.read_bytes()) if each.code == "fencing.node"]

    before = run(cib, f"cluster fence-setup {first}", f"configure {added}").cib
    assert unfenced() == ["new"]
    assert "Nodes without a fencing device: new\n" in run(cib, "cluster fence-setup").out
    ran = run(cib, f"cluster fence-setup {second}")
    assert not ran.failed, ran.err
    assert unfenced() == []
    assert ran.cib.count('class="stonith"') == before.count('class="stonith"') + 1
    assert set(before.splitlines()[1:]) <= set(ran.cib.splitlines())


def test_the_command_that_the_drill_advises_asks_only_about_the_new_node(cib: Path) -> None:
    run(cib, "cluster fence-setup fence_board ip=10.0.0.1", "configure node new")
    answers, out = iter(["fence_board", "10.0.0.3", "", "y"]), io.StringIO()
    session = ShellSession(
        FileBackend(str(cib)), interactive=True, out_stream=out, ask=lambda _: next(answers), path=[LEVEL]
    )
    assert run_line(session, "cluster fence-setup")
    assert "ip=10.0.0.3" in run(cib, "configure show fence-new").out


def test_shared_device_gets_a_host_map(cib: Path) -> None:
    one, two = names(cib)
    ran = run(cib, f"cluster fence-setup fence_outlets ip=10.0.0.9 {one}:plug=one {two}:plug=two")
    assert not ran.failed, ran.err
    assert f'pcmk_host_map="{one}:one;{two}:two"' in run(cib, "configure show fencing").out


@pytest.mark.parametrize(
    ("words", "told"),
    [
        ("fence_board", ":ip=…  Address (BMC of"),
        ("fence_bord ip=1", "there is no agent 'stonith:fence_bord' on this node; did you mean 'fence_board'"),
        ("fence_board adress=1", "'adress': fence_board has no such parameter"),
        ("fence_board n9:ip=1", "there is no node 'n9'"),
        ("fence_board ip", "expected NAME=VALUE"),
        ("fence_board ip=192.0.2.1", "these settings cannot fence"),
    ],
)
def test_invalid_settings_are_reported_and_nothing_is_configured(cib: Path, words: str, told: str) -> None:
    before = cib.read_text()
    ran = run(cib, f"cluster fence-setup {words}")
    assert ran.failed
    assert told in ran.err
    assert cib.read_text() == before


@pytest.mark.parametrize(
    "words", ["ip=10.0.0.1", "alpha:ip=10.0.0.1 beta:ip=10.0.0.2 pcmk_host_check=none"], ids=["one BMC", "any node"]
)
def test_bmc_for_several_nodes_is_rejected_even_with_force(cib: Path, words: str) -> None:
    ran = run(cib, f"cluster fence-setup fence_ipmilan {words}", force=True)
    assert "cannot configure fence-alpha" in ran.err
    assert (ran.failed, ran.cib) == (True, TWO_NODES)


def test_pair_with_only_bmcs_is_told_its_limits(cib: Path) -> None:
    power_loss = "services on alpha and beta would not fail over if their node lost mains power"
    ran = run(cib, "cluster fence-setup fence_ipmilan alpha:ip=10.0.0.1 beta:ip=10.0.0.2")
    assert not ran.failed
    for text in (power_loss, "Add a switched PDU or SBD", "fence-test --reset NODE", "heartbeat arbiter --enable"):
        assert text in ran.err
    assert f"WARNING      {power_loss}" in run(cib, "cluster health").out
    assert power_loss not in run(cib, "cluster health --quiet").out
    assert power_loss not in run(cib, "cluster fence-setup fence_outlets ip=1 alpha:plug=one beta:plug=two").err
    assert power_loss not in run(cib, "cluster health").out


def test_missing_values_are_prompted_for(cib: Path) -> None:
    answers = iter(["fence_board", "10.0.0.1", "10.0.0.2", "geheim", "y"])
    questions: list[str] = []

    def ask(question: str) -> str:
        questions.append(question)
        return next(answers)

    out, err = io.StringIO(), io.StringIO()
    session = ShellSession(
        FileBackend(str(cib)), display="plain", interactive=True, out_stream=out, err_stream=err, ask=ask
    )
    session.path = [LEVEL]
    run_line(session, "cluster fence-setup")
    assert not session.failed, err.getvalue()
    assert "Address (BMC of" in questions[1]
    assert questions[-1].startswith("Commit this configuration and enable fencing?")
    assert "stonith:fence_board" in run(cib, "configure show").out


def test_agents_and_their_parameters_are_completed(cib: Path) -> None:
    session = ShellSession(FileBackend(str(cib)))
    session.path = [LEVEL]
    assert "fence_outlets" in [each.text for each in complete_line(session, "cluster fence-setup fence_o")]
    found = [each.text for each in complete_line(session, "cluster fence-setup fence_board ip=1 ")]
    assert {"password=", "plug="} <= set(found)
    assert "ip=" not in found
