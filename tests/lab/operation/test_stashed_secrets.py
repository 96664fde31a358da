"""After a password is stashed, it remains only in the documented files."""

from __future__ import annotations

import bz2

import pytest

from lab.namespaces.node import Node
from tests.lab.conftest import ClusterMaker

pytestmark = [pytest.mark.lab]
PASSWORD = b"wort-das-keiner-kennt"


def holders(node: Node) -> set[str]:
    """The files of the node that have the password."""
    directories, found = node.directories(), set()
    for top in (directories.state, directories.run, directories.log, directories.config):
        for path in (each for each in top.rglob("*") if each.is_file()):
            try:
                data = path.read_bytes()
            except FileNotFoundError:
                continue  # the daemons are at work
            if PASSWORD in (bz2.decompress(data) if path.suffix == ".bz2" else data):
                found.add(str(path.relative_to(top)))
    return found


def test_stashed_value_remains_only_in_the_documented_files(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(1).lab
    node = lab["node1"]
    node.run(["crm", "-w", "configure", "primitive", "d", "ocf:heartbeat:Dummy", "params", f"fake={PASSWORD.decode()}"])
    node.run(["crm", "-w", "resource", "stop", "d"])
    node.run(["crm", "-w", "resource", "start", "d"])
    assert {"cib", "pengine", "lrmd"} <= {name.partition("/")[0] for name in holders(node)}
    said = node.run(["crm", "-w", "resource", "secret", "d", "stash", "fake"]).stderr
    assert "from /run/pacekeeper/lrmd too, run 'crm resource restart d' and 'crm resource refresh d'" in said
    node.run(["crm", "-w", "resource", "restart", "d"])
    node.run(["crm", "-w", "resource", "refresh", "d"])
    lab.wait_for("only what needs the password has it", lambda: holders(node) == {"secrets/d/fake", "lrmd/values-d"})
    assert 'value="lrm://"' in node.run(["cibadmin", "-Q", "-o", "resources"]).stdout
    node.run(["crm", "-w", "resource", "secret", "d", "delete", "fake"])


def test_no_tool_stores_a_mask(make_cluster: ClusterMaker) -> None:
    node = make_cluster(2).lab["node2"]
    node.run(["crm", "-w", "configure", "primitive", "d", "ocf:heartbeat:Dummy", "params", "fake=--token=real"])
    for command in (
        "crm_resource --force -r d -p fake -v '--token=******'",
        "crm_attribute -n api_token -v '******'",
        "cibadmin -Q | sed 's/=real/=******/' | cibadmin --force --replace --xml-pipe",
        "crm configure show d | sed 's/primitive d/primitive e/' | crm -F configure load update -",
    ):
        done = node.run(["sh", "-c", command], check=False)
        assert (done.returncode != 0, "is masked as ******" in done.stderr) == (True, True), done.stderr
    assert "******" not in node.run(["cibadmin", "-Q"]).stdout


def test_logs_and_reports_of_a_running_cluster_have_no_credential(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(1).lab
    node, secret = lab["node1"], PASSWORD.decode()
    url = f"https://bot:{secret}@example.invalid/a"
    node.run(
        ["sh", "-c", "cat >/run/hook && chmod 755 /run/hook"], stdin='echo "$CRM_alert_recipient $token"; exit 1\n'
    )
    lines = (
        f'alert hook /run/hook attributes token={secret} to "https://example.invalid/{secret}"\n'
        f'# see {url}\nprimitive d ocf:heartbeat:Dummy description="{url}" params fake="{url}"\n'
    )
    node.run(["crm", "-w", "configure", "load", "update", "-"], stdin=lines)
    node.run(["crm", "-w", "resource", "param", "d", "set", "fake", f"password={secret}"])
    node.run(["attrd_updater", "-n", "api_token", "-U", secret])
    node.run(["attrd_updater", "-n", "check", "-U", f"curl https://example.invalid/ping/{secret}"])
    node.run(["attrd_updater", "-n", "origin", "-U", url])
    node.run(["crm_attribute", "-N", "node1", "-n", "password", "-v", secret])
    log = node.file("/var/log/ha-log")
    lab.wait_for("the alert has failed", lambda: "alert.failed" in log.read_text())
    node.run(["crm", "report", "-S", "-d", "-M", "/run/outage"])
    search = f"grep -rl {secret} /run/outage; bzcat /run/outage/*/pengine/*.bz2 | grep -c {secret}"
    assert node.run(["sh", "-c", search], check=False).stdout == "0\n"
    assert [line for line in log.read_text().splitlines() if secret in line] == []


def test_a_renamed_resource_starts_with_its_secret_on_every_node(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(2).lab
    node = lab["node1"]
    node.run(["crm", "-w", "configure", "primitive", "d", "ocf:heartbeat:Dummy", "params", "fake=x"])
    for line in ("resource secret d stash fake", "resource stop d", "configure rename d e", "resource start e"):
        node.run(["crm", "-w", *line.split()])
    node.run(["cibsecret", "-C", "delete", "d", "fake"])
    for name in ("node1", "node2"):
        node.run(["crm", "-w", "resource", "move", "e", name, "force"])
        assert f"is running on: {name}" in node.run(["crm_resource", "-W", "-r", "e"]).stdout
