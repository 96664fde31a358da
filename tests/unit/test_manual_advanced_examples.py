"""Runs the manual's examples for remote nodes, bundles, clouds, alerts and drills on a CIB file."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.manual import Block, block
from tests.unit.crmsh.samples import EMPTY
from tests.unit.crmsh.shell import run

EXISTING = (
    "node n1",
    "node n2",
    "primitive shop ocf:pacekeeper:Dummy op monitor interval=10s",
    "primitive db ocf:pacekeeper:Dummy op monitor interval=10s op stop timeout=60s",
    "group g-web db",
    "bundle caches podman image=localhost/redis:7",
)
EXAMPLES = [
    (block("remote-nodes.md", "creates this connection resource"), "server=192.0.2.7"),
    (block("remote-nodes.md", "## Adding a guest node"), "remote-node=guest1"),
    (block("bundles.md", "Preview the change"), "localhost/redis:8"),
    (block("clouds.md", "Then configure fencing"), "aws-vpc-move-ip"),
    (block("clouds.md", "## Google Cloud"), "gcp-vpc-move-route"),
    (block("clouds.md", "Then run the wizards"), "azure-events-az"),
    (block("clouds.md", "reset the attribute by hand"), "#health-azure"),
    (block("clouds.md", "add a health probe listener"), "group g-web db web-probe"),
    (block("alerts.md", "## Alert options"), "night@example.com"),
    (block("alerts.md", "### Service alerts"), "services=only"),
    (block("alerts.md", "### Health alerts"), "health=only"),
    (block("drill.md", "To pass the drill"), "timeout=130s"),
]


@pytest.mark.parametrize(("example", "expected"), EXAMPLES, ids=[expected for _, expected in EXAMPLES])
def test_example_has_its_documented_effect(example: Block, expected: str, tmp_path: Path) -> None:
    if example.page == "clouds.md" and not Path("/usr/lib/ocf/resource.d/heartbeat/azure-lb").exists():
        pytest.skip("needs the resource-agents package")
    cib = tmp_path / "cib.xml"
    cib.write_text(EMPTY)
    assert not run(cib, "configure", *EXISTING, force=True).failed

    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    environment = {**os.environ, "CIB_file": str(cib), "HOME": str(tmp_path), "PATH": path}
    script, stdin = ("crm configure", example.text) if example.language == "crm" else (example.text, "")
    done = subprocess.run(
        ["bash", "-ec", script], input=stdin, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert expected in done.stdout + run(cib, "configure show").out


def test_scores_of_the_read_only_address_do_not_choose_the_primary(tmp_path: Path) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_text(EMPTY)
    example = block("postgresql.md", "This address runs on a standby").text.replace("rule 10:", "rule 5000:")
    cluster = ("node n1", "node n2", "property stonith-enabled=false no-quorum-policy=ignore")
    database = ("primitive db ocf:pacekeeper:Stateful", "clone dbs db meta promotable=true")
    assert not run(cib, "configure", *cluster, *database, *example.splitlines(), force=True).failed
    simulate = f"crm_simulate --xml-file {cib} --simulate --save-output {cib}"
    script = f"""{simulate} --node-up n1 --node-up n2 >/dev/null
        crm_attribute -N n1 -l reboot -n master-db -v 1000; crm_attribute -N n2 -l reboot -n master-db -v 100
        {simulate}"""
    environment = {**os.environ, "CIB_file": str(cib), "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-ec", script], env=environment, capture_output=True, text=True, check=True)
    assert "Promoted: [ n1 ]" in done.stdout
