"""Services recover from brief faults and crash loops without a command."""

import pytest

from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS

WATCHES = ("lrmd/immediate_monitors.py", "pengine/status/retryable_failures.py", "crmd/recorded/start_retries.py")
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=45, watches=WATCHES)]

DEFAULTS = "rsc_defaults " + " ".join(map("=".join, INITIAL_RESOURCE_DEFAULTS.items()))
PROGRAM = "while sleep 2; do [ ! -e /run/broken ] || exit 1; done"
APP = "primitive app ocf:pacekeeper:anything binfile={} cmdline_options={} op monitor interval={}"
HOME = "location app-home app 100: node1"


def shell(lab, line, node="node1", stdin=""):
    return lab[node].run(["sh", "-ec", line], stdin=stdin).stdout


def everywhere(lab, line):
    for node in lab.nodes:
        shell(lab, line, node)


def configure(lab, *lines):
    shell(lab, "crm -F configure load update -; crm_resource --wait", stdin="\n".join((*lines, "")))


def wait_for_status(lab, text):
    lab.wait_for(text, lambda: text in lab["node1"].run(["crm", "status", "services"], check=False).stdout, 120)


def test_a_crashing_service_moves_and_returns_after_failing_everywhere(make_cluster):
    lab = make_cluster(2).lab
    everywhere(lab, f"echo '{PROGRAM}' >/run/app")
    configure(lab, DEFAULTS, APP.format("/bin/sh", "/run/app", "3s"), HOME)
    wait_for_status(lab, "app runs on node1")

    shell(lab, "touch /run/broken")
    wait_for_status(lab, "app runs on node2")
    shell(lab, "touch /run/broken", "node2")
    wait_for_status(lab, "app runs on node1")
    shell(lab, "rm /run/broken", "node2")

    wait_for_status(lab, "app runs on node2")
    assert lab.fencings == []


def test_without_defaults_a_failed_immediate_restart_is_retried(make_cluster):
    lab = make_cluster(2).lab
    everywhere(lab, "ln -s /bin/sleep /run/app")
    configure(lab, APP.format("/run/app", "infinity", "1h"), HOME)

    everywhere(lab, "ln -sf /bin/false /run/app")
    shell(lab, "kill -KILL $(cat /run/anything_app.pid)")
    wait_for_status(lab, "next attempt to start app")
    everywhere(lab, "ln -sf /bin/sleep /run/app")

    wait_for_status(lab, "app runs on")
    assert lab.fencings == []


def test_an_ipv6_address_starts_on_a_node_that_once_found_a_duplicate(make_cluster):
    lab = make_cluster(2).lab
    shell(lab, "ip address add 2001:db8::50/64 dev eth0 nodad")
    address = "primitive six ocf:pacekeeper:IPaddr2 ip=2001:db8::50 nic=eth0 cidr_netmask=64 op monitor interval=10s"
    configure(lab, DEFAULTS, address, "location six-hidden six resource-discovery=never -inf: node1")
    wait_for_status(lab, "next attempt to start six on node2")

    shell(lab, "ip address del 2001:db8::50/64 dev eth0")

    wait_for_status(lab, "six runs on node2")
