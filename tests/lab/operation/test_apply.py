"""`crm configure apply` on a running cluster."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.node import HANGS_S
from tests.drivers.testbed.journal import read
from tests.lab.conftest import ClusterMaker
from tests.manual import Block, block

WATCHES = (
    "crmsh/levels/configuration/configure_apply.py",
    "manage/configuration/apply/",
    "manage/state/command_outcomes/",
    "manage/configuration/change/operation.py",
    "manage/configuration/apply/apply_plan.py",
    "docs/user/apply.md",
)


class Deployment:
    """Applies files on one node, while an operator works on the other."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.node, self.file = lab, lab["node2"], lab.directory / "site.crm"
        self.paste(block("apply.md", "Start from an export"))
        self.text = self.file.read_text()

    def paste(self, example: Block) -> str:
        return self.node.run(["sh", "-ec", f"cd {self.lab.directory}\n{example.text}"]).stdout

    def operator(self, line: str) -> str:
        return self.lab["node1"].run(["crm", *line.split()]).stdout

    def apply(self, text: str, *options: str, user: str = "") -> dict:
        command = ["crm", "--json", "configure", "apply", *options, "-"]
        done = self.node.run(command, stdin=text, check=False, env={"CIB_user": user} if user else {})
        report = json.loads(done.stdout)
        assert done.returncode == (report["result"] == "failed")
        return report | {"stderr": done.stderr}

    def logged(self, *names: str) -> str:
        return "".join(f"primitive {name} ocf:lab:Logged lab={self.lab.directory}\n" for name in names)

    def events(self) -> list[str]:
        return [f"{each.resource} {each.what}" for each in read(self.lab.journal)]

    @contextmanager
    def fault(self, operation: str, what: str) -> Iterator[None]:
        path = self.lab.directory / "faults" / operation
        path.write_text(f"{what}\n")
        yield
        path.unlink()

    def apply_during(self, text: str, option: str, resource: str, task: str, command: str) -> dict:
        """Apply a file, and run an operator's command while an operation is held."""
        self.file.write_text(text)
        known = len(self.events())
        with self.fault(f"{resource}.{task}", "held"):
            process = self.node.spawn(["crm", "--json", "configure", "apply", option, str(self.file)])
            self.lab.wait_for("the operation", lambda: f"{resource} {task}-begin" in self.events()[known:])
            self.operator(command)
        out, err = process.communicate(timeout=HANGS_S)
        return json.loads(out) | {"stderr": err}


def an_export_changes_nothing(site: Deployment) -> None:
    def epoch() -> str:
        return site.node.run(["cibadmin", "--query", "--no-children"]).stdout.partition(" epoch=")[2].split()[0]

    before = epoch()
    assert site.paste(block("apply.md", "## Applying a change")) == "unchanged\n"
    assert site.paste(block("apply.md", "## The JSON format")) == "unchanged\n"
    site.file.write_text(site.text + "location only service -inf: node1\n")
    for example in (block("apply.md", "## Previewing a change"), block("apply.md", "use a saved CIB")):
        assert "will move one from node1 to node2" in site.paste(example)
    risks = site.apply(site.file.read_text(), "--check")["risks"]
    assert [(each["node"], each["services"]) for each in risks] == [("node2", ["service"])]
    assert epoch() == before


def operator_state_and_secrets_survive_a_correction(site: Deployment) -> None:
    site.text += "primitive db ocf:pacemaker:Stateful\nclone dbs db meta promotable=true\n"
    site.text += "primitive app ocf:pacemaker:Dummy\n"
    report = site.apply(site.text, "--wait")
    assert report["result"] == "changed", report["stderr"]
    for node in site.lab.nodes.values():  # These nodes have no SSH, so each stores its own copy.
        node.run(["crm", "resource", "secret", "app", "store", "passwd"], stdin="hush\n", check=False)
    site.node.run(["crm", "resource", "secret", "app", "set", "passwd"], stdin="hush\n", check=False)
    for line in ("resource stop three", "node standby node1", "configure property stonith-enabled=false"):
        site.operator(line)
    report = site.apply(site.text, "--wait")
    assert report["result"] == "changed", report["stderr"]
    assert "+\tstonith-enabled=true" in report["diff"]
    assert {each["name"] for each in report["kept"]} == {"passwd", "standby", "target-role"}
    site.file.write_text(site.text)
    site.paste(block("apply.md", "To end all operator state"))
    report = site.apply(site.text, "--wait")
    assert (report["result"], [each["name"] for each in report["kept"]]) == ("unchanged", ["passwd"]), report["stderr"]


def a_rollback_restarts_a_broken_service(site: Deployment) -> None:
    report = site.apply(site.text.replace("pacemaker:Dummy", "pacemaker:Dummy state=/missing/state"), "--rollback")
    assert (report["result"], report["rolled_back"]) == ("failed", True), report["stderr"]
    assert [each["resource"] for each in report["down"]] == ["app"]
    assert site.apply(site.text, "--wait")["result"] == "unchanged"


def a_rollback_respects_other_operators(site: Deployment) -> None:
    text = site.text + site.logged("disk", "sql", "bad") + "group new disk sql bad\n"
    with site.fault("bad.start", "1"):
        report = site.apply_during(text, "--rollback", "disk", "start", "configure property batch-limit=7")
        assert (report["result"], report["rolled_back"]) == ("failed", True), report["stderr"]
        stops = [each for each in site.events() if each.startswith(("disk", "sql"))][-4:]
        assert stops == ["sql stop-begin", "sql stop-end", "disk stop-begin", "disk stop-end"]
        assert site.apply(site.text + "property batch-limit=7\n")["result"] == "unchanged"
        report = site.apply_during(text, "--rollback", "disk", "start", "resource meta sql set priority 5")
        assert (report["result"], report["applied"], report["rolled_back"]) == ("failed", True, False)
        assert "another client has since changed group new" in report["stderr"]
    assert site.apply(site.text, "--stop-removed", "--wait")["result"] == "changed"


def a_renamed_resource_stops_before_its_successor_starts(site: Deployment) -> None:
    text = site.text.replace("four", "five")
    assert "four is running" in site.apply(text)["stderr"]
    report = site.apply_during(text, "--stop-removed", "four", "stop", "resource meta four set priority 8")
    assert (report["result"], report["applied"]) == ("failed", False), report["stderr"]
    assert "another client changed" in report["stderr"]
    assert "Stopped" not in site.operator("configure show four")
    assert site.apply(site.text, "--wait")["result"] == "changed"
    site.paste(block("apply.md", "To stop such resources first"))
    assert site.events()[-4:] == ["four stop-begin", "four stop-end", "five start-begin", "five start-end"]
    site.text = text


def acls_are_enforced(site: Deployment) -> None:
    site.text += (
        "property enable-acl=true\nrole part write xpath:/cib deny ref:power\nacl_target nobody part\n"
        "role tuner read xpath:/cib write xpath://crm_config\nacl_target daemon tuner\n"
    )
    assert site.apply(site.text)["result"] == "changed"
    assert "your ACLs hide part" in site.apply(site.text, user="nobody")["stderr"]
    assert "do not allow" in site.apply(site.text + site.logged("more"), "--check", user="daemon")["stderr"]
    assert site.apply(site.text + "property batch-limit=9\n", user="daemon")["result"] == "changed"


STEPS = (
    an_export_changes_nothing,
    operator_state_and_secrets_survive_a_correction,
    a_rollback_restarts_a_broken_service,
    a_rollback_respects_other_operators,
    a_renamed_resource_stops_before_its_successor_starts,
    acls_are_enforced,
)


@pytest.mark.long(seconds=60, watches=WATCHES)
def test_a_cluster_is_run_from_a_file(make_cluster: ClusterMaker) -> None:
    site = Deployment(make_cluster().lab)
    for step in STEPS:
        step(site)


@pytest.mark.long(seconds=40, watches=WATCHES)
def test_a_released_dc_accepts_a_change_and_its_rollback(make_cluster: ClusterMaker, released_commands: Path) -> None:
    cluster = make_cluster(start=False, engine="heartbeat")
    cluster.lab["node1"].commands = released_commands
    cluster.lab.start()
    cluster.wait_running(on="node2")
    site = Deployment(cluster.lab)
    assert "node1" in site.node.run(["crmadmin", "--dc_lookup"]).stdout
    site.text += "primitive app ocf:pacemaker:Dummy\n"
    assert site.apply(site.text, "--wait")["result"] == "changed"
    a_rollback_restarts_a_broken_service(site)
