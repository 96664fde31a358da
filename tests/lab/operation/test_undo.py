"""`crm configure undo` reverts only the last commit, however soon it follows that commit."""

import pytest

pytestmark = pytest.mark.lab

BURST_AND_UNDO = """
for value in $1 $(($1 + 1)) $(($1 + 2)); do crm_attribute --name batch-limit --update $value; done
crm configure undo >&2
crm_attribute --name batch-limit --query --quiet
"""


@pytest.mark.long(seconds=8, watches=("cib/store.py", "manage/configuration/versions/archived_versions.py"))
def test_undo_directly_after_a_burst_of_commits(make_cluster):
    cluster = make_cluster(2)
    for first, name in zip(range(10, 70, 10), cluster.names * 3, strict=True):
        done = cluster.lab[name].run(["sh", "-ec", BURST_AND_UNDO, "sh", str(first)])
        assert done.stdout.strip() == str(first + 1), done.stderr


def crm(node, line):
    return node.run(["crm", *line.split()]).stdout


def location(node, name):
    return crm(node, f"resource locate {name}").split()[-1]


@pytest.mark.long(
    seconds=30, watches=("manage/configuration/versions/undo.py", "manage/configuration/versions/recorded_changes.py")
)
def test_undo_of_a_move_restores_the_ban_and_the_location(make_cluster):
    cluster = make_cluster(3)
    first = cluster.lab[cluster.names[0]]
    crm(first, "-w configure primitive web ocf:heartbeat:Dummy meta resource-stickiness=100")
    origin = location(first, "web")
    target = next(name for name in cluster.names if name != origin)
    crm(first, f"-w resource ban web {target}")
    before = crm(first, "configure show")
    crm(first, f"resource move web {target}")
    moved = crm(first, "configure show")
    assert "cli-ban" not in moved

    assert f"will move web from {target} to {origin}" in crm(first, "configure undo --dry-run")
    crm(cluster.lab[target], "configure undo")
    assert (location(first, "web"), crm(first, "configure show")) == (origin, before)
    crm(first, "configure undo")  # The second undo reverts the first.
    assert (location(first, "web"), crm(first, "configure show")) == (target, moved)

    history = crm(first, "history incidents")
    assert f"root moved web to {target}" in history
    assert f"root undid: moved web to {target}" in history
    assert "recovered" not in history


@pytest.mark.long(
    seconds=30, watches=("manage/configuration/versions/archived_versions.py", "crmd/daemon/node_tasks.py")
)
def test_undo_on_a_node_that_missed_the_commits(make_cluster):
    cluster = make_cluster(3)
    first, last = (cluster.lab[name] for name in cluster.names[::2])
    crm(first, "-w configure primitive web ocf:heartbeat:Dummy")
    crm(last, "cluster stop")
    crm(first, "-w resource stop web")
    crm(first, "configure property batch-limit=7")
    crm(last, "cluster start")
    crm(last, "cluster wait_for_startup")
    crm(last, "configure undo")
    shown = crm(last, "configure show")
    assert "batch-limit" not in shown
    assert "target-role=Stopped" in shown
