"""Tests for adopting a Corosync and Pacemaker cluster: file conversion and preflight checks."""

import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from cib.configuration import nodes
from cib.document import Document
from cib.operations import apply_requests
from cib.property_requests import set_property
from cib.requests import Request
from cib.status import set_transient_attribute
from cib.values.other_manager_attribute import OTHER_MANAGER, from_text
from cib.values.parameter_digests import FEATURE_SET
from crmsh.levels.framework.confirmations import require_live_cib
from crmsh.shell.dry_run_report import take_report
from heartbeat.config.ha_cf import parse_ha_cf
from heartbeat.config.links import Ucast
from ipc.access.secret_files import read_secret
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from lrmd.systemd import drop_in
from manage.cib_backend import BackendError
from manage.configuration.checks.verify import verify_cib
from manage.frontend.actions.dry_run import MemoryBackend
from manage.geo_tickets.tickets import ticket_change_request, tickets
from manage.importers.pacemaker_and_heartbeat import cib_secrets, from_pacemaker, systemd_settings, ticket_transfer
from manage.importers.pacemaker_and_heartbeat.config_conversion import options_of, our_authkeys, our_cib, our_ha_cf
from manage.importers.pacemaker_and_heartbeat.corosync_conf import read_corosync_conf
from manage.importers.pacemaker_and_heartbeat.from_pacemaker import configuration_for_pacemaker
from manage.importers.pacemaker_and_heartbeat.pacemaker_procedure import summarize
from manage.importers.pacemaker_and_heartbeat.preflight import Sbd, deleted_remote_objections, objections
from manage.nodes.joining.config_file_transfer import FROM_PACEMAKER
from manage.nodes.joining.messages import File, Interface
from manage.procedures.procedure import ProcedureError
from tests.pacemaker import PEER, needs_peer

CONF = """\
# as pcs writes it
totem {
    version: 2
    cluster_name: shop
    transport: knet
    interface {
        linknumber: 0
    }
}
nodelist {
    node {
        ring0_addr: 10.0.0.1
        ring1_addr: 10.1.0.1
        name: a
        nodeid: 1
    }
    node {
        ring0_addr: 10.0.0.2
        ring1_addr: 10.1.0.2
        name: b
        nodeid: 2
    }
}
quorum {
    provider: corosync_votequorum
}
"""
LINKS = (Interface("eth0", "10.0.0.1", 24, 1500), Interface("eth1", "10.1.0.1", 24, 1500))
DB = '<primitive id="db" class="ocf" provider="heartbeat" type="{}">{}</primitive>'


def theirs(resources: str = DB.format("Dummy", "")) -> Document:
    noted = (
        '<transient_attributes id="1"><instance_attributes id="s"><nvpair id="s1" name="master-db" value="10"/>'
        '<nvpair id="s2" name="fail-count-db#start_0" value="1"/></instance_attributes></transient_attributes>'
    )
    text = (
        '<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="9" num_updates="4"><configuration><crm_config>'
        '<cluster_property_set id="o"><nvpair id="o1" name="dc-version" value="2.1.5"/>'
        '<nvpair id="o2" name="cluster-infrastructure" value="corosync"/></cluster_property_set></crm_config>'
        '<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>'
        f"<resources>{resources}</resources><constraints/></configuration><status>"
        f'<node_state id="1" uname="a" crmd="online">{noted}</node_state></status></cib>'
    )
    return Document.from_bytes(text.encode())


def test_ha_cf_has_every_node_on_every_link():
    conf = CONF.replace("version: 2\n", "version: 2\n    token: 9500\n")
    text = our_ha_cf(read_corosync_conf(conf, "corosync.conf"), {"1": "a", "2": "b"}, "a", LINKS)
    result = parse_ha_cf(text.encode(), Path("ha.cf"), "a")
    assert [problem for problem in result.problems if problem.severity == "error"] == []
    assert result.config.nodes == ("a", "b")
    assert "deadtime 12\ninitdead 150\n" in text
    assert {(link.device, link.address) for link in result.config.links if isinstance(link, Ucast)} >= {
        ("eth0", "10.0.0.2"),
        ("eth1", "10.1.0.2"),
    }


@pytest.mark.parametrize(
    ("changed", "told"),
    [
        (CONF.replace("ring0_addr: 10.0.0.1", "ring0 10.0.0.1"), "corosync.conf:12: 'ring0 10.0.0.1'"),
        (CONF + "}\n", "unmatched '}'"),
        (CONF.removesuffix("}\n"), "the section 'quorum' is not closed"),
        ("totem {\n}\n", "there is no nodelist"),
    ],
)
def test_invalid_corosync_conf_is_rejected_with_the_error_location(changed, told):
    with pytest.raises(Failure, match=told.replace("(", r"\(")):
        read_corosync_conf(changed, "corosync.conf")


RUNTIME = "".join(
    f"runtime.{{0}}members.{n}.ip (str) = r(0) ip(10.0.0.{n}) r(1) ip(10.1.0.{n}) \n"
    f"runtime.{{0}}members.{n}.status (str) = joined\n"
    for n in (1, 2)
)
WITHOUT_IDS = re.sub(r" +(name|nodeid): .*\n", "", CONF)
WITHOUT_NODES = "totem {\n    cluster_name: shop\n}\n"


@pytest.mark.parametrize("conf", [WITHOUT_IDS, WITHOUT_NODES], ids=["ids", "nodes"])
@pytest.mark.parametrize("keys", ["", "totem.pg.mrp.srp."], ids=["3", "2"])
def test_values_missing_from_the_file_are_read_from_running_corosync(conf, keys):
    asked = read_corosync_conf(conf, "corosync.conf", lambda: RUNTIME.format(keys))
    whole = read_corosync_conf(CONF, "corosync.conf", lambda: pytest.fail("the file says all"))
    names = {"1": "a", "2": "b"}
    assert our_ha_cf(asked, names, "a", LINKS) == our_ha_cf(whole, names, "a", LINKS)
    assert list(objections(asked, theirs().section("configuration"), "a", None)) == []


@pytest.mark.parametrize("conf", [WITHOUT_IDS, WITHOUT_NODES], ids=["ids", "nodes"])
def test_node_unknown_to_running_corosync_is_not_silently_dropped(conf):
    asked = read_corosync_conf(conf, "corosync.conf", lambda: RUNTIME.format("").splitlines()[0])
    (found,) = objections(asked, theirs().section("configuration"), "a", None)
    assert "cannot determine the address of b" in found.text


def test_derived_key_is_equal_across_nodes_and_differs_between_clusters():
    assert our_authkeys(b"k" * 256, "shop") == our_authkeys(b"k" * 256, "shop") != our_authkeys(b"k" * 256, "bank")


def test_adopted_cib_starts_in_maintenance_and_keeps_agent_attributes():
    ours = our_cib(theirs())
    assert [report for report in verify_cib(ours) if report.code.startswith("schema.")] == []
    marks = {node.uname: from_text(node.attributes[OTHER_MANAGER]) for node in nodes(Document.from_bytes(ours))}
    assert marks == {"a": {"master-db": "10"}, "b": {}}
    assert b"dc-version" not in ours
    assert b'name="maintenance-mode" value="true"' in ours
    back = configuration_for_pacemaker(Document.from_bytes(ours), theirs()).to_disk_bytes()
    assert b'name="dc-version" value="2.1.5"' in back
    assert OTHER_MANAGER.encode() not in back
    assert b'<primitive id="db"' in back


@pytest.mark.parametrize(
    ("feature_set", "expected"),
    [
        ("3.20.0", {"stonith-timeout": "600s", "stonith-action": "off"}),
        ("3.20.5", {"fencing-timeout": "600s", "stonith-timeout": "30s", "stonith-action": "off"}),
    ],
)
def test_rollback_uses_option_names_that_pacemaker_knows(feature_set, expected):
    pacemaker, ours = theirs(), Document.from_bytes(our_cib(theirs()))
    pacemaker.root.set("crm_feature_set", feature_set)
    options = {"stonith-timeout": "30s", "fencing-timeout": "600s", "stonith-action": "off"}
    apply_requests(ours, [set_property(*option) for option in options.items()])
    back = options_of(configuration_for_pacemaker(ours, pacemaker))
    assert {name: value for name, value in back.items() if name in options} == expected


@needs_peer
def test_pacemaker_applies_the_configuration_after_a_rollback(tmp_path):
    """Pacekeeper's newer feature set must not reach Pacemaker, which would then ignore all nodes and resources."""
    path, sent = tmp_path / "cib.xml", tmp_path / "sent.xml"
    path.write_text(PEER.run("cibadmin", "--empty", check=True).stdout)
    ours = Document.from_bytes(our_cib(theirs()))
    ours.root.set("crm_feature_set", FEATURE_SET)
    apply_requests(ours, [set_property("fencing-enabled", "false")])
    sent.write_bytes(configuration_for_pacemaker(ours, Document.from_bytes(path.read_bytes())).to_bytes())
    PEER.run("cibadmin", "--replace", "--scope", "configuration", "--xml-file", sent, check=True, CIB_file=str(path))
    status = PEER.run("crm_mon", "--inactive", "--output-as=xml", check=True, CIB_file=str(path)).stdout
    assert '<resource id="db"' in status
    assert 'stonith-enabled="false"' in status


@pytest.mark.parametrize(
    ("resource", "told"),
    [
        (DB.format("controld", ""), "lock manager"),
        (
            DB.format(
                "Filesystem",
                '<instance_attributes id="i"><nvpair id="n" name="fstype" value="gfs2"/></instance_attributes>',
            ),
            "GFS2",
        ),
        ('<primitive id="db" class="ocf" provider="pacemaker" type="remote"/>', "remote node db"),
        (
            DB.format(
                "VirtualDomain",
                '<meta_attributes id="m"><nvpair id="n" name="remote-node" value="g"/></meta_attributes>',
            ),
            "guest node g",
        ),
    ],
)
def test_resources_that_require_corosync_are_rejected_with_a_reason(resource, told):
    configuration = theirs(resource).section("configuration")
    (found,) = objections(read_corosync_conf(CONF, "corosync.conf"), configuration, "a", None)
    assert told in found.text


def test_quorum_device_sbd_and_host_name_mismatch_are_rejected():
    conf = read_corosync_conf(
        CONF.removesuffix("}\n") + "    device {\n        model: net\n    }\n}\n", "corosync.conf"
    )
    found = list(objections(conf, theirs().section("configuration"), "x", Sbd(has_disks=True, watches_cluster=True)))
    for finding, subject in zip(found, ("quorum device", "sbd", "host name"), strict=True):
        assert subject in finding.text


def test_failed_adoption_leaves_pacemaker_running(tmp_path, monkeypatch):
    """Not in maintenance, in which nobody would look after the services; and the next node may be the first."""
    done = []
    for name in ("set_option", "delete_option", "wait_until_idle", "stop", "start", "end_node_maintenance"):
        monkeypatch.setattr(
            from_pacemaker.pacemaker_control, name, lambda *words, name=name, **_: done.append((name, *words))
        )
    monkeypatch.setattr(from_pacemaker.pacemaker_control, "enabled_units", lambda: ("pacemaker",))
    monkeypatch.setattr(from_pacemaker, "_files", lambda *_: [File("config", "ha.cf", b"node a\n", 0o644)])
    monkeypatch.setattr(from_pacemaker.system_setup, "release_commands_and_units", list)
    monkeypatch.setattr(from_pacemaker.pacemaker_control, "read_cib", theirs)
    monkeypatch.setattr(systemd_settings, "CARRIED", tmp_path / "carried/adopted.conf")
    monkeypatch.setattr(drop_in, "UNITS", tmp_path)

    def fail() -> None:
        raise Failure(1, "there is no room")

    monkeypatch.setattr(from_pacemaker.system_setup, "claim_commands_and_units", fail)
    monkeypatch.setattr(from_pacemaker.node_service_control, "stop", lambda: None)
    monkeypatch.setattr(from_pacemaker.node_service_control, "enable", lambda wanted=True: True)
    directories = NodeDirectories(*(tmp_path / name for name in ("config", "state", "run", "log")))
    before = from_pacemaker.PacemakerCluster(read_corosync_conf(CONF, "corosync.conf"), b"k" * 256, theirs())
    with pytest.raises(Failure, match="no room"):
        from_pacemaker.adopt(before, directories, lambda text: None)
    assert not (directories.config / "ha.cf").exists()
    assert not (directories.state / FROM_PACEMAKER).exists(), "there is nothing to go back from"
    assert done[-4:] == [
        ("start", ("pacemaker",)),
        ("delete_option", from_pacemaker.FIRST_NODE_OPTION),
        ("end_node_maintenance",),
        ("set_option", "maintenance-mode", "false"),
    ]


def test_booth_is_not_refused():
    configuration = theirs(DB.format("booth-site", "")).section("configuration")
    assert list(objections(read_corosync_conf(CONF, "corosync.conf"), configuration, "a", None)) == []


def test_host_names_resolve_to_non_loopback_addresses():
    conf = read_corosync_conf(CONF.replace("10.0.0.1", "a").replace("10.0.0.2", "b"), "corosync.conf")
    hosts = {"a": ("127.0.1.1", "10.0.0.1"), "b": ("10.0.0.2",)}
    assert "ucast eth0 10.0.0.2\n" in our_ha_cf(conf, {}, "a", LINKS, lambda name: hosts.get(name, (name,)))
    hosts["b"] = ()
    with pytest.raises(Failure, match="has 'b' for b: expected an IPv4 address"):
        our_ha_cf(conf, {}, "a", LINKS, lambda name: hosts.get(name, (name,)))


def test_alternative_quorum_options_are_recognised():
    conf = CONF.replace("nodeid: 2", "nodeid: 2\nquorum_votes: 2").replace(
        "provider:", "auto_tie_breaker: 1\nprovider:"
    )
    assert read_corosync_conf(conf, "corosync.conf").of_votes == ("auto_tie_breaker", "quorum_votes")


def test_secrets_are_read_as_pacemaker_does_and_signed_on_rollback(tmp_path, monkeypatch):
    monkeypatch.setattr(cib_secrets, "PACEMAKER_SECRETS", tmp_path / "theirs")
    directories = NodeDirectories(*(tmp_path / name for name in ("config", "state", "run", "log")))
    cib_secrets.write_pacemaker_secrets({"db/password": b"abc"})
    assert (tmp_path / "theirs/db/password.sign").read_text() == "900150983cd24fb0d6963f7d28e17f72\n"
    assert (tmp_path / "theirs/db/password").stat().st_mode & 0o077 == 0
    (tmp_path / "theirs/db/password").write_text(" a b \nmore\n")
    from_pacemaker.JoinFiles(directories).put(cib_secrets.our_files(cib_secrets.read_pacemaker_secrets()))
    assert read_secret(directories, "db", "password") == " a b"
    assert cib_secrets.read_own_secrets(directories) == {"db/password": b" a b"}
    assert len(list(cib_secrets.rollback_objections({"a/b": b"two\nlines", "a/c": b"blank ", "a/d": b"well"}))) == 2
    needs = '<instance_attributes id="i"><nvpair id="n" name="key" value="lrm://"/></instance_attributes>'
    (told,) = cib_secrets.missing_secret_warnings(
        theirs(DB.format("Dummy", needs)), cib_secrets.read_pacemaker_secrets()
    )
    assert "cannot run db, because the secret parameter key is missing" in told


def test_ticket_is_transferred_again_only_if_changed():
    old, new = theirs(), theirs()

    def switch(document, name, granted):
        apply_requests(document, [ticket_change_request(document.root, name, {"granted": granted}, [])])

    def a_node_comes():
        left = old.copy()
        apply_requests(
            old,
            ticket_transfer.merge_requests(ticket_transfer.status_with_digests(ticket_transfer.ticket_digests(left))),
        )
        apply_requests(new, ticket_transfer.merge_requests(ticket_transfer.changes_to_transfer(left, new)))

    for name in ("A", "B", "C"):
        switch(old, name, "true")
    a_node_comes()
    assert ticket_transfer.granted(new) == ["A", "B", "C"]
    switch(old, "A", "false")
    switch(new, "B", "false")
    a_node_comes()
    assert ticket_transfer.granted(new) == ["C"]
    assert ticket_transfer.HANDED not in tickets(new.root)["A"].attributes


@pytest.fixture
def unit_files(tmp_path, monkeypatch):
    monkeypatch.setenv("SYSTEMD_UNIT_PATH", str(tmp_path))
    monkeypatch.setattr(drop_in, "UNITS", tmp_path)
    monkeypatch.setattr(systemd_settings, "ENVIRONMENTS", (tmp_path / "default",))
    return tmp_path


WEB = '<primitive id="web" class="systemd" type="web"/><primitive id="old" class="lsb" type="old"/>'


def test_pacemaker_unit_overrides_are_carried_over_or_reported(unit_files):
    for name, text in {
        "pacemaker.service.d/sap.conf": (
            "[Unit]\nDescription=x\n# After=no.service\nAfter=sap.service web.service \\\n corosync.service\n"
            "[Service]\nLimitNOFILE=9\nTimeoutStopSec=1h\nExecStartPre=/usr/sbin/corosync-cfgtool -s\n"
        ),
        "corosync.service.d/disks.conf": "[Unit]\nRequiresMountsFor=/srv\n",
        "multipathd.service": "[Unit]\nBefore=pacemaker.service\n",
        "web.service": "[Unit]\nBefore=pacemaker.service\n",
        "default": "# PCMK_debug=no\nPCMK_logfile=none\nhttps_proxy=x\n",
    }.items():
        (unit_files / name).parent.mkdir(exist_ok=True)
        (unit_files / name).write_text(text)
    found = systemd_settings.read_pacemaker_settings(theirs(WEB))
    assert found.unit == ("RequiresMountsFor=/srv", "After=sap.service", "After=multipathd.service")
    assert found.service == (
        f"EnvironmentFile=-{unit_files}/default",
        "LimitNOFILE=9",
        'Environment="PACEKEEPER_KEEP=https_proxy"',
    )
    for notice, setting in zip(found.left, ("TimeoutStopSec=", "ExecStartPre=", "PCMK_logfile"), strict=True):
        assert setting in notice


@pytest.mark.slow
def test_preview_names_every_variable_and_ineffective_property(unit_files):
    (unit_files / "default").write_text('PCMK_panic_action="off"\nPCMK_new=1\nexport PCMK_debug=1\nHA_fail_fast=1\n')
    (unit_files / "more").write_text("PCMK_blackbox=yes\n")
    (unit_files / "pacemaker.service.d").mkdir()
    (unit_files / "pacemaker.service.d/own.conf").write_text(
        f'[Service]\nEnvironment=PCMK_panic_action=crash "PCMK_stderr=a b"\nEnvironmentFile={unit_files}/more\n'
    )
    document = theirs()
    properties = ("load-threshold", "crmd-integration-timeout", "no-such-property")
    nightly = (
        b'<cluster_property_set id="nightly"><rule id="r" score="0"><date_expression id="e" operation="gt" '
        b'start="2020-01-01"/></rule><nvpair id="n" name="enable-acl" value="true"/></cluster_property_set>'
    )
    requests = [set_property(name, "50%" if "load" in name else "5") for name in properties]
    apply_requests(document, [*requests, Request("create", "crm_config", xml=nightly)])
    settings = systemd_settings.read_pacemaker_settings(document)
    cluster = from_pacemaker.PacemakerCluster(read_corosync_conf(CONF, "conf"), b"key", document, settings=settings)
    summary = summarize(cluster)
    lines = [*summary.migrated, *summary.warnings, *summary.differences]
    assert "node options: PCMK_panic_action=off" in lines
    variables = ("default:2: PCMK_new is", "PCMK_debug has no", "HA_fail_fast is", "PCMK_blackbox is", "PCMK_stderr is")
    for text in (*variables, *properties, "with a rule", "fencing-reaction defaults to panic"):
        assert text in "\n".join(lines)


def test_bmc_without_a_host_list_blocks_the_migration():
    document = theirs()
    device = b'<primitive id="bmc" class="stonith" type="fence_ipmilan"/>'
    apply_requests(document, [Request("create", "resources", xml=device)])
    with pytest.raises(ProcedureError, match="these fence devices would not be used"):
        summarize(from_pacemaker.PacemakerCluster(read_corosync_conf(CONF, "conf"), b"key", document))


def test_invalid_node_option_blocks_the_migration(unit_files, monkeypatch):
    monkeypatch.setattr(from_pacemaker.pacemaker_control, "running_sbd", lambda: None)
    (unit_files / "default").write_text("PCMK_node_start_state=stanby\n")
    settings = systemd_settings.read_pacemaker_settings(theirs())
    assert settings.service == (f"EnvironmentFile=-{unit_files}/default",)
    cluster = from_pacemaker.PacemakerCluster(read_corosync_conf(CONF, "conf"), b"key", theirs(), settings=settings)
    assert any("default:1: invalid" in each.text for each in from_pacemaker.migration_objections(cluster))


def test_transient_utilization_is_migrated():
    apply_requests(document := theirs(), [set_transient_attribute("1", "#utilization:cpu", "4")])
    saved = nodes(Document.from_bytes(our_cib(document)))[0].attributes[OTHER_MANAGER]
    assert from_text(saved) == {"master-db": "10", "#utilization:cpu": "4"}


def test_unit_rollback_uses_only_commands_that_the_service_manager_supports(unit_files):
    for unit in ("web.service", "old.service"):
        drop_in.provide(unit)
    systemd_settings.release_resource_units(to_pacemaker=theirs(WEB))
    assert drop_in.units() == ["web.service"]
    assert "Before=pacemaker.service" in drop_in.path_of("web.service").read_text()
    systemd_settings.release_resource_units()
    assert drop_in.units() == []


def test_dry_run_needs_no_cluster_until_it_reads():
    class NoCluster:
        name, live = "live", True

        def read(self):
            raise BackendError(102, "cannot reach the cluster on this node")

    trial = MemoryBackend(NoCluster())
    require_live_cib(SimpleNamespace(backend=trial))
    assert take_report(trial)[1] == "nothing was changed"
    with pytest.raises(BackendError, match="cannot reach"):
        trial.read()


OF_IPV6 = (*LINKS, Interface("eth0", "fd00::1", 64, 1500), *(Interface(f"eth{n}", "fe80::1", 64, 1500) for n in (0, 1)))


def links_of(conf, **resolve):
    text = our_ha_cf(read_corosync_conf(conf, "corosync.conf"), {}, "a", OF_IPV6, **resolve)
    return [(link.device, link.address) for link in parse_ha_cf(text.encode(), Path("ha.cf"), "a").config.links]


def test_ipv6_rings_become_links():
    conf = CONF.replace("10.0.0.", "FD00:0::").replace("10.1.0.1", "fe80::1%eth1").replace("10.1.0.2", "fe80::2%ens3")
    assert links_of(conf) == [("eth0", "fd00::1"), ("eth1", "fe80::1"), ("eth0", "fd00::2"), ("eth1", "fe80::2")]
    with pytest.raises(Failure, match=r"has '10\.0\.0\.2' for b: expected an IPv6 address"):
        links_of(CONF.replace("10.0.0.1", "fd00::1"))


@pytest.mark.parametrize(("setting", "address"), [("", "10.0.0.2"), ("ip_version: ipv6", "fd00::2")])
def test_dual_stack_names_use_ipv4_unless_corosync_conf_excludes_it(setting, address):
    conf = CONF.replace("10.0.0.1", "a").replace("10.0.0.2", "b").replace("transport: knet", setting)
    hosts = {"a": ("10.0.0.1", "fd00::1"), "b": ("10.0.0.2", "fd00::2")}
    assert links_of(conf, resolve=lambda name: hosts.get(name, (name,)))[2] == ("eth0", address)


@pytest.mark.parametrize(("operation", "expected"), [("start", 1), ("stop", 0)])
def test_resources_that_were_left_on_a_deleted_remote_node_prevent_the_migration(operation, expected):
    document = Document.from_bytes(
        f"""<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><resources/></configuration><status>
        <node_state id="db7" uname="db7" remote_node="true"><lrm id="db7"><lrm_resources><lrm_resource id="db">
        <lrm_rsc_op id="db_last_0" operation="{operation}" call-id="5" rc-code="0" op-status="0" interval="0"/>
        </lrm_resource></lrm_resources></lrm></node_state></status></cib>""".encode()
    )
    found = [each.text for each in deleted_remote_objections(document)]
    assert found == ["db may still run on the deleted remote node db7"] * expected
