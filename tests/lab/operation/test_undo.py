"""`crm configure undo` reverts only the last commit, however soon it follows that commit."""

import pytest

pytestmark = pytest.mark.lab

BURST_AND_UNDO = """
for value in $1 $(($1 + 1)) $(($1 + 2)); do crm_attribute --name batch-limit --update $value; done
crm configure undo >&2
crm_attribute --name batch-limit --query --quiet
"""


@pytest.mark.long(seconds=8, watches=("cib/store.py", "manage/configuration/archived_versions.py"))
def test_undo_directly_after_a_burst_of_commits(make_cluster):
    cluster = make_cluster(2)
    for first, name in zip(range(10, 70, 10), cluster.names * 3, strict=True):
        done = cluster.lab[name].run(["sh", "-ec", BURST_AND_UNDO, "sh", str(first)])
        assert done.stdout.strip() == str(first + 1), done.stderr
