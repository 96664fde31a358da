"""Checks the permission table on a running node for every category of user."""

import sys
import time
from collections.abc import Callable

import pytest

from ipc.access.permission_table import ACCESS_POINT_OF, ClientCategory, Privilege, Right, right
from lab.namespaces.lab import Lab
from tests.lab.conftest import ClusterMaker
from tests.lab.people import add_people, run_as

pytestmark = pytest.mark.lab

LISTS = """<acls>
<acl_role id="some"><acl_permission id="see" kind="read" xpath="/cib"/>
<acl_permission id="not" kind="deny" xpath="//nvpair[@name='hidden']"/>
<acl_permission id="rules" kind="write" xpath="//constraints"/>
<acl_permission id="cleanup" kind="write" xpath="//lrm_resource[@id='one']"/></acl_role>
<acl_target id="listed"><role id="some"/></acl_target>
<acl_target id="another"><role id="some"/></acl_target>
<acl_target id="alice"><role id="some"/></acl_target></acls>"""

SAY = """
import asyncio, sys
from ipc.transport import unix_sockets
from ipc.files.node_directories import NodeDirectories
from ipc.supervision import Attach
from lrmd.messages import *
import msgspec
async def main(socket, message):
    connection = await unix_sockets.connect(getattr(NodeDirectories.from_environment(), socket))
    connection.send(msgspec.msgpack.encode(message))
    answer = msgspec.msgpack.decode(await connection.receive())
    print(answer)
    sys.exit(answer["type"] in ("Refused", "NotPermitted"))
asyncio.run(main({!r}, {}))
"""


def says(socket: str, message: str) -> str:
    """A line of the shell that works when a daemon takes a message of this user's."""
    program = SAY.format(socket, message).replace("'", '"')
    return f"{sys.executable} -c '{program}'"


RULE = '<rsc_location id="rule-{0}" rsc="one" node="node1" score="1"/>'
MODIFY = "cibadmin --modify --allow-create -o {section} -X '{xml}'"
OPTION = '<cluster_property_set id="{0}-set"><nvpair id="{0}-option" name="{0}" value="1"/></cluster_property_set>'
ACTING = f"cibadmin --user another --modify --allow-create -o constraints -X '{RULE.format('acting-{0}')}' "
OF_ROOT = "CIB_shadow_dir=/var/lib/pacemaker/cib CIB_shadow=roots cibadmin -Q"

LOGIN = "CIB_server=${CIB_server:-127.0.0.1} CIB_ca_file=/etc/ca.pem CIB_user=${CIB_user:-{0}}"
METADATA = 'from crmd.client import Client; Client.connect().metadata("ocf:heartbeat:Dummy")'
LOOKING = 'from crmd.client import Client; Client.connect().inspect_node("node1")'
CHANGING = "from crmd.client import Client; Client.connect().change_files(None, trial=True)"

DEEDS: dict[Privilege, tuple[str, ...]] = {
    Privilege.ASK_STATUS: ("heartbeat status | grep -q ^view",),
    Privilege.STOP_NODE: ("heartbeat stop | grep 'is stopped on'",),
    Privilege.RELOAD: ("heartbeat reload",),
    Privilege.BE_DAEMON: (says("heartbeat_socket", 'Attach("lrmd", 1)'),),
    Privilege.ASK_AGENTS: (
        says("lrmd_socket", 'RunOnce(1, AgentName("ocf", "heartbeat", "Dummy"), "validate-all", 9000)'),
        says("lrmd_socket", 'ListAgents(1, "ocf")'),
    ),
    Privilege.ORDER: (says("lrmd_socket", 'Hello("crmd")'),),
    Privilege.SEE_CLUSTER: ("crmadmin -D", f"{sys.executable} -c '{METADATA}'"),
    Privilege.READ: ("cibadmin -Q -o constraints", "cibadmin -Q -A \"//nvpair[@name='hidden']\""),
    Privilege.READ_PRIVATE: ("attrd_updater -N node1 -n note -Q", "attrd_updater -N node1 -n hidden -Q"),
    Privilege.WRITE: (
        MODIFY.format(section="constraints", xml=RULE),
        MODIFY.format(section="crm_config", xml=OPTION),
    ),
    Privilege.SETTLE: (
        "crm_resource --cleanup --resource one --node node1",
        "crm_resource --cleanup --resource three --node node1",
    ),
    Privilege.CHANGE_FILES: (f"{sys.executable} -c '{CHANGING}'",),
    Privilege.RUN_COMMANDS: (f"{sys.executable} -c '{LOOKING}'",),
    Privilege.ACT_FOR: (f"{ACTING} && cibadmin -Q -n -A /cib | grep 'update-user=\"another\"'",),
    Privilege.HAVE_CARRIED_OUT: (
        f"{sys.executable} -c 'import socket; socket.socket(socket.AF_UNIX).connect(\"/run/pacekeeper/tools.socket\")'",
    ),
    Privilege.LOG_IN: (f"{LOGIN} CIB_passwd=${{CIB_passwd:-guess}} cibadmin -Q",),
    Privilege.TOUCH_STATE: ("cat /var/lib/pacekeeper/cib/cib.xml",),
    Privilege.TOUCH_SECRETS: ("cat /var/lib/pacekeeper/secrets/one/password", "cat /etc/ha.d/authkeys"),
    Privilege.TOUCH_SHADOWS: (
        "crm_shadow --create-empty own --batch --force && CIB_shadow=own cibadmin -Q",
        OF_ROOT,
    ),
}
"""What each tries. Where two things are tried, the first is what lists allow, or what is one's own; both need a yes."""
LAST = (Privilege.ORDER, Privilege.STOP_NODE)
"""For who may: the controller is sent away, and the node ends."""
SHOWN_BY_THE_DAEMONS = Privilege.BE_DAEMON
"""Root's executor has its place: without it nothing would run here. Who took it would end what runs."""


def found(deed: Privilege, run: Callable[[str], int], name: str) -> tuple[bool, ...]:
    return tuple(run(line.replace("{0}", name)) == 0 for line in DEEDS[deed])


def expected(deed: Privilege, *roles: ClientCategory) -> tuple[bool, ...]:
    """What comes of the lines above by the table."""
    rights = {right(who, deed) for who in roles}
    if Right.YES in rights:
        return (True,) * len(DEEDS[deed])
    return (not rights <= {Right.NO}, *(False for _ in DEEDS[deed][1:]))


def prepare(lab: Lab) -> None:
    """Users, something to hide, and the door for other machines."""
    node = lab["node1"]
    add_people(node, ["hacluster", "member", "listed", "unlisted"], ["plain"])
    lines = (
        "crm_attribute --type crm_config --name hidden --update 1",
        "attrd_updater --private -n note -U 1 && attrd_updater --private -n hidden -U 1",
        "crm resource secret one set password hidden-value",
        "crm_shadow --create roots --batch",
        "crm cluster remote enable && echo secret | crm cluster remote password alice",
        "install -m 644 /etc/ha.d/remote/ca.pem /etc/ca.pem",
    )
    for line in lines:
        node.run(["sh", "-c", line])
    node.run(["cibadmin", "-M", "-c", "-o", "acls", "-X", LISTS])
    lab.client.boot()
    lab.client.run(["sh", "-c", "cat >/etc/ca.pem"], stdin=node.run(["cat", "/etc/ca.pem"]).stdout)


@pytest.mark.timeout(900)
@pytest.mark.long(seconds=55, watches=("ipc/", "crmd/serving/", "docs/user/security.md"))
def test_every_user_has_exactly_the_documented_permissions(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(1, fencing=False).lab
    node = lab["node1"]
    prepare(lab)
    told: dict[tuple[str, Privilege], tuple[bool, ...]] = {}
    wanted: dict[tuple[str, Privilege], tuple[bool, ...]] = {}

    def walk(name: str, deeds: list[Privilege], *roles: ClientCategory) -> None:
        for deed in deeds:
            told[name, deed] = found(deed, lambda line: run_as(node, name, line).returncode, name)
            wanted[name, deed] = expected(deed, *roles)

    walk("member", list(ACCESS_POINT_OF), ClientCategory.MEMBER)
    node.run(["crm", "configure", "property", "enable-acl=true"])
    for name, who in {
        "hacluster": ClientCategory.HACLUSTER,
        "listed": ClientCategory.LISTED,
        "unlisted": ClientCategory.UNLISTED,
        "plain": ClientCategory.OTHER,
    }.items():
        walk(name, list(ACCESS_POINT_OF), who)
    alice = {"CIB_server": node.address, "CIB_user": "alice", "CIB_passwd": "secret", "CIB_ca_file": "/etc/ca.pem"}
    for deed in ACCESS_POINT_OF:
        told["alice", deed] = found(
            deed, lambda line: lab.client.run(["sh", "-c", line], check=False, env=alice).returncode, "alice"
        )
        wanted["alice", deed] = expected(deed, ClientCategory.REMOTE)
    walk(
        "root",
        [deed for deed in ACCESS_POINT_OF if deed not in (SHOWN_BY_THE_DAEMONS, *LAST)],
        ClientCategory.ROOT,
        ClientCategory.DAEMONS,
    )
    walk("root", list(LAST), ClientCategory.ROOT, ClientCategory.DAEMONS)
    assert {key: value for key, value in told.items() if value != wanted[key]} == {}


INSTALLED = "/usr/lib/ocf/resource.d/test"
TELLER = """#!/bin/sh
id -u
id -G
grep ^CapEff /proc/self/status
echo "HOME=$HOME" >/dev/stderr
exit 5
"""


def test_haclient_users_run_agents_unprivileged_and_get_clear_denials(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(1, fencing=False).lab
    node = lab["node1"]
    add_people(node, ["member"], [])
    node.run(["sh", "-c", f"install -d {INSTALLED}; cat >{INSTALLED}/Teller; chmod 755 {INSTALLED}/*"], stdin=TELLER)
    number, group = run_as(node, "member", "id -u; id -g").stdout.split()

    ask = 'RunOnce(1, AgentName("ocf", "test", "Teller"), "validate-all", 9000)'
    answer = run_as(node, "member", says("lrmd_socket", ask)).stdout
    assert f"{number}\\n{group}\\nCapEff:\\t0000000000000000\\n" in answer
    assert f"HOME=\\n(the agent ran as user {number}; if it needs more privileges, retry as root)" in answer
    ask = 'RunOnce(1, AgentName("ocf", "heartbeat", "Dummy"), "meta-data", 9000)'
    assert "</resource-agent>" in run_as(node, "member", says("lrmd_socket", ask)).stdout, (
        "as an agent of ours can, too"
    )

    assert "Refused" in run_as(node, "member", says("lrmd_socket", 'Hello("crmd")')).stdout
    begun = time.monotonic()
    stop = run_as(node, "member", "heartbeat stop")
    assert (stop.returncode, stop.stdout) == (4, "")
    assert stop.stderr == "heartbeat: permission denied: only root and the daemons' user may stop this node\n"
    assert time.monotonic() - begun < 20, "it waits for nothing"
    assert run_as(node, "member", "heartbeat restart").returncode == 4
    log = node.file("/var/log/ha-log").read_text()
    for event in ("client.refused", "control.refused"):
        assert any(f"[{event} " in line and f"uid={number}]" in line for line in log.splitlines())
    assert "executor died" not in log, "the true controller has kept its place"

    for line in ("crm_shadow --create m --batch", "crm cib new n", "CIB_shadow=n crm configure show", "crm cib list"):
        done = run_as(node, "member", line)
        assert (done.returncode, "Traceback" in done.stderr) == (0, False), done.stderr
    assert done.stdout.split() == ["m", "n"]
    assert run_as(node, "member", "stat -c %a .cib/*").stdout.split() == ["600"] * 3
