"""`crm --json` prints one object with documented, stable keys."""

import json
from pathlib import Path

import pytest

from crmsh.invocation.json_output import Outcome
from crmsh.levels.framework.help import level_path, levels_below
from crmsh.levels.root import LEVEL as ROOT
from crmsh.shell.crm import main
from crmsh.shell.dry_run_report import DryRun
from docs.json_catalogue import ACTIONS, documents
from docs.make_json_reference import objects_in
from tests.json_output import checked
from tests.unit.crmsh.past import BETA_IS_BACK, PastNode
from tests.unit.crmsh.samples import TWO_NODES

PUBLISHED = Path(__file__).parent.with_name("json_keys.txt")
"""Each line has the keys of one published object type. Lines and keys may only be added."""


@pytest.fixture(autouse=True)
def cib(tmp_path, monkeypatch):
    for name in ("HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "CIB_shadow_dir"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    return tmp_path / "cib.xml"


@pytest.fixture
def crm(capsys):
    def run(line, code=0):
        assert main(["--json", *line.split()]) == code
        return json.loads(capsys.readouterr().out)

    return run


def test_every_command_has_a_document_or_is_declared_to_report_nothing():
    commands = [" ".join([*level_path(level), name]) for level in levels_below(ROOT) for name in level.commands]
    assert sorted(commands) == sorted([*documents(), *ACTIONS]), "update docs/json_catalogue.py"


def test_published_keys_remain():
    roots = [kind for kinds in documents().values() for kind in kinds]
    assert [kind for kind in roots if {"ok", "messages", "dry_run"} & set(kind.__struct_encode_fields__)] == []
    current = [{field.encode_name for field in each.fields} for each in objects_in([Outcome, DryRun, *roots])]
    published = [set(line.split()) for line in PUBLISHED.read_text().splitlines()]
    assert [keys for keys in published if not any(keys <= each for each in current)] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "lines",
    [
        "status; status full; status json; verify; explain db; explain db alpha; options show all; template list",
        "cib list; cib diff; cibstatus origin; cibstatus show; cibstatus run scores utilization; cibstatus simulate",
        "configure show; configure diff; configure verify; configure explain db; configure schema; configure save -",
        "configure ptest actions scores; configure get_property; configure get_property stonith-enabled",
        "configure operations; configure graph dot; configure import keepalived.conf --dry-run",
        "resource status; resource status db; resource locate db web; resource constraints db; resource operations",
        "resource scores; resource failures; resource failcount vip show; resource param vip show ip",
        "resource meta db show priority; node show; node status; node server; node status-attr alpha show pingd",
        "ra classes; ra list ocf; ra providers Dummy; ra info ocf:pacemaker:Dummy; site ticket show t",
        'script list; script show apache; script verify virtual-ip id=a ip=192.0.2.1; script json ["list"]',
        "cluster health; cluster health --json; cluster drill; cluster drill alpha; query node alpha dc",
        "history info; history source; history exclude; history session; history log; history events",
        "history resource db; history node none; history peinputs",
        "history transitions; history transition 1 v scores; history transition tags; history transition showdot",
        "history transition log; history latest; history explain 1 db; history show 1; history show 1 status",
        "history graph 1; history diff 1 live status; history wdiff 1 live",
    ],
)
def test_documents_have_the_documented_types_and_the_exit_code_of_the_text(lines, tmp_path, capsys, crm):
    past = PastNode(tmp_path / "report/alpha/ha-log.txt", tmp_path / "report/alpha/pengine", "alpha")
    past.decided(0, TWO_NODES)
    past.decided(60, BETA_IS_BACK)
    instance = "vrrp_instance A {\ninterface eth0\nvirtual_router_id 1\nvirtual_ipaddress {\n192.0.2.9\n}\n}\n"
    (tmp_path / "keepalived.conf").write_text(instance)
    crm("site ticket grant t --force")
    for line in lines.split("; "):
        arguments = ["-H", str(tmp_path / "report"), *line.split()]
        code = main(arguments)
        capsys.readouterr()
        assert main(["--json", *arguments]) == code, line
        assert checked(line, capsys.readouterr().out)["ok"] == (code == 0)


def test_values_come_from_the_cluster(crm):
    assert crm("resource locate web db")["locations"] == [
        {"resource": "web", "nodes": ["alpha"], "promoted": []},
        {"resource": "db", "nodes": [], "promoted": []},
    ]
    assert crm("resource failcount vip show")["attributes"][0]["count"] == 1
    assert crm("resource failures site")["failures"][0]["reason"] == "the address is gone"
    assert crm("resource meta db show priority")["value"] is None
    assert [node["online"] for node in crm("node show")["nodes"]] == [True, False]


def test_a_dry_run_reports_its_actions_and_changes_nothing(crm, cib):
    found = crm("--dry-run configure primitive new ocf:pacemaker:Dummy password=hunter2")
    (action,) = found["dry_run"]["actions"]
    assert (action["action"], action["subject"], action["destination"]) == ("start", "new", "alpha")
    assert "+primitive new" in found["dry_run"]["diff"]
    assert "hunter2" not in json.dumps(found)
    assert crm("--dry-run node online alpha")["dry_run"]["changes_cib"] is False
    assert cib.read_text() == TWO_NODES


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("resource locate nothing", 1),
        ("nonsense", 1),
        ("status xml", 1),
        ("status simple", 1),
        ("history incidents --csv", 1),
        ("console cib.xml", 1),
        ("--nonsense status", 2),
        ("-f script", 2),
        ("configure", 2),
        ("", 2),
    ],
)
def test_errors_are_json(crm, line, code):
    found = crm(line, code)
    assert (found["ok"], found["result"], found["messages"][-1]["level"]) == (False, "failed", "error")
    assert "unexpected" not in found["messages"][-1]["text"]


def test_an_action_reports_only_the_common_keys(crm):
    assert crm("resource meta db set priority 5").keys() == {"ok", "messages"}


def test_the_start_file_affects_neither_the_document_nor_the_exit_code(crm, tmp_path):
    (tmp_path / "crm").mkdir(0o700)
    (tmp_path / "crm/rc").write_text("options editor ed\nnode show\nquery node beta dc\n")
    assert crm("options show editor") == {"values": {"core.editor": "ed"}, "ok": True, "messages": []}
