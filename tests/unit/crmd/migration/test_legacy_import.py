"""Conversion of haresources and ha.cf to an initial CIB."""

# ruff: noqa: E501 (the rows of the table are read as lines)

from pathlib import Path
from typing import Literal
from xml.etree import ElementTree

import pytest

from cib.configuration import cluster_options, nodes, resources
from cib.operations import apply_requests
from cib.typed_views.empty_cib import empty_document
from crmd.classic_import.haresources import parse_haresources
from crmd.classic_import.import_plan import ImportPlan
from crmd.classic_import.input_files import status_reader
from crmd.classic_import.primitives import ScriptPlace, script_finder
from crmd.classic_import.to_cib import ImportRefused, LegacySettings, describe, plan_import, requests
from heartbeat.config.cib_import_settings import StonithLine

CONFIG = Path("/etc/ha.d")
NODES = ("node1.example.com", "node2.example.com")


def find(name: str) -> ScriptPlace | None:
    places: dict[str, ScriptPlace] = {"httpd": "init.d", "web": "resource.d", "nginx": "systemd"}
    return places.get(name)


def imported(
    text: str,
    auto_failback: Literal["on", "off", "legacy"] = "on",
    stonith: tuple[tuple[str, ...], ...] = (),
    files: dict[str, str] | None = None,
) -> ImportPlan:
    result = parse_haresources(text.encode(), CONFIG / "haresources")
    assert not [problem for problem in result.problems if problem.severity == "error"]
    lines = tuple(StonithLine(number, words) for number, words in enumerate(stonith, 1))
    settings = LegacySettings(CONFIG, NODES, auto_failback, lines, files or {})
    return plan_import(result.lines, settings, find)


WEB = "node1.example.com 172.16.20.100/16/eth0 Filesystem::/dev/sdb1::/var/www/html::ext4 httpd\n"


def test_names_and_arguments_do_not_become_reserved_attributes() -> None:
    (request,) = requests(imported("node1.example.com standby maintenance::target-role=Stopped cli-ban-x\n"))
    root = ElementTree.fromstring(request.xml)
    assert root.findall(".//nodes//nvpair") == []
    assert [pair.get("name") for pair in root.iterfind(".//resources//nvpair")] == ["1"]
    assert not any(each.get("id", "").startswith("cli-") for each in root.iter())


def test_the_line_of_a_web_cluster_becomes_a_group_that_prefers_its_node() -> None:
    assert describe(imported(WEB)) == [
        "node node1.example.com",
        "node node2.example.com",
        'primitive vip_172_16_20_100 ocf:pacekeeper:IPaddr2 params ip="172.16.20.100" cidr_netmask="16" nic="eth0"'
        ' iflabel="0"'
        " op start interval=0s timeout=20s op stop interval=0s timeout=20s op monitor interval=5s timeout=20s",
        'primitive fs_var_www_html ocf:pacekeeper:Filesystem params device="/dev/sdb1" directory="/var/www/html"'
        ' fstype="ext4" op start interval=0s timeout=60s op stop interval=0s timeout=60s'
        " op monitor interval=20s timeout=40s",
        "primitive httpd lsb:httpd op monitor interval=10s timeout=30s",
        "group group_node1 vip_172_16_20_100 fs_var_www_html httpd",
        "location group_node1_prefers_node1 group_node1 100: node1.example.com",
        "property stonith-enabled=true haresources-imported=true",
        "rsc_defaults resource-stickiness=0",
    ]


@pytest.mark.parametrize(("auto_failback", "stickiness"), [("on", "0"), ("legacy", "0"), ("off", "INFINITY")])
def test_auto_failback_sets_the_stickiness(auto_failback: Literal["on", "off", "legacy"], stickiness: str) -> None:
    assert imported(WEB, auto_failback).stickiness == stickiness


@pytest.mark.parametrize(
    "disk", ["Filesystem::/dev/sdb1::/srv::ext4", "Filesystem::LABEL=a::/srv", "LVM::vg", "drbddisk"]
)
def test_fencing_stays_enabled_for_a_disk_without_a_stonith_line(disk: str) -> None:
    plan = imported(f"node1.example.com 10.0.0.9 {disk} httpd\n")
    assert ("stonith-enabled", "true") in plan.properties
    assert f"two nodes could use {disk} at the same time" in plan.warnings[-1]


def test_fencing_is_disabled_without_a_stonith_line_or_a_disk() -> None:
    plan = imported("node1.example.com 10.0.0.9 Filesystem::10.0.0.33:/web::/srv::nfs httpd\n")
    assert ("stonith-enabled", "false") in plan.properties
    assert "fencing is off" in plan.warnings[-1]


def test_resource_d_takes_precedence_over_init_d_and_gets_positional_arguments() -> None:
    (group,) = imported("node1.example.com web::one::two httpd\n").groups
    assert [member.agent for member in group.members] == ["heartbeat:web", "lsb:httpd"]
    assert group.members[0].parameters == (("1", "one"), ("2", "two"))


def test_classic_wrapper_maps_to_its_ocf_agent_unless_the_script_exists() -> None:
    (group,) = imported("node1.example.com apache::/etc/apache2/apache2.conf\n").groups
    assert group.members[0].agent == "ocf:heartbeat:apache"
    assert group.members[0].parameters == (("configfile", "/etc/apache2/apache2.conf"),)


def test_delay_agent_gets_no_monitor_delay_and_sufficient_timeouts() -> None:
    (group,) = imported("node1.example.com Delay::90\n").groups
    delay = group.members[0]
    assert delay.agent == "ocf:heartbeat:Delay"
    assert dict(delay.parameters) == {"startdelay": "90", "mondelay": "0"}
    assert [(op.name, op.timeout) for op in delay.operations] == [
        ("start", "150s"),
        ("stop", "150s"),
        ("monitor", "30s"),
    ]


def test_the_one_argument_of_sendarp_holds_both_parameters_of_the_agent() -> None:
    (group,) = imported("node1.example.com SendArp::10.0.0.9/eth0\n").groups
    assert dict(group.members[0].parameters) == {"ip": "10.0.0.9", "nic": "eth0"}


def test_ipv6_address_uses_the_virtual_ip_agent() -> None:
    (group,) = imported("node1.example.com IPv6addr::2001:db8::9/64/eth0\n").groups
    assert group.members[0].agent == "ocf:pacekeeper:IPaddr2"
    assert dict(group.members[0].parameters) == {"ip": "2001:db8::9", "cidr_netmask": "64", "nic": "eth0"}


def test_service_without_a_script_maps_to_a_systemd_unit() -> None:
    plan = imported("node1.example.com nginx\n")
    assert plan.groups[0].members[0].agent == "systemd:nginx"
    assert "was not found" not in plan.warnings[0]
    assert "script 'nginx' was not found" in imported("node1.example.com nginx::argument\n").warnings[0]


def test_missing_script_is_imported_with_a_warning() -> None:
    plan = imported("# services\nnode1.example.com nowhere\n")
    assert plan.groups[0].members[0].agent == "lsb:nowhere"
    assert plan.warnings[0].startswith("/etc/ha.d/haresources:2: warning: script 'nowhere' was not found")


def test_several_lines_of_one_node_get_different_ids() -> None:
    plan = imported("node1.example.com httpd\nnode1.example.com httpd\nnode2.example.com web\n")
    assert [group.id for group in plan.groups] == ["group_node1", "group_node1_2", "group_node2"]
    assert [member.id for group in plan.groups for member in group.members] == ["httpd", "httpd_2", "web"]


def test_every_part_of_an_address_has_its_parameter() -> None:
    (group,) = imported("node1.example.com IPaddr2::10.0.0.9/24/eth1:web/10.0.0.255\n").groups
    assert dict(group.members[0].parameters) == {
        "ip": "10.0.0.9",
        "cidr_netmask": "24",
        "nic": "eth1",
        "iflabel": "web",
        "broadcast": "10.0.0.255",
    }


def test_bmc_that_one_node_of_a_pair_operates_belongs_to_the_peer() -> None:
    plan = imported(WEB, stonith=(("stonith_host", NODES[0], "drac3", "10.0.0.2", "admin", "secret"),))
    assert dict(plan.devices[0].parameters)["pcmk_host_list"] == NODES[1]
    assert not plan.warnings


def test_bmc_without_a_known_owner_is_reported_with_its_line() -> None:
    (warning,) = imported(WEB, stonith=(("stonith_host", "*", "drac3", "10.0.0.2", "admin", "secret"),)).warnings
    assert "ha.cf:1: warning: fence_drac will not be used for fencing: the device has no pcmk_host_list" in warning


def test_stonith_lines_become_devices_and_enable_fencing() -> None:
    plan = imported(
        WEB,
        stonith=(
            ("stonith", "baytech", "/etc/ha.d/conf/stonith.baytech"),
            ("stonith_host", "node1.example.com", "fence_ipmilan", "ip=10.0.0.2", "pcmk_host_list=node2.example.com"),
        ),
        files={"/etc/ha.d/conf/stonith.baytech": "# address, login, password\n10.0.0.3 admin secret\n"},
    )
    assert [(device.id, device.type, dict(device.parameters)) for device in plan.devices] == [
        ("fence_baytech", "fence_baytech", {"ip": "10.0.0.3", "username": "admin", "password": "secret"}),
        ("fence_ipmilan", "fence_ipmilan", {"ip": "10.0.0.2", "pcmk_host_list": "node2.example.com"}),
    ]
    assert "property stonith-enabled=true haresources-imported=true" in describe(plan)
    assert (
        "location fence_ipmilan_only_from_node1_example_com fence_ipmilan rule -inf: #uname ne node1.example.com"
        in describe(plan)
    )
    assert not plan.warnings


@pytest.mark.parametrize(
    ("line", "parameters"),
    [
        ("ssh node1 node2", {"hostlist": "node1 node2"}),
        ("rps10 /dev/ttyS1 kathy 0", {"serial_to_targets": "/dev/ttyS1 kathy 0"}),
        ("external/riloe hostlist=node1 ilo_user=a", {"hostlist": "node1", "ilo_user": "a"}),
        (
            "external/ipmi node2 10.0.0.3 admin secret lan",
            {"hostname": "node2", "ipaddr": "10.0.0.3", "userid": "admin", "passwd": "secret", "interface": "lan"},
        ),
    ],
)
def test_plugins_without_an_equivalent_fence_agent_are_kept(line: str, parameters: dict[str, str]) -> None:
    (device,) = imported(WEB, stonith=(("stonith_host", "*", *line.split()),)).devices
    assert (device.type, dict(device.parameters)) == (line.split()[0], parameters)


STONITH_MALFORMED = [
    ("stonith baytech /nowhere", "stonith: cannot read the parameter file: '/nowhere'; expected a file with the parameters of baytech"),
    ("stonith_host * null node1 node2", "stonith_host: unknown device type: 'null'; expected a fence agent (fence_*), external/*, or one of"),
    ("stonith_host * external/a/b a=b", "stonith_host: unknown device type: 'external/a/b'; expected a fence agent"),
    ("stonith_host * external/ipmi n2 secret", "stonith_host: wrong number of parameters for external/ipmi (2 given); expected 5 (hostname, ipaddr"),
    ("stonith_host * fence_x secret", "stonith_host: parameter 1 of fence_x has no name; expected name=value pairs"),
    ("stonith_host * baytech 10.0.0.3 secret", "stonith_host: wrong number of parameters for baytech (2 given); expected 3 (ip, username, password)"),
    ("stonith_host * baytech 10.0.0.3 a secret b", "stonith_host: wrong number of parameters for baytech (4 given); expected 3 (ip, username"),
    ("stonith_host * baytech", "stonith_host: missing parameters for baytech; expected 3 (ip, username, password)"),
]  # fmt: skip
"""Lines of ha.cf that can't become devices, and what is said of them; never a word that may be a password."""


@pytest.mark.parametrize(("line", "expected"), STONITH_MALFORMED)
def test_invalid_stonith_line_prevents_the_import(line: str, expected: str) -> None:
    with pytest.raises(ImportRefused) as caught:
        imported(WEB, stonith=(tuple(line.split()),))
    assert str(caught.value).startswith(f"/etc/ha.d/ha.cf:1: error: {expected}")
    assert "secret" not in str(caught.value)


def test_node_missing_from_ha_cf_is_rejected_with_the_line_number() -> None:
    with pytest.raises(ImportRefused) as caught:
        imported("\nnode3.example.com httpd\n")
    assert str(caught.value).startswith(
        "/etc/ha.d/haresources:2: error: the node is not listed in ha.cf: 'node3.example.com'"
    )


def test_request_is_well_formed_and_escaped() -> None:
    plan = imported('node1.example.com web::a"b<c>&d\n')
    (request,) = requests(plan)
    configuration = ElementTree.fromstring(request.xml)
    (pair,) = configuration.iterfind("resources/group/primitive/instance_attributes/nvpair")
    assert pair.get("value") == 'a"b<c>&d'
    ids = [element.get("id") for element in configuration.iter() if element.get("id")]
    assert len(ids) == len(set(ids))


def test_scripts_are_found_in_the_classic_search_path(tmp_path: Path) -> None:
    for directory, name, mode in (("resource.d", "web", 0o755), ("init.d", "web", 0o755), ("init.d", "plain", 0o644)):
        path = tmp_path / directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text("#!/bin/sh\n")
        path.chmod(mode)
    finder = script_finder(tmp_path / "resource.d", (tmp_path / "init.d",), {"web", "nginx"}.__contains__)
    assert finder("web") == "resource.d"
    assert finder("nginx") == "systemd"
    assert finder("plain") is None
    assert finder("../init.d/web") is None


def test_a_script_without_status_is_started_once_and_not_monitored(tmp_path: Path) -> None:
    scripts = {
        "freeport": "# knows no status\nfuser -k 80/tcp\n",
        "own": "case $1 in start) a;; status) echo running;; esac\n",
        "passed": 'exec /opt/real "$@"\n',
        "older": "/etc/init.d/real $2\n",
    }
    for name, text in scripts.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}")
        (tmp_path / name).chmod(0o755)
    lines = parse_haresources(f"{NODES[0]} {' '.join(scripts)}\n".encode(), CONFIG / "haresources").lines
    settings = LegacySettings(CONFIG, NODES, "on")
    plan = plan_import(lines, settings, lambda _: "resource.d", status_reader((tmp_path,)))
    watched = {member.type: any(op.is_enabled for op in member.operations) for member in plan.groups[0].members}
    assert watched == {"freeport": False, "own": True, "passed": True, "older": True}
    assert "haresources:1: warning: the script 'freeport' has no 'status' action" in plan.warnings[0]


def test_the_import_goes_into_an_empty_cib_as_one_change() -> None:
    document = empty_document()
    applied = apply_requests(document, requests(imported(WEB)))
    assert applied.patch is not None
    assert [node.uname for node in nodes(document)] == list(NODES)
    assert cluster_options(document).stonith_enabled
    assert [(resource.id, resource.container) for resource in resources(document)] == [
        ("vip_172_16_20_100", "group_node1"),
        ("fs_var_www_html", "group_node1"),
        ("httpd", "group_node1"),
    ]
    assert document.version.epoch == 1


def test_an_nfs_export_is_a_device_with_a_colon_in_its_name() -> None:
    (group,) = imported(
        "node1.example.com 10.0.0.9/16/eth0 Filesystem::10.0.0.33:/web::/var/www/html::nfs httpd\n"
    ).groups
    assert dict(group.members[1].parameters) == {
        "device": "10.0.0.33:/web",
        "directory": "/var/www/html",
        "fstype": "nfs",
    }
    assert [member.id for member in group.members] == ["vip_10_0_0_9", "fs_var_www_html", "httpd"]
