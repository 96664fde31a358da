"""The configuration, secrets and node attributes that a released version stored are loaded completely.

Fail counts and ticket states belong to the status section, which is lost when all nodes stop.
"""

import re
import subprocess
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from ipc.version import VERSION
from lab.namespaces.lab import Lab, available
from tests.drivers.testbed.recovery_checks import ALARMS
from tests.lab.conftest import KEYS, cib, ha_cf

pytestmark = pytest.mark.lab

STORED = Path(__file__).parents[4] / "shared/released"
COMMITS = ("729425f", "42f28545", "aa54cb90", "4691e146", "72e9390b", "263b8de69")
INCIDENT = re.compile(r"(?m)^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d")
HEADING = "--- crm configure show before the stop"
TOLD = """
node node1 utilization cpu=8
node node2 attributes site="dark blue"
primitive hidden ocf:pacemaker:Dummy params fake="ein Wörtchen" op monitor interval=10s meta target-role=Stopped
order last Optional: four hidden
property batch-limit=23
"""
SECRET = "/var/lib/pacekeeper/secrets/{}/passwd"


@pytest.fixture
def lab() -> Iterator[Lab]:
    """Two nodes that are off."""
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["node1", "node2"]) as made:
        yield made


def said(lab: Lab, command: str, node: str = "node1") -> str:
    return lab[node].run(["sh", "-c", command]).stdout


def await_rest(lab: Lab, *running: str) -> None:
    """Both nodes are together, and these resources run."""

    def rests() -> bool:
        told = lab["node1"].run(["crm_mon", "-1", "-r"], check=False).stdout
        started = re.findall(r"\* (\w+)\s+\(.*Started", told)
        return "Online: [ node1 node2 ]" in told and set(running) <= set(started)

    lab.wait_for(f"both nodes are together and run {', '.join(running)}", rests)


def check_whole(lab: Lab, configured: str, secret_of: str, reference: str) -> None:
    """Check that both nodes have the stored state and logged no error. The new DC records its own version."""
    configured = re.sub(r"dc-version=\S+", f"dc-version={VERSION}", configured)
    configured = configured.replace(f'{reference}="******"', f'{reference}="lrm://"')  # Release 1.2 masked it.
    for name, node in lab.nodes.items():
        assert said(lab, "crm configure show", name) == configured
        assert node.file(SECRET.format(secret_of)).read_text().strip() == "hidden-value"
        log = node.file("/var/log/ha-log").read_text(errors="replace")
        assert [line for line in log.splitlines() if ALARMS.search(line)] == []
    assert "fail-count" not in said(lab, "cibadmin -Q")


@pytest.mark.long(
    seconds=20, watches=("cib/disk/", "crmd/incidents/", "heartbeat/daemon/state_file.py", "manage/backups/")
)
@pytest.mark.parametrize("commit", COMMITS)
def test_stored_state_is_loaded_completely(lab: Lab, commit: str) -> None:
    archive = STORED / f"state-{commit}.tar.gz"
    if not archive.exists():
        pytest.skip(f"the stored state of the released version is not beside the project: {archive}")
    for name, node in lab.nodes.items():
        command = ["tar", "-xzpf", str(archive), "-C", str(node.directory), "--strip-components=1", name]
        subprocess.run(command, check=True)
        node.file("/var/lib/power").symlink_to(lab.directory / "power")
    lab.boot()
    lab.start()
    await_rest(lab, "a", "b", "secretive", "power")  # c is not to run at some hours
    description, _, rest = (STORED / f"state-{commit}.txt").read_text().partition(HEADING)
    configured = rest.partition("\n")[2].rstrip("\n") + "\n"
    check_whole(lab, configured, "secretive", "token")
    listed = INCIDENT.findall(said(lab, "TZ=UTC crm history incidents --since 2026-01-01"))
    assert Counter(INCIDENT.findall(description)) <= Counter(listed)

    if "backup" in description:
        subprocess.run(["tar", "-xzf", str(archive), "-C", str(lab.directory), "backup.tar.gz"], check=True)
        for name in ("node2", "node1"):
            lab[name].stop()
            said(lab, "rm -r /etc/ha.d/* /var/lib/pacekeeper/*", name)
        said(lab, f"crm -y cluster restore {lab.directory}/backup.tar.gz")
        primitives = re.compile(r"(?m)^primitive .*")
        assert primitives.findall(said(lab, "crm configure show")) == primitives.findall(configured)
        assert lab["node1"].file(SECRET.format("secretive")).read_text().strip() == "hidden-value"


def test_configuration_and_secrets_survive_the_upgrade(lab: Lab, released_commands: Path) -> None:
    today = lab["node1"].commands
    lab.write_cluster_files(ha_cf(list(lab.nodes), initdead=2), KEYS)
    lab.write_cib(cib(lab, fencing=True, first="node1"))
    for node in lab.nodes.values():
        node.commands = released_commands
    lab.boot()
    lab.start()
    await_rest(lab, "one", "four")
    lab["node1"].run(["crm", "configure", "load", "update", "-"], stdin=TOLD)
    for name in lab.nodes:  # it would go to the others by ssh
        said(lab, "crm resource secret hidden set passwd hidden-value", name)
    said(lab, "crm resource start hidden")
    await_rest(lab, "one", "four", "hidden")
    configured = said(lab, "crm configure show")
    for name in ("node2", "node1"):
        lab[name].stop()
    for node in lab.nodes.values():
        node.commands = today
    lab.start()
    await_rest(lab, "one", "four", "hidden")
    assert all(word in configured for word in ("ein Wörtchen", "dark blue", "batch-limit=23"))
    check_whole(lab, configured, "hidden", "passwd")
