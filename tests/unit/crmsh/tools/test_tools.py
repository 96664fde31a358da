"""Tests for the output and exit codes of the command-line tools on CIB files."""

from __future__ import annotations

import bz2
import io
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from lxml import etree

from bench.generated import shaped
from crmsh.shell import crm
from crmsh.tools import (
    attrd_updater,
    cibadmin,
    crm_attribute,
    crm_mon,
    crm_node,
    crm_resource,
    crm_simulate,
    crm_verify,
    crmadmin,
)
from crmsh.tools.xpath_queries import literal
from manage.common.option_parser import NONE, REQUIRED, Option, UsageError, parse
from tests.unit.crmsh.samples import EMPTY, TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(path))
    return path


Captured = pytest.CaptureFixture[str]


def test_cibadmin_prints_the_cib_a_section_or_xpath_matches(cib: Path, capsys: Captured) -> None:
    assert cibadmin.main(["-Q", "-o", "nodes"]) == 0
    assert '  <node id="alpha" uname="alpha"/>\n' in capsys.readouterr().out
    assert cibadmin.main(["-Q", "-A", "//primitive[@id='db']"]) == 0
    assert capsys.readouterr().out == '<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/>\n'
    assert cibadmin.main(["-Q", "-A", "//nosuch"]) == 105


def test_cibadmin_creates_modifies_replaces_and_deletes(cib: Path) -> None:
    assert cibadmin.main(["-C", "-o", "resources", "-X", '<primitive id="n" class="lsb" type="x"/>']) == 0
    assert cibadmin.main(["-C", "-o", "resources", "-X", '<primitive id="n" class="lsb" type="x"/>']) == 108
    assert cibadmin.main(["-M", "-X", '<primitive id="n" description="new"/>']) == 0
    assert 'description="new"' in cib.read_text()
    assert cibadmin.main(["-D", "-X", '<primitive id="n"/>']) == 0
    assert 'id="n"' not in cib.read_text()


def transaction(*commands: str) -> list[str]:
    """Arguments for commands as Pacemaker's clients write them."""
    return ["--commit-transaction", "-X", f"<cib_transaction>{''.join(commands)}</cib_transaction>"]


def command(operation: str, data: str = "", **attributes: str) -> str:
    """One command of a transaction."""
    given = "".join(f' {name}="{value}"' for name, value in attributes.items())
    return f'<cib_command cib_op="cib_{operation}"{given}><cib_calldata>{data}</cib_calldata></cib_command>'


NEW = '<primitive id="n" class="lsb" type="x"/>'


def test_cibadmin_commits_a_transaction_as_one_change(cib: Path) -> None:
    wanted = [
        command("create", NEW, cib_section="resources"),
        command("create", '<rsc_location id="l" rsc="n" node="beta" score="5"/>', cib_section="constraints"),
        command("modify", '<rsc_location id="l" score="score++"/>', cib_section="constraints", cib_callopt="3072"),
        command("delete", cib_section="//rsc_order", cib_callopt="6"),
        command("modify", '<tag id="t"><obj_ref id="n"/></tag>', cib_callopt="8"),
    ]
    assert cibadmin.main(transaction(*wanted)) == 0
    text = cib.read_text()
    assert '<rsc_location id="l" rsc="n" node="beta" score="6"/>' in text
    assert '<tag id="t">' in text
    assert "rsc_order" not in text


@pytest.mark.parametrize(
    ("last", "rc", "told"),
    [
        (command("create", NEW, cib_section="resources"), 108, "request 2 of 2 (create) was rejected, so none"),
        (command("create", '<rsc_location id="l" rsc="m"/>', cib_section="constraints"), 78, "request 2 of 2"),
        (command("query"), 3, "command 2: 'cib_query' cannot be part of a transaction"),
        (command("bump", cib_host="alpha"), 3, "cib_host is not allowed"),
        (command("bump", cib_callopt="512"), 3, "dry run"),
        (command("bump", cib_callopt="x"), 70, "a decimal bit mask"),
        (command("create", NEW + NEW), 70, "must contain one element, not 2"),
        (command("erase"), 107, "--force"),
        ("<primitive/>", 70, "expected <cib_command>"),
    ],
)
def test_transaction_with_a_rejected_command_changes_nothing(
    cib: Path, capsys: Captured, last: str, rc: int, told: str
) -> None:
    before = cib.read_text()
    assert cibadmin.main(transaction(command("create", NEW, cib_section="resources"), last)) == rc
    assert told in capsys.readouterr().err
    assert cib.read_text() == before


def test_invalid_transaction_is_rejected_and_an_empty_transaction_does_nothing(cib: Path, capsys: Captured) -> None:
    before = cib.read_text()
    assert cibadmin.main(["--commit-transaction", "-X", "<cib/>"]) == 105
    assert "expected <cib_transaction>" in capsys.readouterr().err
    assert cibadmin.main(["--commit-transaction", "-X", "<cib_tr"]) == 78
    assert cibadmin.main(["--commit-transaction"]) == 64
    assert cibadmin.main(transaction()) == 0
    assert cib.read_text() == before


def test_cibadmin_accepts_a_node_only_for_queries(cib: Path, capsys: Captured) -> None:
    assert cibadmin.main(["-N", "beta", "-M", "-X", '<primitive id="db" description="x"/>']) == 64
    assert "changes the CIB of all nodes" in capsys.readouterr().err
    assert cibadmin.main(["-N", "beta", "-Q"]) == 102


def test_cibadmin_requires_force_to_erase(cib: Path, capsys: Captured) -> None:
    assert cibadmin.main(["-E"]) == 107
    assert "--force" in capsys.readouterr().err
    assert cibadmin.main(["-E", "--force"]) == 0
    assert "primitive" not in cib.read_text()


def test_cibadmin_refuses_an_invalid_change_and_names_the_fault(cib: Path, capsys: Captured) -> None:
    before = cib.read_text()
    assert cibadmin.main(["-C", "-o", "resources", "-X", '<primitve id="n"/>']) == 78
    assert "primitve" in capsys.readouterr().err
    assert cib.read_text() == before
    assert cibadmin.main(["-C", "-o", "resources", "-X", "<primitive"]) == 78


@pytest.mark.parametrize(
    ("document", "said"),
    [
        ("", "Document is empty"),
        ("<cib>", "1:"),
        (EMPTY.replace("<nodes/>", "<nodez/>"), "nodez"),
        (
            EMPTY.replace('validate-with="pacemaker-3.9"', 'validate-with="pacemaker-99"'),
            "unknown value 'pacemaker-99'",
        ),
        (EMPTY.replace("<resources/>", '<resources><primitive id="a"/></resources>'), "primitive"),
        (TWO_NODES.replace('id="web"', 'id="vip"', 1), "the id 'vip' is already in use"),
        (TWO_NODES.replace('then="site"', 'then="sight"'), "'sight'"),
        (TWO_NODES.replace('name="monitor" interval="10s"', 'name="monitor" interval="often"'), "often"),
        (TWO_NODES.replace('value="false"', 'value="perhaps"'), "perhaps"),
        (TWO_NODES.replace('value="false"', 'value="true"'), "there is no fencing device"),
    ],
)
def test_crm_verify_reports_configuration_errors(tmp_path: Path, capsys: Captured, document: str, said: str) -> None:
    path = tmp_path / "bad.xml"
    path.write_text(document)
    assert crm_verify.main(["-x", str(path), "-V"]) == 78
    assert said in capsys.readouterr().err


def test_crm_verify_is_silent_for_a_valid_configuration(cib: Path, capsys: Captured) -> None:
    assert crm_verify.main(["-L"]) == 0
    assert crm_verify.main(["-x", str(cib.with_name("none.xml"))]) == 66
    assert capsys.readouterr().out == ""


def test_crm_attribute_deletes_from_the_set_that_is_named(cib: Path, capsys: Captured) -> None:
    rack = ["-N", "alpha", "-n", "rack"]
    for name in ("first", "second"):
        assert crm_attribute.main([*rack, "-v", name, "--set-name", name]) == 0
    assert crm_attribute.main([*rack, "-D", "-q", "--set-name", "second"]) == 0
    capsys.readouterr()
    assert crm_attribute.main([*rack, "-G", "-q"]) == 0
    assert capsys.readouterr().out == "first\n"


def test_crm_attribute_reads_writes_and_deletes_options_and_node_attributes(cib: Path, capsys: Captured) -> None:
    assert crm_attribute.main(["-n", "cluster-delay", "-v", "60s"]) == 0
    assert crm_attribute.main(["-n", "cluster-delay", "-G"]) == 0
    assert capsys.readouterr().out == "scope=crm_config name=cluster-delay value=60s\n"
    assert crm_attribute.main(["-N", "alpha", "-n", "rack", "-v", "r1"]) == 0
    assert crm_attribute.main(["-N", "alpha", "-n", "rack", "-G", "-q"]) == 0
    assert capsys.readouterr().out == "r1\n"
    assert crm_attribute.main(["-N", "alpha", "-n", "rack", "-D"]) == 0
    assert capsys.readouterr().out == "Deleted nodes attribute: id=nodes-alpha-rack name=rack\n"
    assert crm_attribute.main(["-N", "alpha", "-n", "rack", "-G"]) == 105


def test_crm_attribute_increments_a_value_on_request(cib: Path, capsys: Captured) -> None:
    for value in ("3", "value++", "value+=2"):
        assert crm_attribute.main(["-n", "count", "-v", value, "--score"]) == 0
    crm_attribute.main(["-n", "count", "-G", "-q"])
    assert capsys.readouterr().out == "6\n"


def test_crm_standby_defaults_to_off(cib: Path, capsys: Captured) -> None:
    assert crm_attribute.main_standby(["-N", "alpha", "-G"]) == 0
    assert capsys.readouterr().out == "scope=status name=standby value=off\n"
    assert crm_attribute.main_standby(["-N", "alpha", "-v", "on"]) == 0
    assert crm_attribute.main_standby(["-N", "alpha", "-G"]) == 0
    assert capsys.readouterr().out == "scope=nodes name=standby value=on\n"


def test_crm_failcount_and_crm_master_read_the_status(cib: Path, capsys: Captured) -> None:
    assert crm_attribute.main_failcount(["-r", "vip", "-N", "alpha", "-G", "-q"]) == 0
    assert capsys.readouterr().out == "1\n"
    assert crm_attribute.main_master(["-r", "db", "-N", "alpha", "-v", "50"]) == 0
    assert crm_attribute.main_master(["-r", "db", "-N", "alpha", "-G", "-q"]) == 0
    assert capsys.readouterr().out == "50\n"
    assert crm_attribute.main_master(["-N", "alpha", "-v", "50"]) == 64


def test_crm_resource_lists_locates_and_moves(cib: Path, capsys: Captured) -> None:
    assert crm_resource.main(["-l"]) == 0
    assert capsys.readouterr().out.split() == ["vip", "web", "db"]
    assert crm_resource.main(["-W", "-r", "vip"]) == 0
    assert capsys.readouterr().out == "resource vip is running on: alpha \n"
    assert crm_resource.main(["-M", "-r", "db", "-N", "beta"]) == 0
    assert 'id="cli-prefer-db"' in cib.read_text()
    assert crm_resource.main(["-U", "-r", "db"]) == 0
    assert capsys.readouterr().out == "Removing constraint: cli-prefer-db\n"
    assert crm_resource.main(["-M", "-r", "site", "-N", "alpha"]) == 108
    assert crm_resource.main(["-M", "-r", "db", "-N", "nowhere"]) == 105
    assert crm_resource.main(["-W", "-r", "nosuch"]) == 105


def test_crm_resource_prints_agent_metadata_without_a_cluster(cib: Path, capsys: Captured) -> None:
    assert crm_resource.main(["--show-metadata", "ocf:pacekeeper:IPaddr2"]) == 0
    assert '<resource-agent name="IPaddr2"' in capsys.readouterr().out
    assert crm_resource.main(["--show-metadata", "ocf:pacekeeper:IPaddr3"]) == 105


def test_crm_resource_sets_reads_and_deletes_parameters(cib: Path, capsys: Captured) -> None:
    assert crm_resource.main(["-r", "db", "--meta", "-p", "is-managed", "-v", "false"]) == 0
    assert capsys.readouterr().out == (
        "Set 'db' option: id=db-meta_attributes-is-managed set=db-meta_attributes name=is-managed value=false\n"
    )
    assert crm_resource.main(["-r", "db", "--meta", "-g", "is-managed"]) == 0
    assert capsys.readouterr().out == "false\n"
    assert crm_resource.main(["-r", "db", "--meta", "-d", "is-managed"]) == 0
    assert crm_resource.main(["-r", "db", "--meta", "-g", "is-managed"]) == 105


def test_crmadmin_lists_nodes_in_xml(cib: Path, capsys: Captured) -> None:
    assert crmadmin.main(["-N", "--output-as=xml"]) == 0
    assert '<node type="cluster" name="alpha" id="alpha"/>' in capsys.readouterr().out


def test_crmadmin_lists_nodes(cib: Path, capsys: Captured) -> None:
    assert crmadmin.main(["-N"]) == 0
    assert capsys.readouterr().out == "cluster node: alpha (alpha)\ncluster node: beta (beta)\n"


@pytest.mark.parametrize(
    ("file", "advice"),
    [("ha.cf", "is it started?"), ("machines/machine.pem", "is it started?"), ("other", "'crm cluster init'")],
)
def test_tools_report_that_the_cluster_is_not_running(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Captured, file: str, advice: str
) -> None:
    monkeypatch.delenv("CIB_file", raising=False)
    monkeypatch.setenv("PACEKEEPER_RUN_DIR", str(tmp_path))
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(tmp_path))
    (tmp_path / "machines").mkdir()
    (tmp_path / file).touch()
    for code in (crm_node.main(["-p"]), crm_mon.main(["-1"]), cibadmin.main(["-Q"]), crmadmin.main(["-D"])):
        assert code == 102
    assert capsys.readouterr().err.count(advice) == 4


def test_crm_reads_a_file_of_commands_and_reports_the_line(cib: Path, tmp_path: Path, capsys: Captured) -> None:
    script = tmp_path / "commands"
    script.write_text("configure\nprimitive a \\\n  Dummy\nprimitiv b Dummy\nshow a\n")
    assert crm.main(["-f", str(script)]) == 1
    captured = capsys.readouterr()
    assert captured.out == "primitive a Dummy\n"
    assert "ERROR: 4: configure.primitiv: No such command; did you mean 'primitive'?" in captured.err
    assert crm.main(["-f", str(tmp_path / "none")]) == 2


def test_crm_treats_an_argument_with_spaces_as_one_word(cib: Path, capsys: Captured) -> None:
    assert crm.main(["configure", "primitive", "a", "Dummy", "params", "fake=two words"]) == 0
    assert crm.main(["configure", "show", "a"]) == 0
    assert capsys.readouterr().out == 'primitive a Dummy \\\n\tparams fake="two words"\n'


def test_commands_come_from_standard_input_too(cib: Path, monkeypatch: pytest.MonkeyPatch, capsys: Captured) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO("configure\nshow db\n"))
    assert crm.main([]) == 0
    assert capsys.readouterr().out == "primitive db Dummy\n"
    for encoding in ("utf-8-sig", "latin-1"):
        data = io.BytesIO("configure\r\n# f\u00fcr\r\nshow db\r\n".encode(encoding))
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(data, encoding="latin-1"))
        assert crm.main([]) == 0
        assert capsys.readouterr().out == "primitive db Dummy\n"


def test_options_can_be_bundled_attached_or_separate() -> None:
    table = (
        Option("list", ("-L", "--list")),
        Option("sort", ("-S",), value=NONE),
        Option("delay", ("-d", "--delay"), value=REQUIRED),
    )
    parsed = parse(table, ["-LSd5s", "word", "--delay=7", "--delay", "8", "--", "-L"])
    assert parsed.all("delay") == ["5s", "7", "8"]
    assert parsed.words == ["word", "-L"]
    assert parsed.count("list") == 1
    for wrong in (["--lst"], ["-x"], ["--delay"], ["--list=1"]):
        with pytest.raises(UsageError):
            parse(table, wrong)


@pytest.mark.parametrize("value", ["plain", "it's", 'a "b"', """it's a "b\""""])
def test_any_text_can_be_used_in_a_query(value: str) -> None:
    root = etree.Element("x")
    for one in (value, "another"):
        etree.SubElement(root, "nvpair", name=one)
    assert [pair.get("name") for pair in root.xpath(f"nvpair[@name={literal(value)}]")] == [value]


ROOT = Path(__file__).parents[4]


@pytest.mark.parametrize(
    ("main", "arguments"),
    [
        (attrd_updater.main, ["-n", "pingd", "-U", "5"]),
        (crm_node.main, ["-l"]),
        (crm_attribute.main_master, ["-r", "db", "-v", "5"]),
        (cibadmin.main, ["-Q"]),
    ],
)
def test_tool_connects_to_the_node_selected_by_the_environment(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: Captured,
    main: Callable[[list[str]], int],
    arguments: list[str],
) -> None:
    monkeypatch.setenv("PACEKEEPER_RUN_DIR", str(tmp_path))
    assert main(arguments) == 102
    assert str(tmp_path) in capsys.readouterr().err


def test_fast_exit_flushes_output_and_reports_write_errors() -> None:
    code = (
        f"import sys; sys.path.insert(0, {str(ROOT)!r}); from crmsh.invocation.tool_runner import exit_quickly;"
        "sys.stdout.write('x' * 1_000); sys.stderr.write('told'); exit_quickly(7)"
    )
    done = subprocess.run([sys.executable, "-I", "-c", code], capture_output=True, check=False, timeout=120)
    assert (done.returncode, len(done.stdout), done.stderr) == (7, 1_000, b"told")
    with open("/dev/full", "w") as full:
        done = subprocess.run(
            [sys.executable, "-I", "-c", code], stdout=full, stderr=subprocess.PIPE, check=False, timeout=120
        )
    assert done.returncode == 120
    assert b"No space left on device" in done.stderr


@pytest.mark.parametrize(("closed", "written"), [(">&-", (b"", b"")), ("2>&-", (b"OK\n", b""))])
def test_tool_works_with_a_closed_standard_stream(closed: str, written: tuple[bytes, bytes]) -> None:
    root = str(ROOT)
    code = (
        f"import sys; sys.path.insert(0, {root!r}); from crmsh.tools.crm_error import main; sys.exit(main(['-X', '0']))"
    )
    command = ["sh", "-c", f'exec "$@" {closed}', "sh", sys.executable, "-I", "-c", code]
    done = subprocess.run(command, capture_output=True, check=False, timeout=120)
    assert (done.returncode, done.stdout, done.stderr) == (0, *written)


def test_crm_resource_lists_constraints_in_both_directions_and_reports_loops(cib: Path, capsys: Captured) -> None:
    colocations = "".join(
        f'<rsc_colocation id="c-{one}-{other}" rsc="{one}" with-rsc="{other}" score="5"/>'
        for one, other in (("site", "db"), ("db", "site"))
    )
    cib.write_text(cib.read_text().replace("</constraints>", f"{colocations}</constraints>"))
    assert crm_resource.main(["-A", "-r", "vip"]) == 0, "a member's constraints are those of its group"
    assert capsys.readouterr().out == (
        "Resources colocated with site:\n"
        "  * db (score=5, id=c-db-site)\n"
        "    * Locations:\n"
        "      * Node beta (score=100, id=db-on-beta, rsc=db)\n"
        "    * Resources colocated with db:\n"
        "      * site (id=c-site-db - loop)\n"
        "Resources site is colocated with:\n"
        "  * db (score=5, id=c-site-db)\n"
        "    * Locations:\n"
        "      * Node beta (score=100, id=db-on-beta, rsc=db)\n"
        "    * Resources db is colocated with:\n"
        "      * site (id=c-db-site - loop)\n"
    )
    assert crm_resource.main(["-a", "-r", "db", "--output-as=xml"]) == 0
    assert '<rsc_location node="beta" rsc="db" id="db-on-beta" score="100"/>' in capsys.readouterr().out


def test_crm_resource_lists_operations_as_text_and_xml(cib: Path, capsys: Captured) -> None:
    assert crm_resource.main(["-O", "-r", "web"]) == 0
    assert "web_start_0 (node=alpha, call=7, rc=0" in capsys.readouterr().out
    assert crm_resource.main(["-O", "-r", "web", "--output-as=xml"]) == 0
    assert '<operation op="web_start_0" node="alpha" call="7" rc="0" status="Done" rsc="web"' in capsys.readouterr().out


def test_crm_attribute_increments_a_value_with_xml_output(cib: Path, capsys: Captured) -> None:
    assert crm_attribute.main(["-n", "batch-limit", "-v", "5"]) == 0
    assert crm_attribute.main(["-n", "batch-limit", "-v", "value+=2", "--output-as=xml"]) == 0
    assert '<status code="0" message="OK"/>' in capsys.readouterr().out
    assert crm_attribute.main(["-n", "batch-limit", "-G", "--output-as=xml"]) == 0
    assert '<attribute name="batch-limit" value="7" scope="crm_config"/>' in capsys.readouterr().out
    assert crm_attribute.main(["-n", "nothing", "-G", "--output-as=xml"]) == 105
    assert "<error>crm_attribute: Error performing operation: No such device" in capsys.readouterr().out


@pytest.mark.parametrize("options", [["-sL"], ["-LS"], ["--live-check", "--run"], []])
def test_crm_simulate_defaults_to_the_live_cluster(cib: Path, capsys: Captured, options: list[str]) -> None:
    assert crm_simulate.main(options) == 0
    assert "Current cluster status:" in capsys.readouterr().out


def test_crm_resource_explains_why_a_resource_is_stopped(cib: Path, capsys: Captured) -> None:
    assert crm_resource.main(["-p", "target-role", "-v", "Stopped", "--meta", "-r", "db"]) == 0
    capsys.readouterr()
    assert crm_resource.main(["--why", "-r", "db"]) == 0
    assert capsys.readouterr().out == (
        "Resource db is not running\n  * 'db' is configured to remain stopped (target-role)\n  * beta is offline\n"
    )
    assert crm_resource.main(["-Y", "-r", "db", "--output-as=xml"]) == 0
    assert '<reason running="false">\n    <check id="db" remain_stopped="true"/>' in capsys.readouterr().out
    assert crm_resource.main(["-Y", "-r", "vip", "-N", "alpha"]) == 0
    assert capsys.readouterr().out == "Resource vip is running on host alpha\n"


def test_crm_resource_names_the_constraint_that_stops_a_member(cib: Path, capsys: Captured) -> None:
    members = "".join(f'<primitive id="{name}" class="ocf" provider="pacekeeper" type="Dummy"/>' for name in "ab")
    ban = '<rsc_location id="never" rsc="a" node="alpha" score="-INFINITY"/></constraints>'
    text = cib.read_text().replace("</resources>", f'<group id="g">{members}</group></resources>')
    cib.write_text(text.replace("</constraints>", ban))
    for arguments in ("-r g", "-r a -N alpha"):
        assert crm_resource.main(["--why", *arguments.split()]) == 0
        assert "never" in capsys.readouterr().out
    assert crm_resource.main(["--why", "-r", "vip"]) == 0
    assert capsys.readouterr().out == "Resource vip is running on alpha\n"


def test_crm_resource_gives_no_reason_for_a_clone_that_runs_on_the_node(cib: Path, capsys: Captured) -> None:
    cib.write_text(shaped("primitives", 10))
    assert crm_resource.main(["--why", "-r", "cl6", "-N", "node2"]) == 0
    assert capsys.readouterr().out == "Resource cl6 is running on host node2\n"


def test_advice_ends_the_maintenance_of_the_whole_group(cib: Path) -> None:
    explained = run(cib, "maintenance on site", "explain vip").out
    assert "crm resource maintenance site off" in explained
    assert "crm resource manage" not in explained


def test_crm_resource_reports_failure_limits_and_the_start_result(cib: Path, capsys: Captured) -> None:
    history = (
        '<lrm_resource id="db" class="ocf" provider="heartbeat" type="Dummy"><lrm_rsc_op id="db_last_failure_0" '
        'operation_key="db_start_0" operation="start" call-id="9" rc-code="1" op-status="0" interval="0" '
        'transition-key="4:1:0:x" transition-magic="0:1;4:1:0:x" last-rc-change="1767600000" '
        'exit-reason="no disk"/></lrm_resource></lrm_resources>'
    )
    count = '<nvpair id="f" name="fail-count-db#start_0" value="INFINITY"/><nvpair id="status-alpha-pingd"'
    text = cib.read_text().replace("</lrm_resources>", history)
    cib.write_text(text.replace('<nvpair id="status-alpha-pingd"', count))
    assert crm_resource.main(["--why", "-r", "db", "-N", "alpha"]) == 0
    assert capsys.readouterr().out == (
        "Resource db is running on host alpha\n"  # until it is stopped, what failed to start counts as active
        "  * it failed with a fail count of INFINITY on alpha: fix the cause, then run 'crm resource cleanup db'\n"
        "  * its start on alpha returned 'Error occurred': no disk\n"
    )


ACLS = """<acls>
  <acl_target id="operator"><role id="switches"/></acl_target>
  <acl_role id="switches">
    <acl_permission id="may-read" kind="read" xpath="/cib/configuration/resources"/>
    <acl_permission id="may-write" kind="write" xpath="//primitive[@id='db']"/>
    <acl_permission id="secret" kind="deny" xpath="//primitive[@id='web']"/>
  </acl_role>
</acls>"""


@pytest.fixture
def guarded(cib: Path) -> Path:
    """The CIB with access lists, made by the tools themselves."""
    assert cibadmin.main(["-M", "-o", "acls", "-X", ACLS]) == 0
    assert crm_attribute.main(["-n", "enable-acl", "-v", "true"]) == 0
    return cib


def test_cib_user_applies_acls_to_the_tools(guarded: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CIB_user", "operator")
    capsys.readouterr()
    assert cibadmin.main(["-Q"]) == 0
    shown = capsys.readouterr().out
    assert 'id="db"' in shown
    assert 'id="web"' not in shown
    assert "acl_role" not in shown
    assert cibadmin.main(["-M", "-X", '<primitive id="db" description="x"/>']) == 0
    assert cibadmin.main(["-M", "-X", '<primitive id="vip" description="x"/>']) == 4
    assert "Permission denied" in capsys.readouterr().err
    assert crm_attribute.main(["-n", "enable-acl", "-v", "false"]) == 4
    monkeypatch.delenv("CIB_user")
    assert cibadmin.main(["-Q", "-U", "stranger"]) == 4


def test_cibadmin_annotates_a_users_permissions(guarded: Path, capsys: Captured) -> None:
    capsys.readouterr()
    assert cibadmin.main(["-Q", "-A", "//primitive[@id='db']", "-Stext", "-U", "operator"]) == 0
    said, mark, element = capsys.readouterr().out.splitlines()[:3]
    assert said == "<!-- ACLs as evaluated for user operator -->"
    assert mark == "vvv---[ WRITABLE ]---vvv"
    assert element.startswith('<primitive id="db"')
    assert cibadmin.main(["-Q", "-o", "resources", "-Snamespace", "-U", "operator"]) == 0
    out = capsys.readouterr().out
    assert '<pcmk-access-readable:resources xmlns:pcmk-access-writable="' in out
    assert '<pcmk-access-denied:primitive id="web"' in out
    assert cibadmin.main(["-Q", "-Scolor", "-U", "operator"]) == 0
    assert '\x1b[31m<primitive id="web"' in capsys.readouterr().out


@pytest.mark.parametrize(
    ("arguments", "rc"), [(["-Q", "-S"], 64), (["-Q", "-Sred", "-U", "x"], 64), (["-B", "-S", "-U", "x"], 64),
                          (["-Q", "-S", "-U", "root"], 78)],
)  # fmt: skip
def test_show_access_reports_invalid_arguments(guarded: Path, arguments: list[str], rc: int) -> None:
    assert cibadmin.main(arguments) == rc


def test_cibadmin_infers_the_section_from_its_input(cib: Path, capsys: Captured) -> None:
    resources = '<resources><primitive id="n" class="lsb" type="x"/></resources>'
    assert cibadmin.main(["-C", "-X", resources]) == 0
    assert cibadmin.main(["-M", "-c", "-X", '<tag id="t"><obj_ref id="n"/></tag>']) == 0
    assert cibadmin.main(["-Q", "-A", "/cib/configuration/tags/tag/obj_ref"]) == 0
    assert cibadmin.main(["-Q", "-o", "resurces"]) == 105
    assert "did you mean 'resources'" in capsys.readouterr().err
    assert cibadmin.main(["-R", "-A", "/cib", "-X", '<primitive id="n"/>']) == 70


def test_a_compressed_file_is_changed_and_stays_compressed(
    tmp_path: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "cib.tree.xml.bz2"
    path.write_bytes(bz2.compress(TWO_NODES.encode()))
    monkeypatch.setenv("CIB_file", str(path))
    assert cibadmin.main(["-M", "-X", '<primitive id="db" description="packed"/>']) == 0
    assert b'description="packed"' in bz2.decompress(path.read_bytes())
    path.write_text(TWO_NODES)
    assert cibadmin.main(["-Q"]) == 78
    assert "in the format that its suffix indicates" in capsys.readouterr().err


def test_changing_a_file_preserves_the_last_update_metadata(cib: Path) -> None:
    assert cibadmin.main(["-M", "-X", '<primitive id="db" description="x"/>']) == 0
    record = 'cib-last-written="Mon Jan  5 10:00:00 2026" update-origin="alpha" update-client="crm"'
    assert record in cib.read_text()


def test_a_file_of_commands_may_begin_with_a_byte_order_mark(cib: Path, tmp_path: Path, capsys: Captured) -> None:
    script = tmp_path / "commands"
    script.write_bytes(b"\xef\xbb\xbfconfigure\r\nshow db\r\n")
    assert crm.main(["-f", str(script)]) == 0
    assert capsys.readouterr().out == "primitive db Dummy\n"


def test_the_shell_runs_with_a_closed_standard_output(monkeypatch) -> None:
    monkeypatch.setattr("sys.stdout", None)
    assert crm.main(["help", "quit"]) == 0
    sys.stdout.close()
