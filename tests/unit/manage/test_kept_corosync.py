"""Migration that keeps Corosync, and switching between cluster stacks."""

from pathlib import Path

import pytest

from cib.configuration import ConfiguredNode, nodes
from cib.document import Document
from cib.operations import apply_requests
from cib.property_requests import set_property
from heartbeat.config.corosync_conf import parse
from heartbeat.config.ha_cf import parse_ha_cf
from ipc.tool_error import Failure
from manage.configuration.checks.verify import verify, verify_cib
from manage.importers.pacemaker_and_heartbeat import cpg_groups, pacemaker_maintenance
from manage.importers.pacemaker_and_heartbeat.config_conversion import our_cib
from manage.importers.pacemaker_and_heartbeat.corosync_conf import read_corosync_conf
from manage.importers.pacemaker_and_heartbeat.from_pacemaker import configuration_for_pacemaker
from manage.importers.pacemaker_and_heartbeat.pacemaker_control import read_sbd
from manage.importers.pacemaker_and_heartbeat.preflight import Sbd, objections
from manage.stack.procedures import stack_config_conversion
from tests.unit.crmsh.cluster.test_adopting import CONF, DB, LINKS, theirs

HA_CF = "# ours\nlogfile /var/log/ha-log\nkeepalive 1\ndeadtime 7\ninitdead 20\nbcast eth0 eth1\nnode a b\n"
ADDRESSES = {"a": ["10.0.0.1", "10.1.0.1"], "b": ["10.0.0.2", "10.1.0.2"]}


def against(document: Document, conf: str = CONF, sbd: Sbd | None = None, *, keeps: bool = True) -> str:
    found = objections(read_corosync_conf(conf, ""), document.section("configuration"), "a", sbd, keeps_corosync=keeps)
    return "\n".join(f"{each.text}: {each.remedy}" for each in found)


def config_of(text: str):
    result = parse_ha_cf(text.encode(), Path("ha.cf"), "a")
    assert result.config is not None, result.problems
    return result.config


def test_corosync_dependent_resources_migrate_if_corosync_is_kept():
    document, sbd = theirs(DB.format("controld", "")), Sbd(has_disks=True, watches_cluster=False)
    conf = CONF.removesuffix("}\n") + "    device {\n        model: net\n    }\n}\n"
    assert against(document, conf, sbd) == ""
    assert against(document, conf, sbd, keeps=False).count("--keep-corosync") == 3


def test_setups_that_would_reset_a_node_on_a_shared_ring_are_rejected():
    document = theirs()
    assert "SBD_PACEMAKER=no" in against(document, sbd=Sbd(has_disks=True, watches_cluster=True))
    assert "diskless sbd" in against(document, sbd=Sbd(has_disks=False, watches_cluster=True))
    assert "add 'name: b'" in against(document, CONF.replace("name: b", ""))
    apply_requests(document, [set_property("stonith-watchdog-timeout", "0s")])
    assert against(document) == ""
    apply_requests(document, [set_property("node-pending-timeout", "2h")])
    assert "node-pending-timeout=2h" in against(document)


@pytest.mark.parametrize(
    ("titles", "settings", "watches"),
    [
        ("", "SBD_PACEMAKER=no\nSBD_OPTS='-R -n calc'", False),
        ("9 sbd: watcher: Pacemaker", "SBD_PACEMAKER=no", True),
        ("9 sbd: watcher: Cluster", "SBD_PACEMAKER=no", True),
        ("", "SBD_PACEMAKER=no\nSBD_OPTS=-vP", True),
        ("", "", True),
    ],
)
def test_running_and_configured_sbd_settings_are_both_checked(titles, settings, watches):
    assert read_sbd(f"8 sbd: watcher: /dev/sdb - slot: 0\n{titles}", settings) == Sbd(True, watches)


def test_pacemaker_maintenance_attributes_are_not_imported():
    marked = configuration_for_pacemaker(Document.from_bytes(our_cib(theirs())), theirs(), is_marked=True)
    assert [node.attributes for node in nodes(marked)] == [{"maintenance": "true"}] * 2
    assert [each for each in verify(marked) if each.code.startswith("schema.")] == []
    assert pacemaker_maintenance.is_set_in(marked)
    assert not pacemaker_maintenance.is_set_in(Document.from_bytes(our_cib(marked)))


def test_cpg_groups_identify_the_cluster_manager_of_each_node():
    text = "Group Name\t       PID\t   Node ID\ncrmd\\x00\n\t\t 7\t 2 (10.0.0.2)\npacekeeper\n\t\t 9\t 1 (10.0.0.1)\n"
    groups = cpg_groups.read_groups(text)
    assert (cpg_groups.with_pacemaker(groups), cpg_groups.with_ours(groups)) == ({"2"}, {"1"})


@pytest.mark.parametrize(("stack", "named"), [("pacekeeper", True), ("corosync", False)])
def test_verify_reports_dlm_on_the_native_stack(stack, named):
    data = theirs(DB.format("controld", "")).to_bytes().replace(b'value="corosync"', f'value="{stack}"'.encode())
    assert any("crm cluster engine corosync" in each.sentence() for each in verify_cib(data)) == named


def test_node_ids_are_kept_if_valid_for_corosync():
    members = [
        ConfiguredNode(its, name, "member", {}) for name, its in zip("abcd", ("x", "1", "70000", "7"), strict=True)
    ]
    assert stack_config_conversion.node_ids(members) == {"a": 2, "b": 1, "c": 3, "d": 7}


@pytest.mark.parametrize(("line", "waits"), [("", False), ("wait_for_all two\n", True)])
def test_nodes_links_and_timeouts_round_trip(line, waits):
    conf = stack_config_conversion.corosync_conf("shop", config_of(HA_CF + line), {"a": 5, "b": 2}, ADDRESSES)
    root = parse(conf)
    assert (root.get("totem.token"), root.get("quorum.two_node")) == ("7000", "1")
    assert (root.all("nodelist.node.name"), root.all("nodelist.node.nodeid")) == (["b", "a"], ["2", "5"])
    forth = stack_config_conversion.ha_cf_for_corosync(HA_CF + line)
    assert forth == "# ours\nlogfile /var/log/ha-log\ninitdead 20\nengine corosync\n"

    back = config_of(
        stack_config_conversion.ha_cf_for_heartbeat(forth, 20_000, read_corosync_conf(conf, ""), "a", LINKS)
    )
    assert (back.engine, back.nodes, back.deadtime, back.wait_for_all) == ("heartbeat", ("a", "b"), 7000, waits)
    assert {link.address for link in back.links} == {*ADDRESSES["a"], *ADDRESSES["b"]}
    assert back.logfile == "/var/log/ha-log"


def test_a_node_that_lacks_a_link_is_named():
    with pytest.raises(Failure, match=r"b has 10\.0\.0\.2$"):
        stack_config_conversion.corosync_conf(
            "shop", config_of(HA_CF), {"a": 1, "b": 2}, ADDRESSES | {"b": ["10.0.0.2"]}
        )
