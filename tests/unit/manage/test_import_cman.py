"""Tests the import of cman's cluster.conf: the resulting configuration, its scheduling, and rejected input."""

from __future__ import annotations

import random
import re
import shlex
from itertools import product
from xml.sax.saxutils import quoteattr

import pytest

from cib.configuration import fencing_devices, fencing_topology
from cib.tree.xml import to_line
from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers.apply import apply_proposal
from manage.importers.format_detection import propose
from manage.importers.proposal import NotImported, Source, format_preview_notes
from manage.state.command_outcomes.predicted_actions import plan_of
from tests.manual import block
from tests.unit.crmsh.destinations import destinations_of
from tests.unit.crmsh.shell import run
from tests.unit.crmsh.simulated import new_lab

NODES = ("n1", "n2", "n3")
DISK = '<fs name="d" device="/dev/d" mountpoint="/d"/>'
GFS = '<clusterfs name="g" device="/dev/g" mountpoint="/g"/>'
BY_STRIP = '<fence><method><device name="a" port="NODE"/></method></fence>'


def cib(nodes=NODES, resources=""):
    entries = "".join(f'<node id="{number}" uname="{name}"/>' for number, name in enumerate(nodes, 1))
    states = "".join(
        f'<node_state id="{number}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member"/>'
        for number, name in enumerate(nodes, 1)
    )
    return (
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"><configuration>'
        '<crm_config><cluster_property_set id="cib-bootstrap-options"><nvpair id="o" name="stonith-enabled" '
        f'value="false"/></cluster_property_set></crm_config><nodes>{entries}</nodes><resources>{resources}</resources>'
        f"<constraints/></configuration><status>{states}</status></cib>"
    )


def conf(rm="", more="", nodes=NODES, fence=""):
    entries = "".join(f'<clusternode name="{name}">{fence.replace("NODE", name)}</clusternode>' for name in nodes)
    return f'<cluster name="c">\n<clusternodes>{entries}</clusternodes>\n{more}\n<rm>{rm}</rm></cluster>'


def script(name, more="", inside=""):
    return f'<script name="{name}" file="/etc/init.d/{name}" {more}>{inside}</script>'


def service(inside=script("a"), more="", name="s"):  # noqa: B008
    return f'<service name="{name}" {more}>{inside}</service>'


def domain(flags, **priorities):
    members = "".join(f'<failoverdomainnode name="{node}" priority="{its}"/>' for node, its in priorities.items())
    return f'<failoverdomains><failoverdomain name="D" {flags}>{members}</failoverdomain></failoverdomains>'


class Imported:
    def __init__(self, text, document=None):
        self.copy = WorkingCopy.from_bytes((document or cib()).encode())
        proposal = propose([Source("f", text if isinstance(text, bytes) else text.encode())], self.copy)
        apply_proposal(self.copy, proposal)
        self.lines = proposal.lines
        self.said = re.sub(r"\n#     ", " ", format_preview_notes(proposal))

    def line(self, identifier):
        return next(line for line in self.lines if line.split()[1] == identifier)

    def members(self, group):
        return [each.get("id") for each in self.copy.find(group).iter("primitive")]

    def devices(self):
        return {each.id: dict(each.parameters) for each in fencing_devices(self.copy.document)}


@pytest.fixture
def playing(tmp_path, capsys, monkeypatch):
    """Import, then let things happen one after the other; gives what the cluster does after each."""
    lab = new_lab(tmp_path, capsys, monkeypatch)

    def play(text, *events):
        lab.path.write_text(to_line(Imported(text).copy.cib))
        done = []
        for event in events:
            if is_typed := event.startswith("node "):
                assert not run(lab.path, *event.split("; ")).failed
            ran = lab.run("-S", *([] if is_typed else event.split()), "-O", str(lab.path))
            assert ran.code == 0, ran.err
            lines = [line.split("  due to")[0] for line in ran.part("Transition Summary:") if "(blocked)" not in line]
            done.append([" ".join(line.split()[1:]) for line in lines])
        return done

    return play


def fails(resource, node):
    return f"-i {resource}_monitor_30000@{node}=7"


def test_manual_example_masks_passwords_and_imports_only_once(tmp_path):
    (tmp_path / "cib.xml").write_text(cib(("n1", "n2")))
    (file := tmp_path / "cluster.conf").write_text(block("from-cman.md", "## Example").text)
    ran = run(tmp_path / "cib.xml", f"configure import {file}")
    assert not ran.failed, ran.err
    for line in block("from-cman.md", "these constraints:").text.splitlines():
        assert line.strip() in ran.out
    assert 'pcmk_host_map="n1:1;n2:2"' in ran.out
    assert "secret" not in ran.out + ran.err
    assert 'value="secret"' in ran.cib
    assert 'name="stonith-enabled" value="true"' in ran.cib
    again = run(tmp_path / "cib.xml", f"configure import {file}")
    assert again.failed
    assert again.cib == ran.cib


def test_child_start_order_depends_on_type_and_parent():
    exports = '<nfsexport name="e"><nfsclient ref="all"/></nfsexport>'
    inner = '<fs name="in" device="logs" mountpoint="/a/b"/>'
    tree = (
        '<apache name="web"/><script ref="z"/>'
        f'<ip address="192.0.2.1/24">{script("x")}<ip address="192.0.2.2"/></ip>'
        f'<fs name="out" device="/dev/a" mountpoint="/a/" fsid="7">{script("y")}{exports}{inner}</fs>'
        '<lvm name="v" vg_name="vg"/>'
    )  # fmt: skip
    made = Imported(conf(f'<resources>{script("z")}<nfsclient name="all" target="*"/></resources>{service(tree)}'))
    assert " ".join(made.members("s")) == (
        "lvm-v fs-out fs-in nfsclient-all script-y ip-192.0.2.1-24 script-x ip-192.0.2.2 script-z apache-web"
    )
    assert 'clientspec="*" directory="/a" fsid="7"' in made.line("nfsclient-all")
    assert 'ip="192.0.2.1" cidr_netmask="24"' in made.line("ip-192.0.2.1-24")
    assert 'device="LABEL=logs"' in made.line("fs-in")


@pytest.mark.parametrize(
    ("flags", "without_both", "n2_is_back", "n3_is_back"),
    [
        ('ordered="1"', "Move script-a ( n2 -> n1 )", "Move script-a ( n1 -> n2 )", "Move script-a ( n2 -> n3 )"),
        ('ordered="1" nofailback="1"', "Move script-a ( n2 -> n1 )", "Move script-a ( n1 -> n2 )", ""),
        ('ordered="1" restricted="1"', "Stop script-a ( n2 )", "Start script-a ( n2 )", "Move script-a ( n2 -> n3 )"),
        ('ordered="1" restricted="1" nofailback="1"', "Stop script-a ( n2 )", "Start script-a ( n2 )", ""),
    ],
)
def test_ordered_domain_controls_failover_and_failback(playing, flags, without_both, n2_is_back, n3_is_back):
    text = conf(domain(flags, n2=20, n3=5) + service(more='domain="d"'))
    events = ("", "node standby n3", "node standby n2", "node online n2", "node online n3")
    done = [" ".join(each) for each in playing(text, *events)]
    assert done == ["Start script-a ( n3 )", "Move script-a ( n3 -> n2 )", without_both, n2_is_back, n3_is_back]


def test_unordered_domain_ignores_priorities(playing):
    text = conf(domain("", n2=2, n3=1) + service(more='domain="D"'))
    assert playing(text, "-d n3", "-u n3") == [["Start script-a ( n2 )"], []]


@pytest.mark.parametrize(
    ("policy", "first", "second"),
    [
        ("", "Recover script-a ( n1 )", "Recover script-a ( n1 )"),
        ('recovery="restart" max_restarts="1"', "Recover script-a ( n1 )", "Recover script-a ( n1 -> n2 )"),
        ('recovery="relocate"', "Recover script-a ( n1 -> n2 )", None),
        ('recovery="disable"', "Stop script-a ( n1 )", None),
    ],
)
def test_recovery_policy_is_converted(playing, policy, first, second):
    failures = [fails("script-a", "n1")] * (2 if second else 1)
    assert playing(conf(service(more=policy)), "", *failures)[1:] == [[each] for each in (first, second) if each]


def test_independent_subtree_restarts_alone_or_with_its_dependencies(playing):
    tree = script("a") + script("b", '__independent_subtree="1"', script("c")) + script("d")
    _, alone, before = playing(conf(service(tree)), "", fails("script-b", "n1"), fails("script-a", "n1"))
    assert alone == ["Recover script-b ( n1 )", "Restart script-c ( n1 )"]
    assert sorted(line.split()[1] for line in before) == ["script-a", "script-b", "script-c", "script-d"]
    orders = [line.split(None, 2)[2] for line in Imported(conf(service(tree))).lines if line.startswith("order")]
    assert orders == ["Mandatory: script-a script-b", "Optional: script-c script-d"]


def test_non_critical_subtree_stops_but_independent_subtree_moves_service(playing):
    limits = '__max_restarts="1" __restart_expire_time="1h30m"'
    tree = script("a") + script("b", '__independent_subtree="2"') + script("c", f'__independent_subtree="1" {limits}')
    events = (fails("script-b", "n1"), fails("script-c", "n1"), fails("script-c", "n1"))
    _, given_up, once, twice = playing(conf(service(tree, 'recovery="relocate"')), "", *events)
    assert (given_up, once) == (["Stop script-b ( n1 )"], ["Recover script-c ( n1 )"])
    assert "Move script-a ( n1 -> n2 )" in twice


def test_exclusive_dependent_and_disabled_services(playing):
    services = (
        service(script("a"), 'exclusive="1"', "one")
        + service(script("b"), name="two")
        + service(script("c"), 'autostart="0"', "three")
        + service(script("d"), 'depend="service:three"', "four")
    )
    (done,) = playing(conf(services), "")
    started = {line.split()[1]: line.split()[3] for line in done}
    assert started.keys() == {"script-a", "script-b"}
    assert started["script-a"] != started["script-b"]


def ranked_services(orders, exclusive, flags):
    """Return an `<rm>` body in which each service has its own ordered domain and two resources."""
    domains = (
        domain(f'ordered="1" {flags[name]}', **{node: at for at, node in enumerate(order, 1)}).replace(
            '"D"', f'"{name}"'
        )
        for name, order in orders.items()
    )
    services = (
        service(script(name) + script(f"{name}2"), f'domain="{name}" exclusive="{int(name in exclusive)}"', name)
        for name in orders
    )
    return "".join([*domains, *services])


def test_exclusive_service_gets_a_node_at_a_cold_start(playing):
    services = service(script("a"), name="a") + service(script("b"), name="b") + service(script("db"), 'exclusive="1"')
    (done,) = playing(conf(services), "-d n3")
    assert sorted(done) == ["Start script-a ( n2 )", "Start script-b ( n2 )", "Start script-db ( n1 )"]


def rgmanager_placement(places, online, orders, exclusive, flags):
    """Return where the services run once each has taken its best node that exclusivity allows."""
    places = {name: node for name, node in places.items() if node in online}
    before = None
    while places != before:
        before = dict(places)
        for name in sorted(orders, key=lambda name: name not in exclusive):
            taken = {
                node
                for other, node in (*before.items(), *places.items())
                if other != name and {name, other} & exclusive
            }
            free = [node for node in orders[name] if node in online - taken]
            if free and not (name in places and "nofailback" in flags[name]):
                places[name] = free[0]
    return places


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_exclusive_services_follow_rgmanager_through_node_losses(tmp_path, capsys, monkeypatch, seed):
    chance, nodes = random.Random(seed), (*NODES, "n4")
    orders = {name: chance.sample(nodes, chance.choice((1, 2, 4, 4))) for name in "abcd"}
    flags = {
        name: 'restricted="1" ' * (len(order) < 4) + chance.choice(("", 'nofailback="1"'))
        for name, order in orders.items()
    }
    rules = orders, set(chance.sample("abcd", chance.randint(1, 3))), flags
    lab = new_lab(tmp_path, capsys, monkeypatch)
    lab.path.write_text(to_line(Imported(conf(ranked_services(*rules), nodes=nodes), cib(nodes)).copy.cib))
    online, expected, graph = set(nodes), {}, tmp_path / "graph"
    for node in chance.choices(nodes, k=8):
        online ^= {node}
        assert not run(lab.path, f"node {'online' if node in online else 'standby'} {node}", force=True).failed
        for _ in range(10):
            assert lab.run("-S", "-O", str(lab.path), "-G", str(graph)).code == 0
            if "recheck-by" not in graph.read_text():
                break
        expected = rgmanager_placement(expected, online, *rules)
        assert not plan_of(lab.path.read_bytes(), notes=False)
        assert {name: at for name in orders for at in destinations_of(lab.path.read_bytes(), name)} == expected


def clustat(**states):
    """Return the output of `clustat -x`. Each value is a state, followed by the owner if there is one."""
    groups = (
        '<group name="service:{}" state_str="{}" owner="{}"/>'.format(name, *state.split(), "none")
        for name, state in states.items()
    )
    return f'<clustat version="4.1.1"><cluster name="c"/><groups>\n{"".join(groups)}</groups></clustat>'


def import_with_state(tmp_path, rm, state, members=NODES):
    """Import cluster.conf with clustat's output. Return the result and the unwrapped preview."""
    for name, text in {"cib.xml": cib(members), "conf": conf(rm), "state": state}.items():
        (tmp_path / name).write_text(text)
    ran = run(tmp_path / "cib.xml", f"configure import {tmp_path}/state {tmp_path}/conf", force=True)
    return ran, ran.out.replace("\n#     ", " ")


def test_services_keep_their_node_and_state(tmp_path):
    options = {"a": 'domain="D"', "b": 'autostart="0"', "c": "", "d": 'depend="service:c"'}
    rm = domain('ordered="1" nofailback="1"', n1=1, n3=2) + "".join(
        service(script(n), o, n) for n, o in options.items()
    )
    ran, said = import_with_state(tmp_path, rm, clustat(a="started N3", b="started n2", c="disabled", d="started n1"))

    assert [destinations_of(ran.cib.encode(), name) for name in options] == [["n3"], ["n2"], [], []]
    assert "a starts on n3" in said.partition("Differs:")[0]
    assert "d was active on n1, but cannot run there yet and stays stopped" in said
    assert "cli-ban-d" not in ran.cib


@pytest.mark.parametrize(
    ("members", "note"),
    [(NODES, "and then fails back"), (NODES[:2], "cannot run there yet and starts on another node")],
)
def test_preview_reports_a_service_that_changes_its_node(tmp_path, members, note):
    rm = domain('ordered="1"', n1=1, n3=2) + service(more='domain="D"')
    assert note in import_with_state(tmp_path, rm, clustat(s="started n3"), members)[1].partition("Differs:")[2]


@pytest.mark.parametrize(
    ("states", "error"),
    [
        ({}, "state:1: <clustat>: service:s is missing"),
        ({"t": "stopped"}, 'state:2: <group>: name="service:t": expected'),
        ({"s": "started n9"}, 'state:2: <group>: owner="n9": expected'),
        ({"s": "asleep"}, 'state:2: <group>: state_str="asleep": expected'),
    ],
)
def test_state_that_does_not_match_the_configuration_is_rejected(tmp_path, states, error):
    ran, _ = import_with_state(tmp_path, service(), clustat(**states))
    assert error in ran.err
    assert ran.cib == cib()


@pytest.mark.parametrize("path", ["/opt/R&D/app", "/opt/$(id)/it's", "/opt/" + "long name " * 12 + "app"])
def test_link_command_can_be_pasted(path):
    proposal = propose(
        [Source("f", conf(service(f'<script name="a" file={quoteattr(path)}/>')).encode())],
        WorkingCopy.from_bytes(cib().encode()),
    )
    assert f"ln -s {shlex.quote(path)} /etc/" in format_preview_notes(proposal)


def test_imported_names_do_not_control_the_cluster():
    devices = DEVICES.replace('ipaddr="a"', 'ipaddr="a" pcmk_off_action="status" provides="unfencing"')
    rm = domain("", n1=1) + service(script("standby"), 'domain="D"', "cli-ban-x")
    disk = '<quorumd label="maintenance"><heuristic program="terminate"/></quorumd>'
    made = Imported(conf(rm, devices + disk, fence=BY_STRIP))

    assert made.devices()["fence-a"].keys() == {"ipaddr", "pcmk_host_map"}
    assert "pcmk_off_action, provides of <fencedevice>" in made.said
    assert not made.copy.root.xpath("//*[starts-with(@id, 'cli-')]")
    assert made.copy.root.xpath("//@attribute") == ["heuristic"]


def test_virtual_machine_migrates_live(playing):
    text = conf(domain("", n2=1) + '<vm name="g" domain="D" path="/vms:/other"/>', DEVICES, fence=BY_STRIP)
    assert playing(text, "node standby n2", "node online n2")[1][-1:] == ["Migrate g ( n3 -> n2 )"]
    assert 'config="/vms/g.xml"' in Imported(text).line("g")


def test_shared_storage_starts_first(playing):
    shared = '<resources><clusterfs name="g" device="/dev/g" mountpoint="/g" fstype="gfs2"/></resources>'
    one = service(f'<clusterfs ref="g"/><drbd name="r" resource="r0">{script("a")}</drbd>', name="one")
    made = Imported(conf(shared + one + service('<clusterfs ref="g"/>' + script("b"), name="two")))
    assert [line.split(None, 3)[3] for line in made.lines if line.startswith("order")] == [
        "dlm-clone clusterfs-g-clone",
        "clusterfs-g-clone one",
        "drbd-r-clone:promote one:start",
        "clusterfs-g-clone two",
    ]
    assert (made.members("one"), made.members("two")) == (["script-a"], ["script-b"])


def test_actions_set_intervals_and_only_enforced_timeouts_get_shorter():
    actions = '<action name="status" depth="*" interval="2m"/><action name="stop" timeout="5"/>'
    made = Imported(conf(service(script("a", "", actions) + script("b", '__enforce_timeouts="1"', actions))))
    assert "op stop on-fail=block op monitor timeout=90s interval=120s" in made.line("script-a")
    assert "op stop timeout=5s" in made.line("script-b")


def test_unsupported_element_is_reported_and_service_stays_stopped():
    tree = f'\n<tomcat-6 name="t" shutdown_wait="3">{script("a")}</tomcat-6>'
    made = Imported(conf(service(tree, 'nfslock="1"') + '\n<pvevm vmid="100"/>', '<logging debug="on"/>'))
    for text in (
        "<tomcat-6>: add an equivalent resource to s manually (f:5)",
        "nfslock of <service> (f:4)",
        "<pvevm> (f:6)",
    ):
        assert text in made.said
    assert "<logging> (f:3)" in made.said
    assert made.members("s") == ["script-a"]
    assert 'target-role="Stopped"' in made.line("s")


DEVICES = (
    '<fencedevices><fencedevice name="a" agent="fence_apc" ipaddr="a"/>'
    '<fencedevice name="b" agent="fence_apc" ipaddr="b"/>'
    '<fencedevice name="disk" agent="fence_scsi" devices="/dev/x"/><fencedevice name="san" agent="fence_sanbox2"/>'
    '<fencedevice name="hand" agent="fence_manual"/><fencedevice name="host" agent="fence_xvm"/></fencedevices>'
)  # fmt: skip


def test_fence_methods_become_levels():
    both = "".join(f'<device name="{n}" port="p-NODE" action="{action}"/>' for action in ("off", "on") for n in "ab")
    fence = (
        f'<fence><method>{both}</method><method><device name="disk" nodename="NODE"/><device name="san" port="7"/>'
        '</method><method><device name="host" domain="vm NODE" option="off" delay="15"/></method>'
        '<method><device name="hand"/></method></fence><unfence><device name="san" port="7" action="on"/></unfence>'
    )
    made = Imported(conf(more=DEVICES, fence=fence, nodes=NODES[:2]))
    levels = [each.devices for each in fencing_topology(made.copy.document) if each.target == "n2"]
    assert levels == [("fence-a", "fence-b"), ("fence-disk-n2", "fence-san"), ("fence-host-n2",)]
    devices = made.devices()
    assert devices["fence-a"] == {"ipaddr": "a", "pcmk_host_map": "n1:p-n1;n2:p-n2"}
    assert [devices[f"fence-disk-{node}"]["key"] for node in NODES[:2]] == ["1", "2"]
    assert devices["fence-san"]["pcmk_reboot_action"] == devices["fence-host-n1"]["pcmk_reboot_action"] == "off"
    assert (devices["fence-host-n1"]["port"], devices["fence-host-n1"]["pcmk_delay_base"]) == ("vm n1", "15s")
    assert ['provides="unfencing"' in made.line(name) for name in ("fence-san", "fence-a")] == [True, False]
    assert "stonith_admin --confirm" in made.said


def test_both_outlets_of_one_pdu_are_switched():
    fence = '<fence><method><device name="a" port="1"/><device name="a" port="2"/></method></fence>'
    made = Imported(conf(more=DEVICES, fence=fence, nodes=NODES[:1]))
    (level,) = fencing_topology(made.copy.document)
    assert [made.devices()[name]["pcmk_host_map"] for name in level.devices] == ["n1:1", "n1:2"]


def test_a_guest_is_fenced_by_its_uuid_where_it_has_one():
    fence = '<fence><method><device name="host" port="NODE" uuid="4-NODE"/></method></fence>'
    made = Imported(conf(more=DEVICES, fence=fence, nodes=NODES[:2]))
    assert made.devices() == {"fence-host": {"pcmk_host_map": "n1:4-n1;n2:4-n2"}}


def test_existing_fence_devices_are_kept():
    text = conf(service(), DEVICES, fence='<fence><method><device name="a"/></method></fence>')
    made = Imported(text, cib(resources='<primitive id="own" class="stonith" type="fence_sbd"/>'))
    assert list(made.devices()) == ["own"]
    assert "the fence devices in the file are not imported" in made.said


def test_quorum_disk_vote_and_eviction_become_manual_steps():
    disk = '<quorumd device="/dev/q"><heuristic program="ping -c 1 192.0.2.1 -w1"/></quorumd>'
    said = Imported(conf(service(), disk, NODES[:2])).said
    for text in ("heartbeat arbiter --enable", "crm sbd device add /dev/q", "'ping 192.0.2.1'"):
        assert text in said
    assert "arbiter" not in Imported(conf(service(), disk)).said


def test_sbd_steps_match_manual():
    said = Imported(conf(service(), '<quorumd device="/dev/disk/by-id/scsi-1-part1"/>')).said
    steps = [block("sbd.md", after).text.strip() for after in ("Initialise the", "To start SBD", "create the fence")]
    assert re.search(".*".join(re.escape(f"'{step}'") for step in steps), said)


def test_sbd_replaces_quorum_disk_as_last_level():
    text = conf(service(), DEVICES + '<quorumd label="q"/>', fence=BY_STRIP)
    made = Imported(text, cib(resources='<primitive id="own" class="stonith" type="fence_sbd"/>'))
    levels = [each.devices for each in fencing_topology(made.copy.document) if each.target == "n2"]
    assert (levels, "crm sbd device add" in made.said) == ([("fence-a",), ("own",)], False)


@pytest.mark.parametrize(("scores", "least"), [((1,), 0), ((1, 1), 0), ((2, 1, 1), 0), ((2, 1, 1), 3), ((1, 1), 2)])
def test_services_run_only_where_the_heuristics_score_enough(scores, least):
    heuristics = "".join(f'<heuristic program="a | b" score="{score}" tko="3"/>' for score in scores)
    services = service() + service(script("b"), name="t")
    made = Imported(conf(services, f'<quorumd min_score="{least}">{heuristics}</quorumd>', NODES[:1]), cib(NODES[:1]))
    assert """script="/bin/sh -c 'a | b'" user="root" timeout="10" fall="3\"""" in made.line("heuristic")
    for values in product((1, 0, None) if len(scores) == 1 else (1, 0), repeat=len(scores)):
        named = zip(("heuristic", "heuristic-2", "heuristic-3"), values, strict=False)
        pairs = "".join(f'<nvpair id="v-{n}" name="{n}" value="{v}"/>' for n, v in named if v is not None)
        attributes = f'<transient_attributes id="1"><instance_attributes id="v">{pairs}</instance_attributes>'
        text = re.sub(r"(<node_state [^>]*)/>", rf"\1>{attributes}</transient_attributes></node_state>", made.copy.text)
        score = sum(its for its, value in zip(scores, values, strict=True) if value)
        assert bool(destinations_of(text.encode(), "t")) is (score >= (least or (sum(scores) + 1) // 2)), values


@pytest.mark.parametrize(
    ("disk", "own", "failures"),
    [("", "", 4), ('interval="3" tko="21"', 'interval="5"', 12), ('tko="2"', "", 1), ('tko="30"', 'tko="1"', 1)],
)
def test_heuristic_without_tko_uses_disk_timeout(disk, own, failures):
    made = Imported(conf(service(), f'<quorumd {disk}><heuristic program="a" {own}/></quorumd>'))
    assert f'fall="{failures}"' in made.line("heuristic")


def test_autostart_is_not_reported_as_unsupported_for_stopped_service():
    assert "autostart" not in Imported(conf(service(DISK, 'autostart="1"'))).said


def test_heuristics_that_reboot_no_node_stop_nothing():
    made = Imported(conf(service(), '<quorumd reboot="0"><heuristic program="a"/></quorumd>'))
    assert (made.copy.find("heuristic"), "to lose the quorum disk's votes" in made.said) == (None, True)


@pytest.mark.parametrize(
    ("inside", "fence", "is_stopped"),
    [(DISK, "", True), ('<lvm name="v" vg_name="vg"/>', "", True), (DISK, BY_STRIP, False), (script("a"), "", False)],
)
def test_services_with_storage_stay_stopped_without_fencing(inside, fence, is_stopped):
    made = Imported(conf(service(inside), DEVICES, fence=fence))
    assert ("Stopped" in made.line("s"), "fencing is disabled" in made.said) == (is_stopped, not fence)


def test_import_checks_that_old_cluster_is_stopped():
    nodes = ("localhost", "n2")
    text = conf(service('<ip address="192.0.2.1/24"/>'), nodes=nodes)
    proposal = propose([Source("f", text.encode())], WorkingCopy.from_bytes(cib(nodes).encode()))
    assert [each.otherwise for each in proposal.requirements] == [
        "f:4: 192.0.2.1 responds to ping, so its service is still running and would run twice. "
        "Stop the service in the old cluster first",
        "rgmanager is still running: stop it on all nodes first",
    ]


def test_monitor_link_is_preserved():
    made = Imported(conf(service('<ip address="192.0.2.1"/><ip address="192.0.2.2" monitor_link="off"/>')))
    assert 'monitor_link="true"' in made.line("ip-192.0.2.1")
    assert 'monitor_link="false"' in made.line("ip-192.0.2.2")


@pytest.mark.parametrize(
    ("inside", "members"),
    [
        ('<clusterfs name="m" device="/dev/g" mountpoint="/g"/>', []),
        ('<netfs name="m" host="h" export="/e" mountpoint="/g" no_unmount="1"/>', []),
        ('<clusterfs name="m" device="/dev/g" mountpoint="/g" force_unmount="1"/>', ["clusterfs-m"]),
        (f'{DISK}<clusterfs name="m" device="/dev/g" mountpoint="/d/g"/>', ["fs-d", "clusterfs-m"]),
    ],
)
def test_a_mount_that_rgmanager_left_in_place_does_not_move(inside, members):
    assert Imported(conf(service(inside + script("a")))).members("s") == [*members, "script-a"]


def test_drbd_follows_service_domain_and_state_and_omits_init_script():
    rm = domain('restricted="1"', n2=1, n3=1) + service('<drbd name="r" resource="r0"/>', 'domain="D" autostart="0"')
    made = Imported(conf(rm + service(script("drbd") + script("a"), name="t"), DEVICES, fence=BY_STRIP))
    assert made.line("drbd-r-clone-domain").endswith("-inf: #uname ne n2 and #uname ne n3")
    assert ["Stopped" in made.line(name) for name in ("drbd-r-clone", "t")] == [True, True]
    assert made.members("t") == ["script-a"]


def test_kdump_timeout_is_preserved_and_node_name_change_is_reported():
    devices = '<fencedevices><fencedevice name="k" agent="fence_kdump" timeout="120"/></fencedevices>'
    made = Imported(conf(more=devices, fence='<fence><method><device name="k" nodename="NODE-b"/></method></fence>'))
    assert made.devices()["fence-k"].items() >= {"timeout": "120", "pcmk_off_timeout": "135s"}.items()
    assert "cluster node name as its target instead of n1-b" in made.said


def with_device(agent, given):
    devices = f'<fencedevices><fencedevice name="a" agent="{agent}"/></fencedevices>'
    return Imported(conf("", devices, NODES[:1], f'<fence><method><device name="a" {given}/></method></fence>'))


@pytest.mark.parametrize(
    ("given", "timeout"), [('power_wait="4"', None), ('power_wait="60"', "165s"), ('power_timeout="90"', "185s")]
)
def test_slow_device_gets_longer_timeouts(given, timeout):
    parameters = with_device("fence_apc", given).devices()["fence-a"]
    assert {parameters.get(f"pcmk_{action}_timeout") for action in ("reboot", "off", "on")} == {timeout}


def test_changed_drbd_start_order_is_reported():
    drbd = f'<drbd name="r" resource="r0">{DISK}</drbd>'
    assert "DRBD now starts before the <script> on line 4" in Imported(conf(service(script("a", inside=drbd)))).said
    assert "starts before" not in Imported(conf(service(drbd))).said


@pytest.mark.parametrize(
    ("device", "beside", "is_told"),
    [
        ("vg/data", "", True),
        ("mapper/vg-data", "", True),
        ("vg/data", '<lvm name="v" vg_name="vg"/>', False),
        ("mapper/mpatha", "", False),
        ("disk/by-id/wwn-1", "", False),
    ],
)
def test_volume_without_activation_is_reported(device, beside, is_told):
    made = Imported(conf(service(DISK.replace("/dev/d", f"/dev/{device}") + beside)))
    assert ("if clvmd used to activate" in made.said) == is_told


@pytest.mark.parametrize(("agent", "name"), [("fence_lpar", "partition"), ("fence_drac5", "module_name")])
def test_legacy_plug_parameters_are_converted(agent, name):
    assert with_device(agent, f'{name}="p"').devices() == {"fence-a": {"pcmk_host_map": "n1:p"}}


@pytest.mark.parametrize(
    ("known", "name"), [({"ipaddr"}, "ipaddr"), ({"ipaddr", "hostname"}, "hostname"), (set(), "hostname")]
)
def test_a_parameter_is_renamed_for_an_agent_that_knows_only_the_new_name(monkeypatch, known, name):
    monkeypatch.setattr("manage.importers.cman.fencing._parameter_names", lambda _agent: known)
    assert with_device("fence_ilo", 'hostname="h"').devices() == {"fence-a": {name: "h", "pcmk_host_list": "n1"}}


def test_disabled_flag_is_omitted_and_certificate_check_is_reported():
    made = with_device("fence_x", 'secure="0" missing_as_off="off" ssl_insecure="no" ssl="on" lanplus="0"')
    assert made.devices()["fence-a"] == {"ssl": "on", "lanplus": "0", "pcmk_host_list": "n1"}
    assert "certificate" in made.said
    assert "certificate" not in with_device("fence_x", 'ssl="1" ssl_insecure="1"').said


@pytest.mark.parametrize("nodes", [NODES[:1], NODES])
def test_mount_starts_after_script_that_provides_its_disk(nodes):
    rm = "".join(
        domain('restricted="1"', **{node: 1}).replace('"D"', f'"{node}"')
        + service(script("a", inside=GFS), f'domain="{node}"', f"s-{node}")
        for node in nodes
    )
    assert Imported(conf(rm)).members("s-n1") == ["script-a", "clusterfs-g"]


def test_reordered_shared_mount_is_imported_as_stopped():
    made = Imported(conf(service(script("a", inside=GFS)) + service(GFS, name="t"), DEVICES, fence=BY_STRIP))
    assert all("Stopped" in made.line(name) for name in ("s", "t", "clusterfs-g-clone"))
    assert "starts before the <script> on line 4" in made.said


def test_nested_shared_mount_starts_after_parent_mount():
    both = GFS + '<netfs name="n" host="h" export="/e" mountpoint="/g/n"/>'
    lines = Imported(conf(service(both) + service(both, name="t"))).lines
    assert sum(line.endswith("Mandatory: clusterfs-g-clone netfs-n-clone") for line in lines) == 1


@pytest.mark.parametrize("fence", ["", BY_STRIP])
def test_dlm_stays_stopped_with_its_services(fence):
    assert ("Stopped" in Imported(conf(service(GFS), DEVICES, fence=fence)).line("dlm-clone")) is (not fence)


def test_hardrecovery_does_not_block_on_failed_stop():
    made = Imported(conf(service(script("a", inside=script("b")), 'hardrecovery="1"')))
    assert "on-fail=block" not in " ".join(made.lines)


def test_the_password_of_a_share_is_not_in_the_preview(tmp_path):
    (tmp_path / "cib.xml").write_text(cib())
    share = '<netfs name="n" host="h" export="e" mountpoint="/n" fstype="cifs" options="user=a,password=hush"/>'
    (tmp_path / "f").write_text(conf(service(share)))
    ran = run(tmp_path / "cib.xml", f"configure import {tmp_path}/f")
    assert ("hush" in ran.out + ran.err, "credentials=FILE" in ran.out, "hush" in ran.cib) == (False, True, True)


def test_missing_nodes_are_named_like_existing_nodes():
    rm = domain('restricted="1"', **{"A.example.org": 1, "b.example.org": 1}) + service(more='domain="D"')
    made = Imported(conf(rm, nodes=("A.example.org", "b.example.org")), cib(("a",)))
    assert made.line("s-domain").endswith("#uname ne a and #uname ne b")
    assert "b is not a cluster node yet" in made.said


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        (
            conf(service(), nodes=("n1", "n2", "n3-priv")),
            "f:2: the cluster has no node 'n3-priv': if this node is now called n3",
        ),
        (conf(service('<ip ref="x"/>')), 'f:4: <ip>: ref="x": <resources> has no such <ip>'),
        (conf(service('<ip address="300.1.1.1"/>')), "expected an IP address"),
        (conf(service('<fs name="d" device="/dev/d"/>')), "<fs>: expected the attribute mountpoint"),
        (conf(service(more='recovery="move"')), 'recovery="move": expected one of restart, relocate'),
        (conf(service(more='max_restarts="two"')), "expected a whole number"),
        (conf(service("", 'depend="t"') + service("", 'depend="s"', "t")), "loop between service:s, service:t"),
        (conf(service(more='depend="service:x"')), 'depend="service:x"'),
        (conf(service() + "\n" + service()), "f:5: <service>: the name 's' is already used on line 4"),
        (conf(service(DISK) + service(DISK, name="t")), "the filesystem /dev/d is also used by the service 's'"),
        (conf(service() + service(name="t")), "restricted domains without a common node"),
        (conf(fence='<fence><method><device name="x"/></method></fence>'), "no <fencedevice> with the name 'x'"),
        (
            conf(more=DEVICES, fence='<fence><method><device name="a" ipaddr="c"/></method></fence>'),
            "a different value",
        ),
        (conf(), "no <service>, <vm> or fence device"),
        (conf("<service>"), "f:4: Opening and ending tag mismatch"),
        (conf(more='<fencedevice passwd="a&b;c"/>'), "f:3: an '&' has to be written as '&amp;'; nothing"),
        (conf(service() + " " * 2**20), "exceeds the limit"),
    ],
    ids=lambda value: value[:30],
)
def test_invalid_input_is_rejected(text, cause):
    with pytest.raises(NotImported) as refused:
        Imported(text)
    assert cause in str(refused.value)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_alternative_file_encodings_are_accepted(encoding):
    text = conf(service())
    assert Imported(text.replace("\n", "\r\n").encode(encoding)).lines == Imported(text).lines


def test_unusual_value_is_rejected_or_stays_one_value():
    chance = random.Random(1)
    odd = ["meta", "rule", "n1", "1", "inf:", 'a"b', "a'b c", "a\\", "$id=x", "@x", "a\nb", "ä", "#", "-", "[", "a=b"]
    text = block("from-cman.md", "## Example").text
    places = list(re.finditer(r'(\w+)="[^"]*"', text))
    taken = 0
    for found in chance.choices(places, k=120) + [each for each in places if each[1] == "passwd"] * 20:
        value = chance.choice(odd)
        try:
            made = Imported(
                f"{text[: found.start()]}{found[1]}={quoteattr(value)}{text[found.end() :]}", cib(NODES[:2])
            )
        except NotImported:
            continue
        taken += 1
        assert [len(made.members(group)) for group in made.copy.names("group")] == [3]
        if found[1] == "passwd":
            assert made.devices()["fence-strip"]["passwd"] == value
    assert taken > 40


def test_ocfs2_cluster_conf_is_recognised_and_rejected() -> None:
    with pytest.raises(NotImported, match="this is an OCFS2"):
        propose(
            [Source("cluster.conf", b"cluster:\n\tname = shop\n\tnode_count = 2\n")],
            WorkingCopy.from_bytes(cib().encode()),
        )
