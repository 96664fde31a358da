"""No command prints a traceback without a cluster, without privileges, or into a closed pipe.

The command lines come from the command tables: the example of each `crm` command, and each installed program.
"""

import re
import subprocess
import sys

import msgspec
import pytest

from crmsh.levels.framework.help import command_example, levels_below
from crmsh.levels.root import LEVEL
from manage.installation.commands import COMMANDS, DAEMONS, HOST_COMMANDS
from tests.lab import every_command
from tests.lab.every_command import Batch, Outcome

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.long(seconds=45, watches=("manage/installation/commands.py", "crmsh/invocation/", "crmsh/warm/")),
]

QUERIES = [
    *(f"{name} metadata" for name in DAEMONS),
    "attrd_updater -Q -n a", "cibadmin -Q", "cibsecret get one a", "cl_status listnodes", "corosync-cfgtool -s",
    "corosync-cmapctl -g totem.token", "corosync-cpgtool -e", "corosync-quorumtool -s", "crm_attribute -G -n a -d 1",
    "crm_diff -o cib.xml -n cib.xml", "crm_error -l", "crm_failcount -G -r one", "crm_master -G -r one", "crm_mon -1",
    "crm_mon --output-as xml", "crm_node -l", "crm_resource -L", "crm_rule -c -r a", "crm_simulate -sL",
    "crm_standby -G", "crm_ticket -l", "crm_verify -L", "crmadmin -D", "heartbeat status", "iso8601 -n",
    "pacemakerd --features", "stonith_admin -L", "crm status", "crm --json status", "crm --json", "crm help",
    "crm --compgen c", "crm cluster health", "crm cluster status", "crm configure show", "crm history incidents",
    "crm history log", "crm explain one", "crm cluster run uptime", "--help", "--version",
]  # fmt: skip
CHANGES = [
    "attrd_updater -n a -U 1", "cibadmin --bump", "cibsecret set one a b", "crm_attribute -n a -v 1",
    "crm_report -f 2020-01-01 report", "crm_resource --cleanup", "crm_shadow --batch --create trial",
    "dlm_stonith -n 2", "hb_addnode n3", "hb_delnode n3", "hb_standby all", "hb_takeover all", "heartbeat start",
    "heartbeat stop", "heartbeat reload", "pacekeeper-remoted --port 3121", "stonith_admin --reboot n3",
]  # fmt: skip
HELP = [f"{name} {option}" for name in COMMANDS | HOST_COMMANDS for option in ("--help", "--version")]
CRASH = re.compile(r"Traceback \(most|Exception ignored|unexpected error|Errno 32")


def all_lines():
    examples = [command_example(level, each) for level in levels_below(LEVEL) for each in level.commands.values()]
    assert {line.split()[0] for line in QUERIES + CHANGES} >= set(COMMANDS), "add the new program to QUERIES or CHANGES"
    # A lab node shares /tmp with the host.
    return [*COMMANDS, *HOST_COMMANDS, *QUERIES, *CHANGES, *(line.replace(" /tmp/", " /var/tmp/") for line in examples)]


def run_without_crash(node, batch, **variables):
    """Run a batch on a node or on copies of it, and return the outcome of each line."""
    command = [sys.executable, "-I", every_command.__file__]
    done = subprocess.run(
        command if batch.disk else node.command(command),
        input=msgspec.json.encode(batch), stdout=subprocess.PIPE, env=node.environment() | variables, check=True,
    )  # fmt: skip
    outcomes = msgspec.json.decode(done.stdout, type=list[Outcome])
    crashes = [f"$ {each.line}\n{each.output[-1000:]}" for each in outcomes if CRASH.search(each.output)]
    assert not crashes, "\n".join(crashes)
    killed = [each.line for each in outcomes if each.code < 0]
    assert len(killed) < len(outcomes) / 10, killed
    return {each.line: each for each in outcomes}


@pytest.fixture
def node(make_cluster):
    node = make_cluster(1, fencing=False).lab["node1"]
    node.run(["sh", "-c", "cibadmin -Q >cib.xml"])
    return node


@pytest.mark.parametrize("user", ["root", "nobody"])
def test_on_a_machine_without_a_cluster(make_cluster, user):
    machine = make_cluster(1, start=False).lab.add_node("new")
    outcomes = run_without_crash(machine, Batch(all_lines(), user, str(machine.directory)))
    assert outcomes["crm status"].code > 0


def test_on_a_stopped_node(node):
    node.stop()
    outcomes = run_without_crash(node, Batch(all_lines(), disk=str(node.directory)))
    assert "stopped" in outcomes["crm cluster info"].output


def test_as_an_unprivileged_user_on_a_running_node(node):
    assert run_without_crash(node, Batch(all_lines(), "nobody"))["cibadmin -Q"].code > 0


def test_into_a_closed_pipe(node):
    run_without_crash(node, Batch(QUERIES + HELP, closed_pipe=True))
    node.stop()
    batch = Batch(all_lines() + HELP, disk=str(node.directory), closed_pipe=True, buffered=False)
    shown = run_without_crash(node, batch, CIB_file="/root/cib.xml")["crm configure show"]
    assert (shown.code, shown.output) == (1, "")
