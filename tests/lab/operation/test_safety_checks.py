"""The probes after maintenance and the claim ledger do no harm on real daemons."""

import pytest

from tests.lab.plain_site import PlainSite

pytestmark = [pytest.mark.lab, pytest.mark.both_engines]

WATCHES = ("crmd/dc/probe_retries.py", "crmd/dc/reprobing.py", "crmd/claims/evidence.py")
PATH = "/usr/lib/ocf/resource.d/lab/Client"
AGENT = """\
#!/bin/sh
case $1 in
    meta-data) echo '<resource-agent name="Client"><version>1.1</version><parameters/></resource-agent>'; exit ;;
    start | stop) echo "$1@$(uname -n)" >>{journal} ;;
esac
[ ! -e /run/daemon-down ] || {{ echo "cannot connect to the daemon" >&2; exit 1; }}
case $1 in
    start) touch /run/x ;;
    stop) rm -f /run/x ;;
    monitor) [ -e /run/x ] || exit 7 ;;
esac
"""


class Pair(PlainSite):
    """Two nodes with the resource x on node1. Its agent fails while /run/daemon-down exists."""

    def __init__(self, lab, on_fail="restart"):
        super().__init__(lab)
        self._journal = lab.directory / "actions"
        for name in ("node1", "node2"):
            lab[name].run(["install", "/dev/stdin", PATH], stdin=AGENT.format(journal=self._journal))
        text = f"primitive x ocf:lab:Client op monitor interval=2s on-fail={on_fail}\nlocation x-home x 50: node1\n"
        lab["node1"].run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin=text)
        self._journal.write_text("")

    @property
    def actions(self):
        return [*self._journal.read_text().split(), *self.lab.fencings]


@pytest.mark.long(seconds=75, watches=WATCHES)
def test_an_inconclusive_probe_is_reported_and_stops_nothing(make_cluster):
    pair = Pair(make_cluster(2).lab)
    pair.ask("crm -w maintenance on x")
    pair.ask("touch /run/daemon-down", "node2")
    pair.ask("crm maintenance off x")
    pair.says("crm cluster health", "The state of x on node2 is unknown")
    pair.says("crm explain x node2", "the probe on node2 was inconclusive")
    pair.ask("rm /run/daemon-down", "node2")
    pair.lab.wait_for("the probe has answered", lambda: "doubtful" not in pair.ask("cibadmin -Q"))
    assert pair.actions == []


@pytest.mark.long(seconds=25, watches=WATCHES)
def test_a_block_survives_maintenance(make_cluster):
    pair = Pair(make_cluster(2).lab, "block")
    pair.ask("rm /run/x")
    pair.says("crm_mon -1r", "blocked")
    pair.ask("crm -w maintenance on; crm -w maintenance off; crm -w maintenance on x; crm -w maintenance off x")
    pair.ask("crm -w node maintenance node1; crm -w node ready node1")
    assert pair.actions == []
    pair.ask("crm -w resource cleanup x")
    assert pair.actions == ["start@node1"]


@pytest.mark.long(seconds=20, watches=WATCHES)
def test_a_start_without_an_agent_blocks_nothing(make_cluster):
    pair = Pair(make_cluster(2).lab)
    pair.ask(f"rm {PATH}", "node2")
    pair.ask("crm -F -w node standby node1; crm -w node online node1")
    assert pair.actions == ["stop@node1", "start@node1"]
