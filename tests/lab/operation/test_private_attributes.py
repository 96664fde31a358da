"""Test private and transient node attributes through tools and agents, including with released members."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab.conftest import KEYS, ha_cf

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]

NAMES = ["node1", "node2"]
WATCHES = (
    "crmd/dc/private_attribute_updates.py",
    "crmd/serving/private_attribute_requests.py",
    "crmsh/tools/attrd_updater.py",
)
DEBIANS_CRM = Path("/usr/sbin/crm")
CIB = """<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
<cluster_property_set id="o"><nvpair id="o-s" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="node1"/><node id="2" uname="node2"/></nodes><resources/><constraints/>
</configuration><status/></cib>"""
AGENT = """#!/bin/sh
# Notes a position that never stands still before a promotion, and is promoted only where it finds that of every node.
state=/run/position
case $1 in
meta-data) echo '<resource-agent name="Position"><parameters/><actions/></resource-agent>' ;;
start) echo 0 >$state && crm_master -l reboot -v 10 ;;
stop) rm -f $state ;;
monitor) exit "$(cat $state || echo 7)" ;;
demote) echo 0 >$state ;;
notify)
    [ "$OCF_RESKEY_CRM_meta_notify_type-$OCF_RESKEY_CRM_meta_notify_operation" != pre-promote ] ||
        attrd_updater --private -n position -U "$(date +%s%N)" ;;
promote)
    for node in node1 node2; do attrd_updater --private -n position -N $node -Q || exit 1; done
    echo 8 >$state ;;
esac
"""
CLONE = """<clone id="dbs"><meta_attributes id="m"><nvpair id="m-p" name="promotable" value="true"/>
<nvpair id="m-n" name="notify" value="true"/></meta_attributes>
<primitive id="db" class="ocf" provider="lab" type="Position"><operations>
<op id="db-n" name="notify" interval="0" timeout="120s"/><op id="db-s" name="start" interval="0" timeout="120s"/>
<op id="db-p" name="promote" interval="0" timeout="120s"/></operations></primitive></clone>"""


class Pair:
    """Two nodes without fencing."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab

    def do(self, node: str, line: str) -> str:
        return self.lab[node].run(["sh", "-ec", line]).stdout.strip()

    def code(self, node: str, line: str) -> int:
        return self.lab[node].run(["sh", "-ec", line], check=False).returncode

    def start(self, node: str, *, seen_by: str) -> None:
        self.lab[node].start()
        joined = f"""cibadmin -Q -A "//node_state[@uname='{node}'][@join='member']" """
        for each in dict.fromkeys((node, seen_by)):
            self.lab.wait_for(f"{each} has {node} as a member", lambda each=each: not self.code(each, joined))
        self.do(seen_by, "crm_resource --wait")

    def in_cib(self, node: str, name: str) -> bool:
        return f'name="{name}"' in self.do(node, "cibadmin -Q")

    def promote(self) -> None:
        """The agent gets through at its first attempt."""
        self.do("node1", f"cibadmin -C -o resources -X '{CLONE}'")
        self.lab.wait_for("it is promoted", lambda: "Promoted" in self.do("node1", "crm_resource -W -r dbs 2>&1"))
        log = self.do("node1", "cat /var/log/ha-log")
        assert ("attribute position" in log, "fail-count" in self.do("node1", "cibadmin -Q")) == (False, False)


@contextmanager
def pair(agent: Path) -> Iterator[Pair]:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    agent.write_text(AGENT)
    with Lab.create(NAMES) as lab:
        lab.write_cluster_files(ha_cf(NAMES, initdead=10).replace("deadtime 1\n", "deadtime 10\n"), KEYS)
        lab.write_cib(CIB)
        lab.install_script(agent, "/usr/lib/ocf/resource.d/lab/Position")
        lab.boot()
        yield Pair(lab)


@pytest.mark.long(seconds=30, watches=WATCHES)
def test_private_attributes_are_replicated_but_not_written_to_the_cib(tmp_path: Path) -> None:
    with pair(tmp_path / "agent") as nodes:
        nodes.lab.start()
        nodes.do("node1", "crm cluster wait_for_startup 600; crm_resource --wait")
        nodes.promote()
        nodes.do("node1", "attrd_updater -p -n lsn -B 'a \"b\" <c>' -d 1h; attrd_updater -p -n lsn -Y -d 5s")
        nodes.do("node1", "attrd_updater -R -p -l forever -n lsn -N node2 -U 6; attrd_updater -n lsn -N 2 -U value++")
        assert sorted(nodes.do("node1", "attrd_updater -R -Q -A -n lsn").splitlines()) == [
            'name="lsn" host="node1" value="a "b" <c>"',
            'name="lsn" host="node2" value="7"',
        ]
        assert [nodes.in_cib(node, name) for node in NAMES for name in ("lsn", "position")] == [False] * 4
        nodes.do("node2", "attrd_updater -P '^ls' -D")
        assert nodes.do("node2", "attrd_updater -n lsn") == 'name="lsn" host="node2" value=""'
        assert nodes.do("node2", "attrd_updater -n lsn -N node1 -q") == 'a "b" <c>'

        nodes.do("node2", "attrd_updater -n slow -Y -d 1h; attrd_updater -n slow -U 1")
        assert (nodes.do("node2", "attrd_updater -n slow -q"), nodes.in_cib("node2", "slow")) == ("1", False)

        nodes.do("node2", "attrd_updater -p -n lsn -U 8; heartbeat stop")
        nodes.start("node2", seen_by="node1")
        assert nodes.do("node2", "attrd_updater -n lsn -A -q") == 'a "b" <c>'


@pytest.mark.long(seconds=25, watches=("cib/typed_views/transient_node_attributes.py", "crmd/dc/node_states.py"))
@pytest.mark.skipif(not DEBIANS_CRM.exists(), reason="needs Debian's crmsh")
def test_transient_standby_set_by_crmsh_ends_on_restart_or_deletion(tmp_path: Path) -> None:
    with pair(tmp_path / "agent") as nodes:
        nodes.lab.start()
        nodes.do("node1", "crm cluster wait_for_startup 600; crm_resource --wait")
        for end in ("heartbeat stop", "crm_attribute -N node2 -l reboot -n standby -D"):
            nodes.do("node1", f"{DEBIANS_CRM} node standby node2 reboot")
            assert "standby" in nodes.do("node1", "crm_mon -1")
            nodes.do("node2", end)
            if end == "heartbeat stop":
                nodes.start("node2", seen_by="node1")
            assert not nodes.in_cib("node2", "standby")


@pytest.mark.long(seconds=30, watches=(*WATCHES, "crmsh/tools/crm_attribute.py", "crmsh/tools/crm_mon_daemon.py"))
def test_attribute_tools_print_the_output_that_agents_expect(tmp_path: Path) -> None:
    with pair(tmp_path / "agent") as nodes:
        nodes.lab.start()
        nodes.do("node1", "crm cluster wait_for_startup 600; crm_resource --wait")
        watch = "crm_mon -d -p /run/mon.pid --output-as=html --output-to=/run/mon.html"
        for line, answer in (
            ("attrd_updater -n a -U 1; attrd_updater -n a -N NODE2 -Q", 'name="a" host="node2" value=""'),
            ("attrd_updater -n a -D; attrd_updater -n a -Q", 'name="a" host="node1" value=""'),
            ("attrd_updater -n b -U 1; attrd_updater -n b -U 2 -d 1h; attrd_updater -n b -Qq", "2"),
            ("crm_attribute -l reboot -n b -Gq", "1"),
            ("attrd_updater -p -n evacuate -Q -N node2 -U yes; attrd_updater -n evacuate -Qq -N node2", "yes"),
            ("attrd_updater -n never -Q 2>/dev/null || echo $?", "78"),
            ("crm_attribute -t status -N node9 -n terminate -v true 2>/dev/null || echo $?", "105"),
            ("crm_standby -G -N node9 2>/dev/null || echo $?", "105"),
            ("crm_attribute -l reboot -n t -v 1; crm_attribute -l reboot -n t -D", ""),
            ("crm_standby -v on; crm_standby -D", "Deleted nodes attribute: id=nodes-1-standby name=standby"),
            ("crm_standby -D", ""),
            ("crm_mon -1R | grep -c 'online, feature set 3'", "2"),
            ("cibadmin --force -B 2>&1", ""),
            (f"{watch}; cp /run/mon.pid /run/first; {watch}; cmp /run/mon.pid /run/first; kill $(cat /run/first)", ""),
        ):  # fmt: skip
            assert nodes.do("node1", line) == answer, line
        nodes.lab["node2"].stop()
        assert "the forced change is stored on only 1 node(s)" in nodes.do("node1", "cibadmin --force -B 2>&1")
