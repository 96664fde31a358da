"""Settings in ha.cf that must match on all nodes, and lines left over from removed nodes."""

import socket
from pathlib import Path

import msgspec
import pytest

from crmd.messages import NodeFiles
from heartbeat.config.cluster_wide_settings import cluster_wide_values, differences, settings_of
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf
from heartbeat.config.ha_cf_editing import with_node, without_node
from heartbeat.config.reload_diff import compare_config
from heartbeat.file_changes import LinkNow, NodeSnapshot, ReloadResult
from heartbeat.preflight_checks import check_all
from ipc.files.node_directories import NodeDirectories
from manage.health.node_checks.node_consistency import compare, unused_addresses

NODES = ("n1", "n2", "n3")
USUAL = "keepalive 1\nwarntime 2\ndeadtime 5\ninitdead 60\nauto_failback on\nnode n1 n2 n3\nbcast eth0\n"


def config(more: str = "") -> HaConfig:
    found = parse_ha_cf((USUAL + more).encode(), Path("ha.cf"), "n1").config
    assert found is not None
    return found


def member(name: str, running: str = "", file: str = "", named: tuple[str, ...] = ()) -> NodeFiles:
    others = tuple(each for each in NODES if each != name)
    link = LinkNow("ucast eth0", f"10.0.0.{name[1]}", others, others, (*(f"10.0.0.{n[1]}" for n in others), *named))
    later, settings = compare_config(config(running), config(file)).later, settings_of(config(running), config(file))
    return NodeFiles(
        name, ReloadResult(0, True, later=later, now=NodeSnapshot("1", 0, NODES, (link,)), settings=settings)
    )


def told(*members: NodeFiles) -> list[str]:
    return [
        each.remedy.after(each.text) if each.remedy else each.text
        for subject in compare(members, (), 0)
        for each in subject.findings
    ]


@pytest.mark.parametrize(
    "line",
    [
        *("deadtime 30", "initdead 90", "keepalive 2", "auto_failback off", "stop-grace 9", "crmd-restart-bound 99"),
        *("wait_for_all on", "ping 10.0.0.9", "streamport 700", "udpport 700\nbcast eth1"),
    ],
)
def test_differing_node_is_named_and_no_restart_is_advised(line: str) -> None:
    found = told(member("n1"), member("n2"), member("n3", file=f"{line}\ndebug 1"))
    assert any(each.startswith(f"n3 has a different {line.split()[0]} setting from n1 and n2 (") for each in found)
    assert not any("heartbeat re" in each for each in found)


def test_equivalent_and_node_specific_settings_are_not_differences() -> None:
    own = config("deadtime 5000ms\nauto_failback legacy\nlogfile /var/log/x\nwatchdog /dev/watchdog\nbcast eth7")
    assert list(differences({"n1": cluster_wide_values(config()), "n2": cluster_wide_values(own)})) == []


def test_unapplied_change_is_reported_until_all_nodes_apply_it() -> None:
    new = "deadtime 30"
    found = told(member("n1", new, new), member("n2", new, new), member("n3", "", new))
    assert found == [
        "n3: deadtime: 30000ms (currently 5000ms). Warning: A restart stops or moves the resources on n3. "
        "Restart the cluster software: run 'heartbeat restart' on n3",
        "until the next restart, n3 has a different deadtime setting from n1 and n2 (5s, not 30s): "
        "ha.cf is the same on all nodes, but is not yet applied on n3",
    ]


def test_older_version_is_not_reported_as_matching() -> None:
    old = member("n3", file="")
    old = msgspec.structs.replace(old, taken=msgspec.structs.replace(old.taken, settings=()))
    assert any("not reported by n3" in each.well for each in compare([member("n1"), member("n2"), old], (), 0))


def test_unused_address_is_reported_only_when_all_nodes_are_online() -> None:
    stale = member("n1", named=("10.0.0.4",))
    (found,) = told(stale, member("n2"), member("n3"))
    assert found.startswith("ha.cf on n1 has a ucast line for 10.0.0.4, which does not belong to any node")
    now = {each.node: each.taken.now for each in (member("n1"), member("n2"))}
    assert unused_addresses(now) == {}
    assert unused_addresses(now, gone="n3") == {"n1": ["10.0.0.3"], "n2": ["10.0.0.3"]}


def test_removing_a_node_removes_its_ucast_lines() -> None:
    kept = "ucast eth0 10.0.0.1\nucast eth0 10.0.0.30\nucast eth1 n1\n"
    text = f"node n1 n3\n{kept}ucast eth0 10.0.0.3 # n3\nucast eth1 N3\n"
    assert without_node(text, "n3", ["10.0.0.3"]) == f"node n1\n{kept}"


def test_the_last_line_of_a_link_stays_for_the_next_node() -> None:
    text = "node n1 n2\nucast eth0 10.0.0.2  # the other\n"
    assert without_node(text, "n2", ["10.0.0.2"]) == text.replace(" n2", "")
    alone = without_node(text, "n2", ["10.0.0.2"], [("eth0", "10.0.0.1")])
    assert alone == "node n1\nucast eth0 10.0.0.1  # the other\n"
    assert with_node(alone, "n4", [("eth0", "10.0.0.4")]).endswith("ucast eth0 10.0.0.4\n")


def test_stale_socket_is_treated_as_a_stopped_daemon(tmp_path: Path) -> None:
    directories = NodeDirectories(*[tmp_path] * 4)
    (tmp_path / "ha.cf").write_text(USUAL.replace("bcast eth0", "ucast lo 127.0.0.1"))
    (tmp_path / "authkeys").write_text("auth 1\n1 sha256 secret\n")
    (tmp_path / "authkeys").chmod(0o600)
    with socket.socket(socket.AF_UNIX) as left:
        left.bind(str(directories.crmd_socket))
    checked = check_all(directories, "n1")
    assert checked.config is not None
    assert not any("compared" in line for line in checked.lines)
