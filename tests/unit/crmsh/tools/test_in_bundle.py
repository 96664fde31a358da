"""Tests for tools that are called from inside a bundle's container."""

import pytest

from crmsh.invocation import bundle_restrictions
from crmsh.tools import attrd_updater, cibadmin, crm_attribute, crm_mon, crm_node, crm_resource
from ipc.bundle_mounts import ASKER_VARIABLE
from lrmd.containers.shared_tool_directory import TOOLS
from manage.common.option_parser import parse

MAINS = {
    "attrd_updater": attrd_updater.main, "cibadmin": cibadmin.main, "crm_attribute": crm_attribute.main,
    "crm_failcount": crm_attribute.main_failcount, "crm_master": crm_attribute.main_master, "crm_mon": crm_mon.main,
    "crm_node": crm_node.main, "crm_resource": crm_resource.main,
}  # fmt: skip


@pytest.fixture(autouse=True)
def _inside(monkeypatch, tmp_path):
    monkeypatch.setenv(ASKER_VARIABLE, "b-0")
    monkeypatch.setenv("PACEKEEPER_RUN_DIR", str(tmp_path))
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("tool", TOOLS)
def test_every_option_that_is_permitted_exists(tool, capsys):
    assert MAINS[tool](["--help"]) == 0
    told = capsys.readouterr().out
    assert [name for name in bundle_restrictions.PERMITTED[tool].split() if name not in told] == []


@pytest.mark.parametrize(
    "line",
    [
        "crm_node -n --output-to=file", "crm_node -fR node1", "crm_mon -1x file", "crm_mon -h file", "crm_mon -d",
        "cibadmin -Q -x file", "cibadmin -Q -U root", "cibadmin -M -X <cib/>", "crm_resource -r a --force-start",
        "crm_resource --validate", "crm_resource -r a -p ip -v 1", "crm_resource -r a -B",
    ],
)  # fmt: skip
def test_host_files_and_agents_are_inaccessible(line, capsys, tmp_path):
    tool, *words = line.split()
    assert MAINS[tool](words) == 4
    assert "is not permitted in a bundle" in capsys.readouterr().err
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("words", "target", "node"),
    [
        ("--promotion -v 5", "", "b-0"),
        ("-l reboot -n a -G", "", "b-0"),
        ("-t nodes -n a -v 1", "", "b-0"),
        ("--promotion -v 5", "host", ""),
        ("-N b-1 -l reboot -n a -v 1", "host", "b-1"),
        ("--type crm_config -n redis_REPL_INFO -s redis_replication -v b-0", "", ""),
        ("-n stonith-enabled -G", "", ""),
    ],
)
def test_node_defaults_to_the_bundle_node(words, target, node, monkeypatch):
    monkeypatch.setenv("OCF_RESKEY_CRM_meta_container_attribute_target", target)
    given = parse(crm_attribute.OPTIONS, words.split())
    bundle_restrictions.confine("crm_attribute", crm_attribute.OPTIONS, given, "b-0")
    assert given.get("node") == node
