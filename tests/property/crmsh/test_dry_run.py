"""A dry run changes nothing, and predicts the verdict, the warnings and the result of the real command."""

from __future__ import annotations

import random
import re
from collections import Counter
from pathlib import Path

import pytest

from cib.tree.xml import parse_xml, to_canonical
from crmd.messages import TryWrites
from crmsh.levels.configuration.configure import LEVEL
from ipc.files.node_directories import NodeDirectories
from manage.configuration.language.keywords import USAGES
from tests.unit.crmsh.staged import NODES, Result, cluster_with, crm, isolate

BASE = (
    "primitive a ocf:pacekeeper:Dummy op monitor interval=10s timeout=20s",
    "primitive b ocf:pacekeeper:Dummy",
    "primitive c ocf:pacekeeper:Dummy meta target-role=Stopped",
    "group g b",
    "role operator read cib write type:constraints write meta:a:target-role",
    "acl_target joe operator",
    "property enable-acl=true no-quorum-policy=freeze",
)
WORDS = {
    "ID": "a|b|c|g|x|missing",
    "NEW": "x|y|z|u|v|w|a",
    "NODE": "n1|n2|n3|n9",
    "AGENT": "ocf:pacekeeper:{Dummy|Dummy|Dumy|Dummy faek=1|IPaddr2|IPaddr2 ip=198.51.100.7}",
}
ARGUMENTS = {
    "node": "{NODE} attributes rack={1|2}",
    "primitive": "{NEW} {AGENT} {|op monitor interval=10s|meta target-role=Stoped}",
    "rsc_template": "{NEW} {AGENT}",
    "group": "{NEW} {ID}",
    "clone": "{NEW} {ID} {|meta clone-max=many}",
    "bundle": "{NEW} podman image=app meta target-role=Stopped",
    "location": "{NEW} {ID} {100|-inf}: {NODE}",
    "colocation": "{NEW} {inf|-inf}: {ID} {ID}",
    "order": "{NEW} {ID} {ID}",
    "rsc_ticket": "{NEW} site: {ID} loss-policy=stop",
    "property": "{batch-limit=9|batch-limt=9|no-quorum-policy=maybe|maintenance-mode=true}",
    "rsc_defaults": "resource-stickiness={100|much}",
    "op_defaults": "timeout={1s|60s|soon}",
    "fencing_topology": "{NODE}: {ID}",
    "role": "{NEW} write meta:{ID}",
    "acl_target": "ann {operator|missing}",
    "acl_group": "staff {operator|missing}",
    "user": "bob role:operator",
    "tag": "{NEW} {ID}",
    "alert": "{NEW} /bin/true",
    "monitor": "{ID} {10s|30s}",
    "xml": """'<primitive id="{NEW}" class="ocf" provider="pacekeeper" {type|typo}="Dummy"/>'""",
    "show": "{|xml|changed}",
    "edit": "{ID}",
    "filter": "'sed s/{10s/15s|Dummy/Dumy}/' {ID}",
    "set": "{ID}.monitor.timeout {40s|soon}",
    "modgroup": "g {add|remove} {ID}",
    "delete": "{|--force} {ID}",
    "rename": "{ID} {NEW}",
    "erase": "",
    "verify": "",
    "commit": "{|force}",
    "undo": "",
    "redo": "",
    "checkpoints": "{|1}",
    "diff": "",
    "explain": "{ID}",
    "refresh": "",
    "load": "{update|push|replace} objects.crm",
    "apply": "{|--discard-operator-state} objects.crm",
    "import": "n1=keepalived.conf",
    "save": "saved.crm",
    "schema": "{pacemaker-3.7|pacemaker-1.0|unknown}",
    "upgrade": "{|force}",
    "ptest": "",
    "get_property": "batch-limit",
    "default-timeouts": "{ID}",
    "operations": "{ID}",
    "validate-all": "{c|missing}",
    "graph": "dot",
}
KEEPALIVED = "vrrp_instance V {\n interface eth0\n virtual_router_id 5\n virtual_ipaddress {\n 198.51.100.9/24\n }\n}\n"


@pytest.fixture(autouse=True)
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    environment = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path).environment()
    editor = "sed -i s/20s/25s/"
    for name, value in {**environment, "CIB_shadow_dir": str(tmp_path), "EDITOR": editor, "VISUAL": editor}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr("manage.importers.active_nodes.collect_evidence", lambda _: {})
    monkeypatch.setattr("manage.importers.procedure.unmet_requirements", lambda _: ["on n1: there is no eth0"])
    Path("keepalived.conf").write_text(KEEPALIVED)


def generate(chance: random.Random, command: str) -> str:
    line = f"{command} {ARGUMENTS[command]}"
    while "{" in line:
        line = re.sub(
            r"\{([^{}]*)\}",
            lambda found: "{" + WORDS[found[1]] + "}" if found[1] in WORDS else chance.choice(found[1].split("|")),
            line,
        )
    return line


def configuration(cib: bytes) -> tuple[str, str]:
    root = parse_xml(cib)
    # The DC writes these back after a change that removes them.
    for pair in root.xpath("//nvpair[@name='dc-version' or @name='cluster-infrastructure' or @name='have-watchdog']"):
        pair.getparent().remove(pair)
    for empty in root.xpath("//cluster_property_set[not(*)]"):
        empty.getparent().remove(empty)
    return root.get("validate-with"), to_canonical(root.find("configuration"))


def compare(cluster, *script: str, node: str = "n1", **options) -> Result:
    """Run a script as a dry run and then for real. Return the real result after checking that both agree."""
    before = cluster.controller(node).document.to_bytes()
    dry = crm(cluster, *script, node=node, dry_run=True, **options)
    assert cluster.controller(node).document.to_bytes() == before, script
    real = crm(cluster, *script, node=node, **options)
    assert dry.verdict == real.verdict, (script, options)
    assert configuration(dry.cib) == configuration(real.cib), (script, options)
    return real


def test_every_configure_command_is_generated() -> None:
    # rsctest starts services and has no dry run, and recover needs the file of a lost session.
    assert {*LEVEL.commands, *USAGES} - set(ARGUMENTS) == {"rsctest", "recover"}


@pytest.mark.parametrize("seed", range(8))
def test_random_configure_commands(seed: int) -> None:
    chance, verdicts = random.Random(seed), Counter()
    node, user = chance.choice(NODES), "joe" if seed % 4 == 2 else ""
    for number, command in enumerate(chance.sample(list(ARGUMENTS), len(ARGUMENTS))):
        if number % 10 == 0:
            cluster = cluster_with(*BASE)
            if seed % 4 == 3:
                isolate(cluster, node)
        kept = [line for line in BASE if chance.random() < 0.9]
        Path("objects.crm").write_text("\n".join([*kept, generate(chance, "primitive"), ""]))
        line = generate(chance, command)
        pending = generate(chance, chance.choice(list(USAGES)))
        script = chance.choice([[f"configure {line}"], ["configure", pending, line]])
        verdicts[compare(cluster, *script, node=node, user=user, force=chance.random() < 0.2).failed] += 1
        cluster.run(2000)
    assert min(verdicts[True], verdicts[False]) >= 3


@pytest.mark.parametrize(
    ("script", "failed", "message"),
    [
        ("configure primitive x ocf:pacekeeper:Dumy", True, "there is no agent"),
        ("configure primitive x ocf:pacekeeper:IPaddr2", True, "needs the parameter 'ip'"),
        ("configure primitive x ocf:pacekeeper:Dummy faek=1", False, "does not know the parameter"),
        ("configure; erase; property stonith-enabled=false", True, "stop resources before you remove them"),
        ("configure import n1=keepalived.conf", True, "the nodes are not ready"),
        ("configure; node n4; node n5", True, "only one voting node can be added or removed at a time"),
        ("configure primitive x ocf:pacekeeper:Dummy; resource stop x; configure tag t x", False, ""),
        ("cib new; configure tag t a; cib commit", False, "committed"),
        ("node add n4", True, "is not in the cluster yet"),
        ("node standby n2; node maintenance n3; node attribute n1 set rack 1; node online n2", False, ""),
        ("node standby n2 reboot; node status-attr n2 show standby", False, ""),
        ("resource move c n2", True, "would not run on n2"),
        ("resource ban a n2; resource failcount a delete n1; maintenance on; cluster rename shop", False, ""),
    ],
)
def test_scripts_on_each_level(script: str, failed: bool, message: str) -> None:
    real = compare(cluster_with(*BASE), *script.split("; "), node="n2")
    assert real.failed == failed, real.err
    assert message in real.err


def test_acls_apply() -> None:
    cluster = cluster_with(*BASE)
    assert compare(cluster, "resource stop b", user="joe").failed
    assert compare(cluster, "node standby n2", user="joe").failed
    assert not compare(cluster, "configure location home a 5: n1", user="joe").failed


def test_quorum_is_required_unless_forced() -> None:
    cluster = cluster_with(*BASE)
    isolate(cluster, "n1")
    assert "no quorum" in compare(cluster, "resource stop a").err
    assert "stored on only 1 node" in compare(cluster, "resource stop a", force=True).err


def test_requests_that_act_never_reach_the_controller(monkeypatch) -> None:
    cluster = cluster_with(*BASE)
    for line in ("node fence n2", "node clearstate n2", "resource refresh a", "resource restart a"):
        assert "it cannot preview this command" in crm(cluster, line, dry_run=True, force=True).err
    # The backend must also block a command that the shell's list omits.
    monkeypatch.setattr("crmsh.levels.framework.dry_run.lacks_dry_run", lambda *_: False)
    for line in ("node fence n2", "node clearstate n2", "resource refresh a"):
        assert "it cannot preview this command" in crm(cluster, line, dry_run=True, force=True).err


def test_an_unavailable_controller_gives_a_partial_check_with_a_warning() -> None:
    result = crm(cluster_with(*BASE), "resource stop a", dry_run=True, unavailable=(TryWrites,))
    assert "will stop a" in result.out
    assert "ACLs and quorum were not checked" in result.err
