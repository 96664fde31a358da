"""Tests remote nodes with IPv6, a hung executor and CA rotation."""

from pathlib import Path

import pytest

from lab.namespaces.node import INTERFACE
from tests.lab.remote_nodes.test_remote_nodes import SHELL, WAIT_S, make_site  # noqa: F401
from tests.manual import block

pytestmark = pytest.mark.lab

# ruff: noqa: F811
FILES = "/etc/ha.d/machines"
ROTATION = (
    "manage/nodes/joining/ca_rotation.py",
    "manage/access/remote_node_certificates.py",
    "crmsh/levels/stack/key_rotation.py",
)
KNOCK = """
import pathlib, socket, sys, msgspec
from crmd.remote_access.remote_node_certificates import member_context
from crmd.remote_messages import Knock
from ipc.transport.framing import encode_frame
link = member_context(pathlib.Path(sys.argv[1])).wrap_socket(socket.create_connection(("db7", 3121)))
link.sendall(encode_frame(msgspec.msgpack.encode(Knock())))
assert b"Here" in link.recv(100)
"""


@pytest.mark.skipif(not Path("/proc/net/if_inet6").exists(), reason="the kernel has no IPv6")
@pytest.mark.long(seconds=15, watches=SHELL)
def test_remote_node_is_reachable_by_ipv6_address_name_and_link_local_address(make_site):
    site = make_site()
    for number, node in enumerate(site.lab.nodes.values(), 1):
        script = f'for net in fd00:7 fe80; do ip address add "$net::{number}/64" dev {INTERFACE} nodad; done'
        node.run(["sh", "-ec", f"{script}; echo 'fd00:7::3 six.example' >>/etc/hosts"])
    for server, seen in (
        ("fd00:7::3", "[fd00:7::3]"),
        (f"fe80::3%{INTERFACE}", "[fe80::3]"),
        ("six.example", "[fd00:7::3]"),
    ):
        site.here(f"crm -w resource param db7 set server '{server}'")
        site.placed(web="db7")
        links = "ss -Htn state established sport = 3121 | awk '{print $3}' | sed 's/%[a-z0-9]*//'"
        site.lab.wait_for(f"the only link is to {seen}", lambda: site.there(links).stdout == f"{seen}:3121\n", WAIT_S)  # noqa: B023
        assert site.there("crm_node -n").stdout == "db7\n"
    site.lab.power_cut("node2")
    site.placed(web="db7", db7="node1")
    assert site.fenced() == ["node2"]


@pytest.mark.long(seconds=40, watches=SHELL)
def test_executor_is_restarted_when_hung_but_not_during_a_slow_stop(make_site):
    site = make_site()
    machine, faults = site.machine, site.lab.directory / "faults"
    machine.node.pause("lrmd")
    site.there("rm /run/Logged-web")
    site.lab.wait_for("the failure is seen", lambda: site.story()[1:3] == ["db7 stop", "db7 start"], WAIT_S)
    site.placed(web="db7")
    assert (machine.log().count("process.hangs"), site.fenced()) == (1, [])

    (faults / "web.stop").write_text("held\n")
    site.here("crm resource stop web")
    site.there("sleep 15; rm " + str(faults / "web.stop"))
    site.placed(web=None)
    assert (machine.log().count("process.hangs"), site.fenced()) == (1, [])


@pytest.mark.long(seconds=30, watches=(*SHELL, *ROTATION))
def test_ca_rotation_keeps_resources_running_and_invalidates_old_certificates(make_site):
    site = make_site(3)
    lab, (line,) = site.lab, block("keys.md", "replace the CA").commands

    def opens(config: str) -> bool:
        return not lab["node1"].run([f"{lab['node1'].commands}/python", "-c", KNOCK, config], check=False).returncode

    owners = site.machine.log().count("now controls this remote node")
    site.here(f"mkdir /run/old; cp -a {FILES} /run/old")
    lab.cut("node1", "db7")
    refused = lab["node1"].run(line.split(), check=False)
    assert (refused.returncode > 0, "nothing was changed" in refused.stderr, "db7: " in refused.stderr) == (True,) * 3
    lab.heal()

    # Broken off between the members: the machine obeys those with the new certificate, and the one with the old.
    lab["node3"].run(["mount", "--bind", f"{FILES}/member.pem", f"{FILES}/member.pem"])  # It cannot be replaced.
    broken = lab["node1"].run(line.split(), check=False)
    assert ("repeat the command" in broken.stderr, "node3: " in broken.stderr) == (True, True), broken.stderr
    assert (opens("/run/old"), opens("/etc/ha.d")) == (True, True)
    lab["node3"].run(["umount", f"{FILES}/member.pem"])

    lab["node2"].run(line.split())
    assert (opens("/run/old"), opens("/etc/ha.d")) == (False, True)
    assert site.there(f"grep -c BEGIN {FILES}/ca.pem").stdout == "1\n"
    assert site.machine.log().count("now controls this remote node") == owners > 0
    for member in site.members:
        site.configure(f"location held db7 50: {member}")
        site.placed(web="db7", db7=member)
    assert (site.story(), site.fenced()) == (["db7 start"], [])

    site.machine.stop(WAIT_S)
    site.placed(web=tuple(site.members))
    site.machine.start()
    site.placed(web="db7")


@pytest.mark.long(seconds=20, watches=ROTATION)
def test_member_that_missed_a_ca_rotation_recovers_by_following_the_advice(make_site):
    site = make_site(3)
    lab = site.lab
    lab["node3"].stop()
    site.placed(web="db7", db7=("node1", "node2"))
    assert "node3: offline" in lab["node1"].run(["crm", "cluster", "rotate-key", "--remote"], check=False).stderr
    assert f"remove {FILES} on it" in site.here("crm -F cluster rotate-key --remote 2>&1")

    lab["node3"].run(["rm", "-r", FILES])
    lab["node3"].start()
    site.placed(web="db7", db7="node3")
    assert (site.story(), site.fenced()) == (["db7 start"], [])
