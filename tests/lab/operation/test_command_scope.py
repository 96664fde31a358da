"""Commands affect only their target, dry runs change nothing, and unauthorised users get a clear error."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from lab.namespaces.lab import Lab, available
from lab.namespaces.node import Node
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.operation.test_remote_clients import said
from tests.lab.people import add_people, run_as

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long(
        seconds=30,
        watches=(
            "manage/resources/operations/resource_restart.py",
            "crmsh/levels/framework/dry_run.py",
            "crmsh/invocation/",
        ),
    ),
]

CONFIGURATION = """
property stonith-enabled=false
primitive db ocf:pacekeeper:Stateful op monitor interval=10s role=Promoted
clone db-clone db meta promotable=true
primitive page ocf:pacekeeper:Dummy
location home page 100: node1
commit
"""
SECRET = "/var/lib/pacekeeper/secrets/page/fake"


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    names = ["node1", "node2"]
    with Lab.create(names) as lab:
        lab.write_cluster_files(ha_cf(names, initdead=60).replace("deadtime 1\n", "deadtime 15\n"), KEYS)
        lab.boot()
        add_people(lab["node1"], ["member"], ["outsider"])
        lab.start()
        first = lab["node1"]
        lab.wait_for("both are there", lambda: "Online: [ node1 node2 ]" in run_as(first, "root", "crm_mon -1").stdout)
        first.run(["crm", "configure"], stdin=CONFIGURATION)
        lab.wait_for("db is promoted", lambda: "Promoted" in said(first, "crm_resource -W -r db"))
        said(first, "crm resource secret page set fake right")
        said(first, "crm_resource --wait")
        yield first


def calls(node: Node, name: str) -> dict[str, str]:
    """By node, the number of the last start or promotion there."""
    found = re.findall(r"_(?:start|promote)_0 \(node=(\w+), call=(\d+)", said(node, f"crm_resource -o -r {name}"))
    return dict(found)


def test_a_restart_on_one_node_leaves_the_others_alone(node: Node) -> None:
    promoted = re.findall(r"(node\d) Promoted", said(node, "crm_resource -W -r db"))[0]
    other = "node1" if promoted == "node2" else "node2"
    instance = said(node, f"crm_resource --list-raw -N {other} | grep db").strip()
    for words in (f"-r db-clone -N {other}", f"-r db -N {other}", f"-r {instance}"):
        before = calls(node, "db")
        said(node, f"crm_resource --restart {words}")
        after = calls(node, "db")
        assert after[promoted] == before[promoted]
        assert after[other] != before[other]
    assert "cli-ban" not in said(node, "crm configure show")
    before = calls(node, "page")
    refused = run_as(node, "root", "crm_resource --restart -r page -N node2")
    assert (refused.returncode, calls(node, "page")) == (105, before)
    said(node, "crm_resource --restart -r page -N node1")
    assert calls(node, "page") != before


def test_dry_run_gets_the_same_acl_decision_as_a_real_run(node: Node) -> None:
    assert "would use" in said(node, "crm --dry-run cluster timing set 20 2>&1")
    acls = "role mover read cib write type:constraints\nacl_target member mover\nproperty enable-acl=true\n"
    node.run(["crm", "configure"], stdin=acls)
    try:
        dry, real = (run_as(node, "member", f"crm {option} resource stop page") for option in ("--dry-run", ""))
        assert (dry.returncode, dry.stderr) == (real.returncode, real.stderr) != (0, "")
        allowed = run_as(node, "member", "crm --dry-run resource ban page node1")
        assert "will move page" in allowed.stdout
        assert "not checked" not in allowed.stderr
    finally:
        node.run(["crm", "configure"], stdin="property enable-acl=false\ndelete member mover\n")
        said(node, "crm_resource --wait")


def test_dry_runs_shadow_cibs_and_cib_files_leave_the_cluster_unchanged(node: Node) -> None:
    said(node, "cibadmin -Q >/var/copy.xml && crm cib new trial")
    state = f"cibadmin -Q | grep -v last-written; cat {SECRET} /etc/ha.d/[ah]*; crm_node -p; ls /etc/ha.d"
    before = said(node, state)
    commands = (
        "cluster stop", "cluster restart", "cluster leave -y", "cluster remove -F node2", "cluster rotate-key",
        "cluster run 'rm /etc/ha.d/ha.cf' node1", "cluster address 10.0.0.1 10.0.0.2", "cluster remote enable",
        "resource restart page", "resource cleanup page", "resource refresh", "resource secret page set fake wrong",
        "resource secret page delete fake", "resource failcount page set node1 3", "maintenance action page stop",
        "cluster timing set 7", "node fence node2", "node standby node2 reboot", "configure upgrade force",
    )  # fmt: skip
    tools = (
        "attrd_updater -n x -U 1", "hb_standby", "hb_delnode node2", "pacemakerd -S", "cibsecret -C delete page fake",
        "crm_resource --force-stop -r page", "crm_resource --restart -r page", "crm_attribute -l reboot -n x -v 1",
    )  # fmt: skip
    for way in ("crm -F --dry-run", "crm -F -c trial", "CIB_file=/var/copy.xml crm -F"):
        run_as(node, "root", f"{way} <<'END'\n" + "\n".join(commands) + "\nEND")
        assert said(node, state) == before, way
    for way in ("CIB_shadow=trial", "CIB_file=/var/copy.xml"):
        run_as(node, "root", f"export {way}; " + "; ".join(tools))
        assert said(node, state) == before, way
    assert "standby=on" in said(
        node, "crm --dry-run cib commit trial; crm -c trial node standby; crm --dry-run cib commit trial"
    )
    said(node, "CIB_file=/var/copy.xml crm cib commit trial")
    for _ in range(2):
        said(node, "printf 'cib new\\nprimitive z ocf:pacekeeper:Dummy\\nverify\\ncommit\\n' | crm -f - configure")
    assert said(node, state) == before
    assert "Started node1" in said(node, "crm_resource --force-check -r page && crm_mon -1")


@pytest.mark.parametrize("user", ["member", "outsider"])
def test_unauthorised_user_gets_an_error_without_a_traceback(node: Node, user: str) -> None:
    said(node, "crm cib new closed force")
    for line in (
        "crm cluster add n9",
        "CIB_shadow_dir=/var/lib/pacemaker/cib CIB_shadow=closed cibadmin -Q",
        "CIB_shadow_dir=/var/lib/pacemaker/cib crm -c closed status",
        "CIB_shadow_dir=/var/lib/pacemaker/cib crm_shadow --switch closed",
        "crm resource secret page delete fake",
        "crm resource secret page unstash fake",
        "cibsecret -C delete page fake",
        "cibsecret sync",
    ):
        done = run_as(node, user, line)
        assert done.returncode, line
        assert not re.search("Traceback|unexpected error", done.stderr), done.stderr
    assert "lrm://" in said(node, f"test -e {SECRET} && crm_resource -r page -g fake")
