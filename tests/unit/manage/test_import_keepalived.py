"""An imported keepalived.conf places addresses as VRRP does. Unsupported input is rejected with its position."""

import os
import random
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from cib.configuration import resources
from cib.document import Document
from manage.cib_backend import FileBackend
from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers import active_nodes, apply
from manage.importers.format_detection import propose
from manage.importers.keepalived import notify_scripts
from manage.importers.keepalived.preprocessor import Reader
from manage.importers.keepalived.script_checks import Command
from manage.importers.proposal import NotImported, Proposal, Requirement, Source, Verdict, format_preview_notes
from ocf import track
from tests.unit.crmsh.destinations import destinations_of
from tests.unit.crmsh.shell import run
from tests.unit.ocf.call import call


def cib(nodes=("n1", "n2"), configuration="<crm_config/>{nodes}<resources/><constraints/>") -> str:
    listed = "<nodes>" + "".join(f'<node id="{name}" uname="{name}"/>' for name in nodes) + "</nodes>"
    return (
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">'
        f"<configuration>{configuration.format(nodes=listed)}</configuration><status/></cib>"
    )


def instance(*lines: str, name="web", address="192.0.2.10/24", number=51) -> str:
    inside = "".join(f"  {line}\n" for line in lines)
    head = f"vrrp_instance {name} {{\n  interface eth0\n  virtual_router_id {number}\n"
    return f"{head}{inside}  virtual_ipaddress {{\n    {address}\n  }}\n}}\n"


def script(*lines: str, command="/bin/check") -> str:
    return f'vrrp_script check {{\n  script "{command}"\n' + "".join(f"  {line}\n" for line in lines) + "}\n"


TRACKS = "track_script { check }"


def imported(*texts: str | bytes, nodes=("n1", "n2")) -> tuple[Proposal, WorkingCopy]:
    copy = WorkingCopy.from_bytes(cib(nodes).encode())
    files = [text.encode() if isinstance(text, str) else text for text in texts]
    proposal = propose([Source(f"{node}.conf", data) for node, data in zip(nodes, files, strict=False)], copy)
    apply.apply_proposal(copy, proposal)
    return proposal, copy


def parameters(*texts: str) -> dict[str, dict[str, str]]:
    return {each.id: each.parameters for each in resources(imported(*texts)[1].document)}


def said(proposal: Proposal, verdict: Verdict) -> str:
    return "\n".join(f"{each.place}: {each.text}" for each in proposal.remarks if each.verdict is verdict)


def where(copy: WorkingCopy, attributes: dict[str, dict[str, object]], now: str = "", group: str = "web") -> str:
    """The node that the group goes to from the node `now`, when the nodes have these attributes and their links."""
    states = ""
    for node, own in attributes.items():
        pairs = "".join(
            f'<nvpair id="{node}-{name}" name="{name}" value="{value}"/>'
            for name, value in {"link-eth0": 1, **own}.items()
            if value is not None
        )
        running = "".join(
            f'<lrm_resource id="{each.id}" class="ocf" provider="pacekeeper" type="{each.type}">'
            f'<lrm_rsc_op id="{each.id}_last_0" operation="start" operation_key="{each.id}_start_0" call-id="1" '
            'rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x"/></lrm_resource>'
            for each in resources(copy.document)
            if each.container == group and node == now
        )
        states += (
            f'<node_state id="{node}" uname="{node}" in_ccm="true" crmd="online" join="member" expected="member">'
            f'<transient_attributes id="{node}"><instance_attributes id="s-{node}">{pairs}</instance_attributes>'
            f'</transient_attributes><lrm id="{node}"><lrm_resources>{running}</lrm_resources></lrm></node_state>'
        )
    document = re.sub(r"<status\s*/>", f"<status>{states}</status>", copy.text)
    return " ".join(destinations_of(document.encode(), group))


# -- who has the addresses


def elected(priorities, weight, reverse, good, preempts, now) -> set[str]:
    """The nodes that VRRP may end up with. Source: RFC 5798, section 6.4; keepalived.conf(5) for the weights."""
    fit = [node for node in priorities if weight or good[node] != reverse]
    counts = {node: good[node] == (weight > 0) for node in fit}
    effective = {node: priorities[node] + counts[node] * weight * (-1 if reverse else 1) for node in fit}
    best = {node for node in fit if effective[node] == max(effective.values())}
    return {now} if now in fit and (not preempts or now in best) else best or {""}


@pytest.mark.parametrize("seed", range(12))
def test_group_placement_matches_vrrp(seed):
    chance = random.Random(seed)
    nodes = ("n1", "n2", "n3")[: chance.choice((2, 3))]
    priorities = {node: chance.choice((100, 100, 101, 102, 150)) for node in nodes}
    weight, reverse, preempts = chance.choice((0, 0, 1, 2, -1, -2, -60)), chance.random() < 0.2, chance.random() < 0.7
    addresses = "\n".join(f"192.0.2.{10 + number}" for number in range(chance.choice((1, 4))))
    check = script(f"weight {weight}{' reverse' * reverse}")
    more = "preempt" if preempts else "nopreempt"
    texts = [check + instance(f"priority {priorities[node]}", more, TRACKS, address=addresses) for node in nodes]
    _, copy = imported(*texts, nodes=nodes)
    for _ in range(6):
        good, now = {node: chance.random() < 0.6 for node in nodes}, chance.choice(("", *nodes))
        found = where(copy, {node: {"check": int(good[node])} for node in nodes}, now)
        assert found in elected(priorities, weight, reverse, good, preempts, now), (good, now)


def test_node_with_a_down_link_or_pending_check_gets_no_address():
    _, copy = imported(instance("priority 150"), instance("priority 100"))
    assert [where(copy, {"n1": {"link-eth0": link}, "n2": {}}, "n2") for link in (1, 0, None)] == ["n1", "n2", "n2"]
    untracked = parameters(instance("dont_track_primary"))
    assert "track-link-eth0" not in untracked
    assert [each["check_link_status"] for name, each in untracked.items() if name.startswith("ip-")] == ["false"]


def test_nopreempt_on_the_preferred_node_prevents_failback_after_a_weight_change():
    check = script("weight -60")
    _, copy = imported(check + instance("priority 150", "nopreempt", TRACKS), check + instance(TRACKS))
    well, ill = {"check": 1}, {"check": 0}
    assert where(copy, {"n1": well, "n2": well}, "n1") == "n1"
    assert where(copy, {"n1": ill, "n2": well}, "n1") == "n2"
    assert where(copy, {"n1": well, "n2": well}, "n2") == "n2"
    assert where(copy, {"n1": ill}, "n1") == "n1"


def test_preempt_delay_holds_back_a_node_that_returns_but_not_the_last_one():
    _, copy = imported(instance("priority 150", "preempt_delay 30"), instance())
    assert where(copy, {"n1": {"up-for-30s": 0}, "n2": {"up-for-30s": 1}}, "n2") == "n2"
    assert where(copy, {"n1": {"up-for-30s": 0}, "n2": {"up-for-30s": 1}}, "n1") == "n1"
    assert where(copy, {"n1": {"up-for-30s": 1}, "n2": {"up-for-30s": 1}}, "n2") == "n1"
    assert where(copy, {"n1": {"up-for-30s": 0}}) == "n1"


def test_track_file_value_is_weighted_and_can_signal_a_fault():
    file = "track_file load {\n file /run/load\n weight -10\n}\n"
    texts = [file + instance(f"priority {priority}", "track_file { load }") for priority in (120, 100)]
    _, copy = imported(*texts)
    assert parameters(*texts)["track-load"] == {"name": "load", "file": "/run/load", "multiplier": "-1000"}
    assert [where(copy, {"n1": {"load": -1000 * number}, "n2": {"load": 0}}) for number in (1, 3)] == ["n1", "n2"]
    assert [where(copy, {"n1": {"load": -1000 * number}}) for number in (25, 26)] == ["n1", ""]


@pytest.mark.parametrize(
    ("lines", "moves"),
    [(("state MASTER", "priority 150", "nopreempt"), "n1"), (("state MASTER",), "n1"), (("nopreempt",), "n2")],
)
def test_nopreempt_and_default_priority_depend_on_the_initial_state(lines, moves):
    _, copy = imported(instance(*lines), instance("priority 99", "nopreempt"))
    assert where(copy, {"n1": {}, "n2": {}}, "n2") == moves


def test_weights_that_keepalived_ignores_are_ignored_and_named():
    group = "vrrp_sync_group both {\n group {\n web\n inner\n }\n}\n" + instance(name="inner", address="10.0.0.1")
    for text in (instance("priority 255", TRACKS), group + instance(TRACKS, "track_interface { eth1 weight 5 }")):
        proposal, copy = imported(script("weight -5") + text)
        assert "check has no effect" in said(proposal, Verdict.SAME)
        assert copy.find("track-check") is None
    assert where(copy, {"n1": {"link-eth1": 0}, "n2": {"link-eth1": 1}}, "n1", "both") == "n2"
    assert where(copy, {"n1": {"link-eth1": 0}, "n2": {"link-eth1": 0}}, "n1", "both") == "n1"
    assert [each.id for each in resources(copy.document) if each.container == "both"] == [
        "ip-192.0.2.10",
        "ip-10.0.0.1",
    ]


def test_node_condition_does_not_apply_to_other_nodes():
    text = instance("@n1 priority 150")
    assert "location web-on-n2 web 10000: n2" in imported(text, text)[0].lines


def test_node_without_a_file_is_excluded_and_a_single_file_applies_to_all():
    nodes = ("n1", "n2", "n3")
    assert where(imported(instance(), instance(), nodes=nodes)[1], {"n3": {}}) == ""
    _, copy = imported(instance("state MASTER", "priority 100"), nodes=nodes)
    assert [where(copy, {"n3": {}}), where(copy, {"n1": {}, "n3": {}}, "n3")] == ["n3", "n1"]


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (Source("a", instance("priority 150").encode(), "n2"), Source("b", instance().encode())),
        (Source("copies/n2/k.conf", instance("priority 150").encode()), Source("b", instance().encode())),
        (Source("a", instance("priority 150").encode()), Source("keepalived-n1.conf", instance().encode())),
        (Source("a", b"global_defs { router_id N2 }\n" + instance("priority 150").encode()),
         Source("b", instance().encode())),
        (Source("a", instance("@n1 priority 100", "@^n1 priority 150").encode()), None),
        (Source("a", instance("@low priority 100", "@high priority 150").encode()), None),
    ],
)  # fmt: skip
def test_files_are_matched_to_nodes(first, second):
    proposal = propose([first, *filter(None, [second])], WorkingCopy.from_bytes(cib().encode()))
    assert "location web-on-n2 web 15000: n2" in proposal.lines


def test_instances_with_equal_priorities_start_on_one_node_and_stay_where_they_are():
    nodes = ("n1", "n2", "n3")
    _, copy = imported(instance() + instance(name="inner", address="10.0.0.1", number=52), nodes=nodes)
    for up in (nodes, nodes[1:]):
        assert {where(copy, {node: {} for node in up}, group=group) for group in ("web", "inner")} == {up[0]}
    assert where(copy, {node: {} for node in nodes}, "n3") == "n3"


# -- what moves


def test_per_node_differences_become_rules():
    proposal, _ = imported(instance(), instance(name="other").replace("eth0", "ens3"))
    (line,) = (line for line in proposal.lines if line.startswith("primitive ip-"))
    assert "params 2: rule #uname eq n2 nic=ens3 params 1: ip=192.0.2.10 cidr_netmask=24 nic=eth0 meta " in line
    assert "location cl-track-link-ens3-nodes cl-track-link-ens3 rule -inf: #uname ne n2" in proposal.lines


def test_address_options_are_kept_and_the_mac_moves_only_with_use_vmac():
    addresses = "192.0.2.10 label eth0:web\n198.51.100.1/255.255.255.0 dev eth1 brd + noprefixroute\n2001:DB8::1"
    found = parameters(instance(address=addresses))
    assert found["ip-192.0.2.10"] == {"ip": "192.0.2.10", "cidr_netmask": "32", "nic": "eth0", "iflabel": "web"}
    assert found["ip-198.51.100.1"] == {
        "ip": "198.51.100.1", "cidr_netmask": "24", "nic": "eth1", "broadcast": "+", "noprefixroute": "true"
    }  # fmt: skip
    assert found["ip-2001-db8-1"].items() >= {"ip": "2001:db8::1", "nodad": "true", "preferred_lft": "0"}.items()
    assert not any(name.startswith("mac-") for name in found)
    found = parameters(instance("use_vmac", address=addresses) + instance("use_vmac six", name="b", address="fd00::1"))
    assert found["mac-vrrp.51"] == {"nic": "eth0", "name": "vrrp.51", "mac": "00:00:5e:00:01:33"}
    assert found["mac-six"]["mac"] == "00:00:5e:00:02:33"
    assert [found[name]["nic"] for name in ("ip-192.0.2.10", "ip-198.51.100.1")] == ["vrrp.51", "eth1"]


@pytest.mark.parametrize(
    ("theirs", "ours"),
    [
        ("src 10.0.0.1 to 10.1.0.0/16 gw 10.0.0.2 dev eth1 no_track", "10.1.0.0/16 src 10.0.0.1 via 10.0.0.2 dev eth1"),
        ("default via 10.0.0.2 or 10.0.0.3 dev eth1",
         "default nexthop via 10.0.0.2 dev eth1 nexthop via 10.0.0.3 dev eth1"),
        ("blackhole 10.2.0.1 append", "append blackhole 10.2.0.1/32"),
        ("table 7 default dev eth1 inet6", "inet6 default table 7 dev eth1"),
    ],
)  # fmt: skip
def test_routes_are_converted_to_ip_syntax(theirs, ours):
    assert parameters(instance(f"virtual_routes {{ {theirs} }}"))["routing-web"] == {
        "routes": ours,
        "retry_unreachable": "true",
    }


def test_rules_get_the_preferences_that_keepalived_gives():
    rules = "virtual_rules {\n from 10.0.0.0/8 table 2\n to 10.0.0.0/8 table 2 priority 9\n fwmark 1 table 3\n}"
    assert parameters(instance(rules))["routing-web"]["rules"].split("; ") == [
        "from 10.0.0.0/8 table 2 preference 16384", "to 10.0.0.0/8 table 2 priority 9",
        "fwmark 1 table 3 preference 16383"
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("theirs", "ours"),
    [
        ("/bin/check  'a b' #1", "/bin/check 'a b' '#1'"),
        ("/bin/sh -c 'ss | grep :80'", "/bin/sh -c 'ss | grep :80'"),
        ("ss | grep :80", "/bin/sh -c 'ss | grep :80'"),
        ("pidof a &>/dev/null", "/bin/bash -c 'pidof a &>/dev/null'"),
        ("pidof a >/dev/null 2>&1", "/bin/sh -c 'pidof a >/dev/null 2>&1'"),
        ("[[ -f /down ]] && exit 1 || exit 0", "/bin/bash -c '[[ -f /down ]] && exit 1 || exit 0'"),
        ("</dev/tcp/127.0.0.1/80", "/bin/bash -c '</dev/tcp/127.0.0.1/80'"),
    ],
)
def test_scripts_keep_arguments_and_use_a_shell_only_for_metacharacters(theirs, ours):
    text = "global_defs { script_user nobody nogroup }\n" + script("interval 3", "fall 2", command=theirs)
    assert parameters(text + instance(TRACKS))["track-check"] == {
        "name": "check", "script": ours, "timeout": "3", "user": "nobody", "group": "nogroup", "fall": "2"
    }  # fmt: skip


def test_a_check_of_keepalived_itself_is_left_out():
    proposal, copy = imported(script(command="killall -0 keepalived") + instance(TRACKS))
    assert copy.find("track-check") is None
    assert "n1.conf:1: check checks for keepalived itself" in said(proposal, Verdict.NO_COUNTERPART)


@pytest.mark.parametrize(
    ("line", "stops"),
    [("systemctl stop keepalived", True), ("killall -9 keepalived", True), ("/etc/init.d/keepalived stop", True),
     ("service keepalived restart", True), ("systemctl restart keepalived", True),
     ("kill $(cat /var/run/keepalived.pid)", True), ("ps ax | grep [k]eepalived | cut -c-7 | xargs kill", True),
     ("p=$(pgrep -o keepalived)\n/bin/kill $p", True), ("pkill -f 'keepalived'", True), ("kill $PPID", True),
     ("grep -q up /etc/keepalived/state || pkill nginx", False), ("grep -q up /run/keepalived.state; kill 7", False),
     ("# pkill keepalived", False), ("kill -0 1 || echo gone >>/var/log/keepalived.log", False)],
)  # fmt: skip
def test_a_script_that_hands_over_by_stopping_keepalived_is_found_on_the_node(tmp_path, line, stops):
    (path := tmp_path / "a check").write_text(f"#!/bin/sh\n{line}\n")
    path.chmod(0o755)
    proposal, _ = imported(script(command=f"'{path}'") + instance(TRACKS))
    own = [
        Requirement("localhost", each.test, each.otherwise) for each in proposal.requirements if "a check" in each.test
    ]
    assert ["stops or starts keepalived" in text for text in apply.unmet_requirements(own)] == [True] * stops


CALLERS = {
    "check": lambda command: script(command=command) + instance(TRACKS),
    "notify": lambda command: instance(f'notify_fault "{command}"'),
    "real server": lambda command: (
        instance() + f'virtual_server 192.0.2.10 80 {{\n real_server 10.0.0.1 80 {{ notify_down "{command}" }}\n}}'
    ),
}


@pytest.mark.parametrize("caller", CALLERS)
def test_script_that_stops_keepalived_is_detected_for_every_caller(tmp_path, caller):
    (tmp_path / "down.sh").write_text("pkill keepalived\n")
    proposal, _ = imported(CALLERS[caller](f"/bin/sh {tmp_path}/down.sh"))
    own = {Requirement("localhost", each.test, each.otherwise) for each in proposal.requirements if ".sh" in each.test}
    assert ["down.sh stops or starts keepalived" in text for text in apply.unmet_requirements(list(own))] == [True]
    with pytest.raises(NotImported, match=r"n1.conf:\d+: this command stops or starts keepalived"):
        imported(CALLERS[caller]("/bin/sh -c 'pidof nginx || systemctl stop keepalived'"))


def test_checks_that_keepalived_never_ran_are_not_run_and_are_named():
    proposal, copy = imported(instance(TRACKS) + script())
    assert (copy.find("track-check"), "defined later" in said(proposal, Verdict.TO_DO)) == (None, True)
    assert "n1.conf:1: the script check is not imported" in said(imported(script() + instance())[0], Verdict.SAME)
    assert (
        parameters(script() + script(command="/bin/other") + instance(TRACKS))["track-check"]["script"] == "/bin/check"
    )
    assert "track-link-eth0" not in parameters(instance("dont_track_primary", "track_interface { eth0 }"))


def test_address_owner_outranks_every_weight():
    check = script("weight 20")
    _, copy = imported(check + instance("priority 255", TRACKS), check + instance("priority 254", TRACKS))
    assert where(copy, {"n1": {}, "n2": {"check": 1}}, "n2") == "n1"


@pytest.mark.parametrize(("line", "waits"), [("", False), ("strict_mode off", True)])
def test_strict_mode_ignores_preempt_delay(line, waits):
    text = "global_defs { vrrp_strict }\n" + instance("@n1 priority 150", "preempt_delay 30", line)
    assert ("track-up-for-30s" in parameters(text)) is waits


@pytest.mark.parametrize(("peers", "is_told"), [("10.0.0.2", False), ("10.0.0.1\n10.0.0.2", False), ("a\nb", True)])
def test_peer_outside_the_cluster_is_reported(peers, is_told):
    proposal, _ = imported(instance("unicast_src_ip 10.0.0.1", f"unicast_peer {{\n{peers}\n}}"))
    assert ("VRRP peers outside the cluster" in said(proposal, Verdict.TO_DO)) is is_told


def test_passwords_of_scripts_are_neither_in_the_preview_nor_in_a_refusal(tmp_path):
    command = "/usr/bin/mysqladmin -phush ping"
    (path := tmp_path / "cib.xml").write_text(cib())
    for text in (script(command=command) + instance(TRACKS, f'notify "{command}"'), script(command=f"{command} '")):
        (tmp_path / "k").write_text(text)
        ran = run(path, f"configure import {tmp_path}/k --dry-run")
        assert ("hush" in ran.out + ran.err, "-p******" in ran.out + ran.err) == (False, True)


def test_virtual_server_file_is_shared_and_stop_removes_only_its_own_servers():
    def own(name, port):
        servers = f"virtual_server 192.0.2.10 80 {{\n}}\nvirtual_server 192.0.2.10 {port} {{\n}}\n"
        return f"global_defs {{\nrouter_id {name}\nlvs_flush_on_stop\n}}\n" + instance() + servers

    (file,) = imported(own("a", 81), own("b", 82))[0].files
    for node, name, port in (("n1", "a", 81), ("n2", "b", 82)):
        assert [line.text for line in Reader(Source("k", file.text.encode()), node, []).lines()] == [
            "global_defs {", f"router_id {name}", "lvs_flush_on_stop VS", "}",
            "virtual_server 192.0.2.10 80 {", "}", f"virtual_server 192.0.2.10 {port} {{", "}",
        ]  # fmt: skip


def notify_line(directory: Path, keyword: str = "notify", argument: str = "") -> str:
    (directory / "tell").write_text(f'#!/bin/sh\necho "$@" >>{directory}/told\n')
    (directory / "tell").chmod(0o755)
    return f'{keyword} "{directory}/tell {argument}" root'


def notified(program: str, directory: Path, results: dict[str, str], *, is_master=False, node="n1") -> list[str]:
    """Run a generated notify program with the given check results, and return the calls that it makes."""
    for name, value in results.items():
        (directory / f"{node}-track-track-{name}.state").write_text(value and f"{value} 0 0\n")
    marker = directory / f"{node}-master-web"
    marker.touch() if is_master else marker.unlink(missing_ok=True)
    (directory / "told").write_text("")
    mocks = f"id() {{ echo 0; }}; uname() {{ echo {node}; }}; attrd_updater() {{ :; }}\n"
    subprocess.run(
        ["sh", "-c", mocks + re.sub("/run/(resource-agents/)?", f"{directory}/{node}-", program)], check=True
    )
    return (directory / "told").read_text().splitlines()


def test_one_program_for_notify_scripts_serves_all_nodes(tmp_path):
    texts = [instance(f"priority {priority}", "dont_track_primary", notify_line(tmp_path)) for priority in (120, 90)]
    program = imported(*texts, nodes=("n1", "n2", "n3"))[0].files[0].text
    told = [notified(program, tmp_path, {"link-lo": "1"}, node=node) for node in ("n1", "n2.example.org", "n3")]
    assert told == [["INSTANCE web BACKUP 120"], ["INSTANCE web BACKUP 90"], []]


@pytest.mark.slow
def test_notify_wrapper_reports_each_new_state_once(tmp_path):
    text = instance(notify_line(tmp_path, argument="'a;b'"), notify_line(tmp_path, "notify_fault", "fault"))
    program = imported(text)[0].files[0].text
    assert parameters(text)["track-link-eth0"]["on_update"] == "/etc/keepalived/notify-web"
    for link, is_master, states in [
        ("", 0, ""), ("1", 0, "BACKUP"), ("1", 1, "MASTER"), ("1", 1, ""), ("0", 0, "fault FAULT"), ("1", 0, "BACKUP"),
        ("0", 0, "fault FAULT"), ("1", 1, "BACKUP MASTER"), ("", 0, "BACKUP STOP"),
    ]:  # fmt: skip
        expected = [each if each == "fault" else f"a;b INSTANCE web {each} 100" for each in states.split()]
        assert notified(program, tmp_path, {"link-eth0": link}, is_master=is_master) == expected


@pytest.mark.parametrize(("weight", "value", "priority"), [("5", "1", 105), ("-5 reverse", "0", 105), ("-200", "0", 1)])
def test_notify_script_receives_the_effective_priority(tmp_path, weight, value, priority):
    program = imported(script(f"weight {weight}") + instance(TRACKS, notify_line(tmp_path)))[0].files[0].text
    assert notified(program, tmp_path, {"link-eth0": "1", "check": value}) == [f"INSTANCE web BACKUP {priority}"]


def test_virtual_servers_go_with_their_addresses_and_the_others_run_everywhere():
    def server(head):
        return f'virtual_server {head} {{\n real_server 10.0.0.1 80 {{ MISC_CHECK {{ misc_path "/x #1" }} }}\n}}\n'

    shared = "global_defs {\n smtp_server 10.0.0.25\n vrrp_strict\n lvs_flush\n}\nSSL { password hush }\n"
    group = "virtual_server_group range { 192.0.2.10-11 443 }\n"
    servers = "".join(map(server, ("192.0.2.10 80", "group range", "fwmark 1", "203.0.113.1 80")))
    proposal, copy = imported(shared + instance(address="192.0.2.10\n192.0.2.11") + group + servers)
    heads = {file.path: re.findall(r"(?m)^(\w.*) \{", file.text) for file in proposal.files}
    assert heads == {
        "/etc/keepalived/ipvs-web.conf": [
            "global_defs", "SSL", "virtual_server_group range", "virtual_server 192.0.2.10 80",
            "virtual_server group range",
        ],
        "/etc/keepalived/ipvs.conf": ["global_defs", "SSL", "virtual_server fwmark 1", "virtual_server 203.0.113.1 80"],
    }  # fmt: skip
    text = proposal.files[0].text
    assert ('misc_path "/x #1"' in text, "hush" in text, "vrrp" in text, "lvs_flush" in text) == (
        True,
        True,
        False,
        False,
    )
    assert "hush" not in format_preview_notes(proposal)
    containers = {each.id: each.container for each in resources(copy.document) if each.type == "ipvs"}
    assert containers == {"web-servers": "web", "virtual-servers": "cl-virtual-servers"}


SYNC = "vrrp_sync_group all {\n group { web }\n sync_group_tracking_weight\n track_script { check weight 5 }\n}\n"


def test_an_unknown_state_means_backup():
    (_, unknown), (_, backup) = (imported(instance(f"state {word}")) for word in ("PEER", "BACKUP"))
    assert unknown.document.to_bytes() == backup.document.to_bytes()


@pytest.mark.parametrize(
    ("text", "ignored"),
    [
        (instance("notify_master /bin/a", "%s"), "notify_master /bin/b"),
        (instance("state MASTER", "%s"), "state BACKUP"),
        (instance("%s", "state MASTER"), "state BACKUP"),
        (instance("%s", "preempt"), "nopreempt"),
        (instance("%s", "nopreempt"), "preempt"),
        (instance("track_interface { eth1 weight 5", "%s }"), "eth1"),
        (script("%s", "weight 4") + instance(TRACKS), "weight 3"),
        (script("weight 4") + instance(TRACKS, "%s"), "track_script { check weight 0 }"),
        (script() + SYNC + instance("%s"), "track_script { check weight 7 }"),
        ("track_file f {\nfile /a\nweight 2\n%s\n}\n" + instance("track_file { f }"), "file /b\nweight 3"),
        ("vrrp_track_process p {\nprocess a\n%s\n}\n" + instance("track_process { p }"), "process b"),
        ("vrrp_sync_group g {\ngroup { web }\n%s\n}\n" + instance(), "group { other }"),
    ],
    ids=range(12),
)
def test_duplicate_directives_resolve_as_in_keepalived(text, ignored):
    """Source: the log of keepalived 2.2.7."""
    twice, once = imported(text % ignored)[0], imported(text % "")[0]
    assert (twice.lines, twice.files) == (once.lines, once.files)


def test_vmac_of_another_instance_is_tracked_by_its_parent_interface():
    outer = instance("use_vmac", name="outer", address="198.51.100.1", number=7).replace("eth0", "eth1")
    _, copy = imported(outer + instance("state MASTER", "priority 100", "track_interface { vrrp.7 }"))
    assert [where(copy, {"n1": {"link-eth1-2": up}, "n2": {"link-eth1-2": 1}}) for up in (1, 0)] == ["n1", "n2"]


def test_an_address_on_two_interfaces_is_refused_and_twice_on_one_is_added_once():
    with pytest.raises(NotImported, match=r"n1.conf:6: fe80::1 is on both eth0 and eth1"):
        imported(instance(address="fe80::1/64\nfe80::1/64 dev eth1"))
    assert parameters(instance(address="192.0.2.10/24\n192.0.2.10/24 dev eth0")) == parameters(instance())


def test_the_first_advertised_address_decides_the_family():
    text = instance("use_vmac", "virtual_ipaddress_excluded { fd00::2 }", address="192.0.2.10\nfd00::1")
    assert parameters(text)["mac-vrrp.51"]["mac"] == "00:00:5e:00:01:33"
    notes = said(imported(text, text)[0], Verdict.DIFFERS)
    assert re.findall(r"(\S+) is imported as a virtual IP, although", notes) == ["fd00::1"] * 2


def test_ignored_sync_group_is_reported_and_keeps_its_checks():
    proposal, copy = imported(script("weight -5") + "vrrp_sync_group all { web }\n" + instance(TRACKS))
    assert "ignored members that are listed outside the 'group { }'" in said(proposal, Verdict.DIFFERS)
    assert where(copy, {"n1": {"check": 0}, "n2": {"check": 1}}, "n1", "all") == "n2"


def test_preferences_are_counted_by_family_and_with_those_of_static_rules():
    rules = instance("virtual_rules {\n to 10.0.0.0/8 table 2\n to fd00::/64 table 2\n}")
    found = parameters("static_rules { from 10.1.0.0/16 table 3 }\n" + rules)["routing-web"]["rules"]
    assert re.findall(r"preference (\d+)", found) == ["16383", "16384"]


@pytest.mark.parametrize(("command", "lacks"), [("test -e /run/up", 0), ("ls /run/up", 0), ("exit 1", 1), ("/no/x", 1)])
def test_path_lookup_takes_precedence_over_shell_builtins(command, lacks):
    wanted = imported(CALLERS["check"](command))[0].requirements
    own = {
        Requirement("localhost", each.test, each.otherwise)
        for each in wanted
        if "missing or not executable" in each.otherwise
    }
    assert len(apply.unmet_requirements(list(own))) == lacks


def test_checks_that_merely_mention_keepalived_are_kept():
    check = CALLERS["check"]
    for command in ("mysqladmin -u keepalived ping", "pg_isready -U keepalived -d keepalived"):
        assert parameters(check(command))["track-check"]["script"] == command
    for command in ("pidof keepalived >/dev/null", "pgrep keepalived && exit 0 || exit 1"):
        assert "track-check" not in parameters(check(command))
    with pytest.raises(NotImported, match=r"n1.conf:2: this check also tests whether keepalived"):
        imported(check("pgrep nginx && pgrep keepalived"))


@pytest.mark.parametrize(
    "name",
    [
        "maintenance",
        "standby",
        "terminate",
        "shutdown",
        "master-db",
        "drill",
        "überwachung",
        "检查",
        "7",
        "inf",
        "date",
    ],
)
def test_check_name_does_not_become_a_reserved_or_invalid_attribute(name):
    text = f"track_file {name} {{ file /f }}\n" + instance(f"track_file {{ {name} }}")
    _, copy = imported(text)
    (attribute,) = (each.parameters["name"] for each in resources(copy.document) if "file" in each.parameters)
    assert attribute.startswith("vrrp-")
    assert where(copy, {"n1": {attribute: 100}, "n2": {attribute: 300}}, "n1") == "n2"


def test_check_does_not_overwrite_an_existing_node_attribute():
    copy = WorkingCopy.from_bytes(cib().encode())
    apply.apply_proposal(copy, Proposal(("node n1 attributes check=daily",)))
    assert "name=vrrp-check-result " in propose([Source("k", (script() + instance(TRACKS)).encode())], copy).lines[0]


AH = "authentication {\n auth_type AH\n auth_pass secret\n}"


@pytest.mark.parametrize(
    ("default", "line", "stays"),
    [("vrrp_strict", "", True), ("", "strict_mode", True), ("", AH, True), ("vrrp_strict", "strict_mode off", False),
     ("vrrp_version 3", AH, False), ("", AH.replace("AH", "PASS"), False),
     ("", "authentication { auth_type AH }", False)],
)  # fmt: skip
def test_strict_mode_and_ah_make_nopreempt_effective_with_state_master(default, line, stays):
    text = f"global_defs {{ {default} }}\n" + instance("state MASTER", "priority 150", "nopreempt", line)
    assert where(imported(text)[1], {"n1": {}, "n2": {}}, "n2") == ("n2" if stays else "n1")


def test_strict_mode_ignores_a_custom_mac_address():
    assert parameters(instance("strict_mode", "use_vmac v 02:00:00:00:00:01"))["mac-v"]["mac"] == "00:00:5e:00:01:33"


def failed_script_checks(text: str, *, is_advisory: bool = False) -> str:
    wanted = [each for each in imported(text)[0].requirements if each.node == "n1" and each.is_advisory == is_advisory]
    own = [Requirement("localhost", each.test, each.otherwise) for each in wanted if "n1.conf" in each.otherwise]
    return "\n".join(apply.unmet_requirements(own))


@pytest.mark.parametrize("line", ["unit=keepalived\nsystemctl stop $unit", "test -e /run/keepalived.pid"])
def test_any_other_reference_to_keepalived_causes_a_warning(tmp_path, line):
    (tmp_path / "check").write_text(line)
    text = CALLERS["check"](f"/bin/sh {tmp_path}/check")
    assert failed_script_checks(text) == ""
    assert "check refers to keepalived" in failed_script_checks(text, is_advisory=True)


def test_command_that_kills_keepalived_through_its_pid_file_is_rejected():
    with pytest.raises(NotImported, match="stops or starts keepalived"):
        imported(CALLERS["check"]("pidof nginx || kill $(cat /run/keepalived.pid)"))


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="changes the owners of files")
@pytest.mark.parametrize("caller", ["check", "notify"])
@pytest.mark.parametrize(
    ("change", "user", "is_rejected"),
    [("true", "root", False), ("chown nobody d/s", "root", True), ("chown nobody d", "root", True),
     ("chmod o+w d", "root", True), ("chmod 1777 d", "root", False), ("chmod g+w d/s", "root", False),
     ("chmod g+w d/s; chgrp 1 d/s", "root", True), ("chown nobody d/s", "nobody", False),
     ("chown nobody d/s", "nobody root", True)],
)  # fmt: skip
def test_script_security_rejects_root_scripts_that_others_can_modify(tmp_path, caller, change, user, is_rejected):
    setup = f"mkdir d; touch d/s; chmod 755 d d/s; ln -s d/s link; {change}"
    subprocess.run(["sh", "-ec", setup], cwd=tmp_path, check=True)
    text = f"global_defs {{\nscript_user {user}\n%s\n}}\n" + CALLERS[caller](f"{tmp_path}/link")
    assert ("other users can modify it" in failed_script_checks(text % "enable_script_security")) is is_rejected
    assert failed_script_checks(text % "") == ""


def test_script_security_requires_the_default_user_and_is_reported():
    proposal, _ = imported("global_defs { enable_script_security }\n" + script() + instance(TRACKS))
    assert "id keepalived_script" in [each.test for each in proposal.requirements]
    assert "unsafe permissions" in said(proposal, Verdict.DIFFERS)


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="changes the owners of files")
@pytest.mark.parametrize(("owner", "runs"), [("root", True), ("nobody", False)])
def test_script_security_still_applies_after_the_import(tmp_path, monkeypatch, owner, runs):
    (program := tmp_path / "script").write_text(f"#!/bin/sh\necho ran >>{tmp_path}/runs\n")
    (tmp_path / "runs").touch()
    program.chmod(0o755)
    security = "global_defs {\nscript_user root\nenable_script_security\n}\n"
    _, copy = imported(security + CALLERS["check"](str(program)))
    (pair,) = copy.root.iterfind(".//nvpair[@name='script']")
    parameters = {each.get("name"): each.get("value") for each in pair.getparent()}
    notify = notify_scripts._call(Command(None, (str(program),), ("root",), is_protected=True))  # noqa: SLF001
    shutil.chown(program, owner)
    monkeypatch.setattr("ocf.agent._DEFAULT_STATE_DIRECTORY", str(tmp_path))
    monkeypatch.setattr(track, "call_tool", lambda *_: "")
    assert (call(track.AGENT, "start", parameters).code == 0) is runs
    subprocess.run(["sh", "-c", f'run() {{ "$@"; }}; logger() {{ :; }}; {notify} MASTER'], check=runs)
    assert (tmp_path / "runs").read_text() == ("ran\nran\n" if runs else "")


def test_address_leaves_a_disabled_interface_to_the_link_check():
    monitor = imported(instance())[1].find("ip-192.0.2.10").find(".//op[@name='monitor']")
    assert monitor.find(".//nvpair[@name='tolerated-failures']").get("value") == "1"


def test_interface_needs_an_address_of_its_own_unless_the_source_address_is_configured():
    found = parameters(instance() + instance(name="six", address="fd00::1", number=52))
    assert found["track-link-eth0"].items() >= {"ip_version": "4", "rise": "4", "virtual_ips": "192.0.2.10"}.items()
    assert found["track-link-eth0-2"].items() >= {"ip_version": "6", "virtual_ips": "fd00::1"}.items()
    assert "ip_version" not in parameters(instance("unicast_src_ip 192.0.2.1"))["track-link-eth0"]


# -- reading


def lines(text: str, name: str = "k.conf") -> list[str]:
    return [line.text for line in Reader(Source(name, text.encode()), "n1", []).lines()]


@pytest.mark.parametrize(
    ("text", "read"),
    [
        ('a "b # c" ! d\nauth_pass x#"{!\ne#f', ['a "b # c"', "auth_pass", "e"]),
        ("auth_pass 1111}\nauth_pass ${X}\nauth_pass a}b", ["auth_pass}", "auth_pass", "auth_pass"]),
        ("$A=10.${B}\n$B=0\n${A}.1 $B $Bx $C\n$B=1\n${A}", ["10.0.1 0 $Bx $C", "10.1"]),
        ("@n1 $P=1\n@n2 $P=2\n$IF=@^n1\n$IF no\np $P ${_INSTANCE} ${_PWD}/x", ["p 1 n1 /etc/keepalived/x"]),
        ("$R= \\\n r ${N}\n$V= \\\n v { \\\n $N=1 \\\n $R \\\n $N=2 \\\n $R \\\n }\n$N=0\n$V",
         ["v {", "r 1", "r 2", "}"]),
        ("~SEQ(A, 2) ~SEQx(B, 0x10, -6, 10) ${A}:${B}", ["1:10", "1:a", "2:10", "2:a"]),
        ("~LST({A, B}, {1,2},{3}) ~LST(C, x) ${A}.${B}.${C}", ["1.2.x", "3..x"]),
    ],
)  # fmt: skip
def test_comments_parameters_conditions_and_sequences(text, read):
    assert lines(text) == read


def test_includes_are_resolved_next_to_the_copied_file(tmp_path):
    (tmp_path / "conf.d").mkdir()
    for name, text in {
        "conf.d/b.conf": "b\ninclude ../c",
        "conf.d/a.conf": "a",
        "c": "c",
        "loop": "include loop",
    }.items():
        (tmp_path / name).write_text(text)
    main = str(tmp_path / "k.conf")
    assert lines("include /etc/keepalived/conf.d/*.conf\ninclude {c,none}\ninclude none/*", main) == [
        "a",
        "b",
        "c",
        "c",
    ]
    with pytest.raises(NotImported, match="circular reference"):
        lines("include loop", main)


def test_includes_read_from_the_local_machine_are_reported(tmp_path):
    (tmp_path / "priority").write_text("priority 150")
    proposal, _ = imported(instance(), instance(f"include {tmp_path}/priority"))
    assert f"n2.conf:4: the included file {tmp_path}/priority was read from this" in said(proposal, Verdict.TO_DO)


WHOLE = "! für alle\n" + script("weight 2") + instance("priority 150", TRACKS, "notify /bin/tell")


@pytest.mark.parametrize(
    "data",
    [WHOLE.encode("latin-1"), WHOLE.encode("utf-8-sig"), WHOLE.replace("\n", "\r\n").encode(),
     WHOLE.replace("\n", "\r").encode(), WHOLE.replace(" {", "\n{").encode(), WHOLE.replace(" {", "{").encode(),
     WHOLE.replace(" ", "\t").encode(), WHOLE.replace(" ", "\xa0").encode(), WHOLE.replace("\n  }", " }").encode()],
    ids=range(9),
)  # fmt: skip
def test_alternative_file_encodings_give_the_same_result(data):
    assert imported(data)[0].lines == imported(WHOLE)[0].lines


@pytest.mark.parametrize(
    ("texts", "cause"),
    [
        ([instance("priority high")], "n1.conf:4: 'priority high': expected a whole number from 1 to 255"),
        ([instance("priority $P")], "n1.conf:4: .* parameter in this line is not defined"),
        ([instance("priority {{ p }}")], "n1.conf:4: this is a template"),
        ([instance("<<<<<<< HEAD")], "n1.conf:4: the line is an unresolved merge conflict marker"),
        ([instance("state BACKUP priority 7")], "n1.conf:4: .* expected 'priority' on a separate line"),
        ([instance('notify "/bin/x')], 'n1.conf:4: a closing " is missing'),
        ([instance(address="192.0.2.300")], "n1.conf:5: '192.0.2.300': expected an address"),
        ([instance(address="192.0.2.1 192.0.2.2")], "n1.conf:5: .* one address per line"),
        ([instance("virtual_routes { via 10.0.0.1 }")], "n1.conf:4: .* expected a route"),
        ([instance()[:-2]], "n1.conf:1: the block of 'vrrp_instance web' is not closed"),
        ([instance("a { " * 10)], "n1.conf:4: blocks are nested more than 10 levels deep"),
        ([instance() + "}"], "n1.conf:8: unmatched }"),
        ([instance()[:-2] + instance(name="b") + "}"], "n1.conf:7: vrrp_instance is inside another block"),
        ([instance() + instance(name="b", number=2)], "n1.conf:8: b and web .* both use 192.0.2.10"),
        (
            [instance(), instance(address="192.0.2.11")],
            "n2.conf:1: web has 192.0.2.11 here, but 192.0.2.10 in n1.conf:1",
        ),
        ([instance(), instance("use_vmac")], "n2.conf:1: use_vmac must be set both here and in"),
        (["net_namespace blue\n" + instance()], "n1.conf:1: net_namespace"),
        (["include gone.conf\n" + instance()], "n1.conf:1: include gone.conf: there is no file"),
        (["global_defs {\n}\n"], "n1.conf: the file has neither a vrrp_instance nor a virtual_server"),
        (["$A=${A}${A}\n$A\n" + instance()], "n1.conf:2: the line has more than"),
        ([instance("notify /bin/é").encode("latin-1")], "n1.conf:4: the line is not valid UTF-8"),
        (["primitive vip IPaddr2"], "n1.conf: expected a .*keepalived.conf"),
    ],
    ids=range(22),
)
def test_unsupported_input_is_rejected_with_its_position(texts, cause):
    with pytest.raises(NotImported, match=cause):
        imported(*texts)


def test_spelling_suggestions_are_limited_but_every_unknown_keyword_is_reported(monkeypatch):
    monkeypatch.setattr("manage.importers.keepalived.settings._HINTS_MAX", 3)
    notes = said(imported(instance(*["priorty 1"] * 9), nodes=("n1",))[0], Verdict.NO_COUNTERPART)
    assert (notes.count("does not recognise"), notes.count("did you mean")) == (9, 3)


@pytest.mark.parametrize("name", ["a", "included"])
def test_oversized_file_is_rejected_with_the_limit(files, name):
    path, command = files
    (path.parent / "a").write_text(instance("include included"))
    with (path.parent / name).open("wb") as file:
        file.truncate(50 << 20)
    assert "8 MiB" in run(path, command).err


def test_a_sequence_without_end_is_refused(monkeypatch):
    monkeypatch.setattr("manage.importers.keepalived.preprocessor.LINES_MAX", 1000)
    with pytest.raises(NotImported, match="more than 1000 lines"):
        lines("~SEQ(A, 999999999) ~SEQ(B, 999999999) x")


def test_damaged_file_is_fully_imported_or_rejected():
    more = ("use_vmac", "virtual_routes { 10.0.0.0/8 via 192.0.2.1 }", "virtual_rules { from 10.0.0.1 table 1 }")
    text = "$P=7\n" + script("weight 2", "user root") + instance("priority $P", TRACKS, "notify /bin/tell", *more)
    text += "vrrp_sync_group all {\n group { web }\n}\nvirtual_server 192.0.2.10 80 {\n lb_algo rr\n}\n"
    odd = (
        "",
        "{",
        "}",
        '""',
        "'",
        "\n",
        "0",
        "-1",
        "a/b",
        "@x",
        "$P",
        "é",
        "::1",
        "#",
        "or",
        "dev",
        "weight",
        "\\",
        "1-",
    )
    chance, outcomes = random.Random(1), set()
    for _ in range(60):
        words = re.split(r"(\s+)", text)
        for _ in range(chance.randint(1, 2)):
            words[chance.randrange(len(words))] = chance.choice((*odd, *words[::2]))
        try:
            imported("".join(words))
            outcomes.add("taken")
        except NotImported:
            outcomes.add("refused")
    assert outcomes == {"taken", "refused"}


def test_template_placeholders_are_rejected_but_docker_formats_are_accepted():
    for line in ('notify "/bin/tell {{ vip }}"', 'notify "<%= @dir %>/tell"', "interface <nic>", "interface %NIC%"):
        with pytest.raises(NotImported, match=r"n1.conf:4: .*(a template|a network interface)"):
            imported(instance(line))
    assert "track-check" in parameters(CALLERS["check"]("docker inspect -f '{{if .State}}{{.Id}}{{end}}' a"))


# -- the command


@pytest.fixture
def files(tmp_path) -> tuple[Path, str]:
    (tmp_path / "cib.xml").write_text(cib())
    (tmp_path / "a").write_text(instance("priority 150", "priorty 1", "advert_int 1"))
    (tmp_path / "b").write_text(instance())
    return tmp_path / "cib.xml", f"configure import n2={tmp_path}/a n1={tmp_path}/b"


def test_the_preview_changes_nothing_and_is_what_is_committed(files):
    path, command = files
    shown = run(path, f"{command} --dry-run")
    assert (shown.failed, shown.cib) == (False, cib())
    assert re.search(
        r"(?s)# Unchanged behaviour:.*prefers n2 \(150\).*# Differs:.*VRRP is not used.*did you mean 'priority'",
        shown.out,
    )
    assert not run(path, command).failed
    committed = run(path, "configure show").out
    path.write_text(cib())
    (path.parent / "shown").write_text(re.sub(r"(?m)^#.*\n", "", shown.out))
    assert sorted(run(path, f"configure load update {path.parent}/shown", "configure show").out) == sorted(committed)


def test_a_second_import_is_refused_and_another_file_gets_ids_of_its_own(files):
    path, command = files
    before = run(path, command).cib
    again = run(path, command)
    assert (again.failed, again.cib) == (True, before)
    assert "the resource ip-192.0.2.10 already uses 192.0.2.10" in again.err
    (path.parent / "c").write_text(instance(address="192.0.2.11"))
    found = resources(Document.from_bytes(run(path, f"configure import {path.parent}/c").cib.encode(), "cib"))
    assert [each.parameters["name"] for each in found if each.type == "track"] == ["link-eth0", "link-eth0-2"]


def test_fencing_is_disabled_only_in_an_empty_cluster(files):
    path, command = files
    assert "stonith-enabled=false" in run(path, f"{command} --dry-run").out
    run(path, "configure primitive power stonith:fence_apc pcmk_host_list='n1 n2'", force=True)
    shown = run(path, f"{command} --dry-run").out
    assert ("stonith-enabled" in shown, "is fenced before its virtual IPs fail over" in shown) == (False, True)


def test_pending_changes_are_neither_committed_nor_dropped(files):
    path, command = files
    ran = run(path, "configure", "property maintenance-mode=true", command.removeprefix("configure "), "diff")
    assert ("changes are pending" in ran.err, "maintenance-mode" in ran.out, "IPaddr2" in ran.cib) == (
        True,
        True,
        False,
    )


def test_suggested_command_is_quoted_and_stays_on_one_line() -> None:
    proposal, _ = imported("global_defs { notification_email { r&d@example.com } }\n" + instance("smtp_alert"))
    assert re.search(r"crm configure alert .* to 'r&d@example.com'", format_preview_notes(proposal))


def test_preview_shows_sudo_rules_and_masks_passwords() -> None:
    preview = format_preview_notes(imported(instance('notify_master "/bin/tell passwd=hidden"'))[0])
    assert 'hacluster ALL = (root) NOPASSWD: /etc/keepalived/notify-web ""' in preview
    assert "hidden" not in preview


# -- the node on which a service starts


@pytest.mark.parametrize(
    ("active", "logged", "has_log", "requested", "node", "message", "is_rejected"),
    [
        ("", "n2", "n1 n2", "", "n2", "starts on n2, where it was active", False),
        ("n2", "n1", "n1", "", "n2", "add '--start-on web=n2'", False),
        ("", "n1 n2", "n1 n2", "", "", "was active on n1 and n2", True),
        ("", "n1 n2", "n1 n2", "n2", "n2", "starts on n2 as requested", False),
        ("", "", "n1", "", "", "has no known active node", True),
        ("", "", "", "", "", "has no known active node", False),
    ],
)
def test_service_starts_on_its_last_master(active, logged, has_log, requested, node, message, is_rejected):
    proposal, copy = imported(instance("nopreempt", "@n1 priority 150", "notify_master /bin/promote"))
    evidence = {"web": active_nodes.Evidence(active.split(), logged.split(), has_log.split())}
    wanted = active_nodes.requested_nodes(proposal.services, requested.split())
    plan = active_nodes.plan_start(proposal.services, wanted, evidence)
    active_nodes.ban_other_nodes(copy, proposal.services, plan)
    assert (message in plan.notes[0].text, bool(plan.problems)) == (True, is_rejected)
    assert where(copy, {"n1": {}, "n2": {}}) == (node or "n1")
    assert where(copy, {"n1": {}, "n2": {"link-eth0": None}}) == ("" if node else "n1")


def test_unknown_master_causes_only_a_warning_without_notify_scripts():
    services = imported(instance("nopreempt"))[0].services
    plan = active_nodes.plan_start(services, {}, {"web": active_nodes.Evidence(has_log=["n1"])})
    assert (plan.problems, "--start-on web=NODE" in plan.warnings[0]) == ([], True)


def test_state_master_breaks_a_tie_without_causing_failback():
    _, copy = imported(instance("priority 100", "@n2 state MASTER"))
    assert [where(copy, {"n1": {}, "n2": {}}, now) for now in ("", "n1")] == ["n2", "n1"]


@pytest.mark.parametrize(("value", "message"), [("n3", "a node of web (n1, n2)"), ("db=n1", "imported group (web)")])
def test_invalid_start_node_is_rejected(files, value, message):
    ran = run(files[0], f"{files[1]} --start-on {value}")
    assert (ran.failed, message in ran.err, ran.cib) == (True, True, cib())


def test_ban_remains_until_the_service_has_started(files, monkeypatch):
    path, command = files
    assert "until you run 'crm resource clear web'" in run(path, f"{command} --start-on web=n1").err
    monkeypatch.setattr(active_nodes, "START_LIMIT_S", 0)
    assert active_nodes.lift_bans_after_start(FileBackend(str(path)), {"web": ["cli-ban-web-on-n2"]}) == ["web"]
    assert "cli-ban-web-on-n2" in path.read_text()
    assert "cli-ban" not in run(path, "resource clear web").cib


def test_previous_master_is_demoted_only_if_the_service_does_not_start_there(tmp_path):
    proposal, _ = imported(instance(notify_line(tmp_path)))
    (state := tmp_path / "n1-notify-web.state").write_text(proposal.services[0].files[0].text)
    assert notified(proposal.files[0].text, tmp_path, {"link-eth0": "1"}) == []
    os.utime(state, (0, 0))
    assert notified(proposal.files[0].text, tmp_path, {}) == ["INSTANCE web BACKUP 100"]
