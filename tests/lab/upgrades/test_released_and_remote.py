"""A member whose release lacks remote node support never starts a remote node's service a second time."""

import pytest

from lab.namespaces.lab import Lab, available
from lab.testbed.journal import double_starts, read
from tests.lab import released
from tests.lab.remote_nodes.test_remote_nodes import WAIT_S, RemoteCluster

pytestmark = pytest.mark.lab

NEW, OLD = "node1", "node2"


@pytest.mark.long(seconds=40, watches=("crmd/dc/remote/mixed_version_guard.py", "crmd/recorded/remote_feature_set.py"))
@pytest.mark.parametrize("commit", released.EARLY_RELEASES, ids=lambda commit: commit[:7])
def test_downgraded_member_does_not_start_the_remote_service(commit, tmp_path):
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    try:
        commands = released.make(tmp_path, commit)
    except released.NotInHistory as error:
        pytest.skip(f"the released version is not in this checkout's history: {error}")
    with Lab.create([NEW, OLD]) as lab:
        site = RemoteCluster(lab)
        try:
            site.begin(fencing=True)
            goes_back(site, commands)
        finally:
            site.cluster.close()
        assert double_starts(read(lab.journal)) == []
        assert [line for line in site.story() if "power" not in line] == ["db7 start"]


def goes_back(site, commands):
    lab = site.lab

    def log():
        return lab[OLD].file("/var/log/ha-log").read_text(errors="replace")

    def is_led_by_the_new_one():
        said = lab[NEW].run(["crm", "cluster", "status"], check=False).stdout
        return f"coordinator: {NEW}" in said and f"{OLD} runs a version that does not support remote nodes" in said

    lab[OLD].run(["heartbeat", "stop"])
    lab.power_cut(OLD)
    lab[OLD].commands = commands
    lab[OLD].boot()
    lab[OLD].run(["heartbeat", "start"])
    lab.wait_for("the status says what the released member can't do", is_led_by_the_new_one, WAIT_S)
    site.configure(f"primitive plain ocf:lab:Logged params lab={lab.directory}\nlocation here plain 100: {OLD}")
    site.placed(web="db7", db7=NEW, plain=OLD)

    # Left alone, it has quorum and a device. Its controller can't record that, and tries until it is replaced.
    lab.power_cut(NEW)
    lab.wait_for("it has tried to be DC", lambda: "process.hangs" in log() or site.fenced(), WAIT_S)
    assert site.fenced() == []

    lab[NEW].boot()
    lab[NEW].run(["heartbeat", "start"])
    lab.wait_for("a node of today is DC again", is_led_by_the_new_one, WAIT_S)
    lab.wait_for(
        "it has the machine", lambda: f"db7 is running on: {NEW}" in site.here("crm_resource -W -r db7"), WAIT_S
    )
    assert "web is running on: db7" in site.here("crm_resource -W -r web")
