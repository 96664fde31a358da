"""Tests for behaviour common to all tools: help, version, output formats and files, errors and unsupported options."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from lxml import etree

from crmd.client_errors import ClientError
from crmsh.invocation.tool_runner import COMMON, Tool, ToolCall, run
from crmsh.tools import (
    attrd_updater,
    cibadmin,
    crm_attribute,
    crm_diff,
    crm_error,
    crm_mon,
    crm_node,
    crm_resource,
    crm_rule,
    crm_ticket,
    crm_verify,
    crmadmin,
    iso8601,
    stonith_admin,
)
from ipc.tool_error import Failure
from manage.common.option_parser import NONE, REQUIRED, VERSION_LINE, Option, UsageError
from tests.unit.crmsh.samples import TWO_NODES

Captured = pytest.CaptureFixture[str]
TOOL = Tool(
    "tool",
    "does things",
    (
        Option("word", ("-w", "--word"), "a word", REQUIRED, "WORD"),
        Option("gone", ("-g", "--gone"), ""),
    ),
    refused={"gone": "say it another way"},
)
MAINS = {
    "attrd_updater": attrd_updater.main,
    "cibadmin": cibadmin.main,
    "crm_attribute": crm_attribute.main,
    "crm_diff": crm_diff.main,
    "crm_error": crm_error.main,
    "crm_failcount": crm_attribute.main_failcount,
    "crm_master": crm_attribute.main_master,
    "crm_mon": crm_mon.main,
    "crm_node": crm_node.main,
    "crm_resource": crm_resource.main,
    "crm_rule": crm_rule.main,
    "crm_standby": crm_attribute.main_standby,
    "crm_ticket": crm_ticket.main,
    "crm_verify": crm_verify.main,
    "crmadmin": crmadmin.main,
    "iso8601": iso8601.main,
    "stonith_admin": stonith_admin.main,
}


def hello(call: ToolCall) -> int:
    if call.as_xml:
        call.root.add("greeting", to=call.given.get("word", "all"))
    call.print_text("hello\n")
    return 0


def failing(error: Exception) -> int:
    def body(call: ToolCall) -> int:
        raise error

    return run(TOOL, [], body)


@pytest.mark.parametrize("name", MAINS)
def test_every_tool_has_help_and_version_and_rejects_unknown_options(name: str, capsys: Captured) -> None:
    assert MAINS[name](["--help"]) == 0
    shown = capsys.readouterr().out
    assert shown.startswith(f"{name} - ")
    assert all(option.names[-1] in shown for option in COMMON if option.key != "help")
    assert MAINS[name](["-$"]) == 0
    assert capsys.readouterr().out == VERSION_LINE
    assert MAINS[name](["--version", "--output-as=xml"]) == 0
    told, status = etree.fromstring(capsys.readouterr().out)
    assert (told.tag, told.get("version"), status.get("code")) == ("version", "3.0.2", "0")
    assert list(told.attrib) == ["program", "version", "author", "build", "features"]
    assert MAINS[name](["--xyzzy-quux"]) == 64
    assert capsys.readouterr().err == f"{name}: Unknown option --xyzzy-quux\n"
    assert MAINS[name](["--output-as=carrier-pigeon"]) == 64
    assert "Unknown output format carrier-pigeon: expected text, xml" in capsys.readouterr().err


def test_xml_output_has_an_envelope_with_the_command_line(capsys: Captured) -> None:
    assert run(TOOL, ["--output-as=xml", "-w", "two words"], hello) == 0
    text = capsys.readouterr().out
    assert '<pacemaker-result api-version="2.42" request="tool --output-as=xml -w \'two words\'">' in text
    assert '<greeting to="two words"/>' in text
    assert '<status code="0" message="OK"/>' in text
    assert "hello" not in text


def test_error_goes_to_standard_error_or_into_the_xml_output(capsys: Captured) -> None:
    assert failing(Failure(105, "no such thing", ("look elsewhere",))) == 105
    assert capsys.readouterr() == ("", "tool: no such thing\nlook elsewhere\n")
    assert failing(UsageError("say more")) == 64
    assert capsys.readouterr().err == "tool: say more\n"
    assert failing(ClientError(102, "it does not run")) == 102
    assert capsys.readouterr().err == "tool: it does not run\n"

    def body(call: ToolCall) -> int:
        raise Failure(105, "no such thing", ("look elsewhere",))

    assert run(TOOL, ["--output-as=xml"], body) == 105
    told = capsys.readouterr()
    assert told.err == ""
    assert "<error>tool: no such thing</error>" in told.out
    assert "<error>look elsewhere</error>" in told.out
    assert '<status code="105" message="No such object">' in told.out


def test_internal_error_is_not_hidden() -> None:
    with pytest.raises(ZeroDivisionError):
        failing(ZeroDivisionError())


def test_unsupported_pacemaker_option_is_rejected_with_advice(capsys: Captured) -> None:
    assert run(TOOL, ["-g"], hello) == 3
    assert capsys.readouterr() == ("", "tool: option --gone: say it another way\n")


def test_unexpected_positional_arguments_are_rejected(capsys: Captured) -> None:
    assert run(TOOL, ["some", "words"], hello) == 64
    assert capsys.readouterr().err == "tool: non-option ARGV-elements:\n[1 of 2] some\n[2 of 2] words\n"


def test_output_can_be_written_to_a_file(tmp_path: Path, capsys: Captured) -> None:
    target = tmp_path / "answer"
    assert run(TOOL, [f"--output-to={target}"], hello) == 0
    assert target.read_text() == "hello\n"
    assert run(TOOL, ["--output-to", "-"], hello) == 0
    assert capsys.readouterr().out == "hello\n"
    assert run(TOOL, [f"--output-to={tmp_path}/no/where"], hello) == 73
    assert "cannot write" in capsys.readouterr().err


@pytest.mark.parametrize("lines", [1, 10_000], ids=["told at the end", "told while it writes"])
def test_full_disk_gives_a_clear_error(lines: int) -> None:
    program = (
        "from tests.unit.crmsh.tools.test_tool_framework import TOOL, hello; from "
        "crmsh.invocation.tool_runner import run; import sys; "
        f"sys.exit(run(TOOL, [], lambda call: [hello(call) for _ in range({lines})][0]))"
    )
    with open("/dev/full", "wb") as full:
        ended = subprocess.run(
            [sys.executable, "-c", program], stdout=full, stderr=subprocess.PIPE, text=True, check=False
        )
    assert ended.stderr == f"{TOOL.name}: cannot write the output: No space left on device\n"
    assert ended.returncode == 73


def test_exit_status_shows_an_interruption() -> None:
    def body(call: ToolCall) -> int:
        raise KeyboardInterrupt

    assert run(TOOL, [], body) == 130


@pytest.mark.parametrize("name", MAINS)
def test_no_option_is_silently_ignored(name: str) -> None:
    """An option without a line in the help must be one that is refused with a sentence."""
    tools = [value for value in vars(sys.modules[MAINS[name].__module__]).values() if isinstance(value, Tool)]
    for tool in tools:
        silent = {option.key for option in tool.options if not option.help}
        assert silent == set(tool.refused) & {option.key for option in tool.options}
        assert all(sentence.strip() for sentence in tool.refused.values())
        assert all(option.value != NONE or not option.metavar for option in tool.options)


# --- stonith_admin: options that work beside the cluster


@pytest.fixture
def devices(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    cib = tmp_path / "cib.xml"
    kind = 'class="stonith" type="fence_lab"'
    pair = '<instance_attributes id="{0}-i"><nvpair id="{0}-h" name="{1}" value="{2}"/></instance_attributes>'
    cib.write_text(
        '<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>'
        '<nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes><resources>'
        f'<primitive id="f1" {kind}>{pair.format("f1", "pcmk_host_list", "alpha")}</primitive>'
        f'<primitive id="f2" {kind}>{pair.format("f2", "pcmk_host_map", "beta:7")}</primitive>'
        f'<primitive id="f3" {kind}/>'
        "</resources><constraints/></configuration><status/></cib>"
    )
    agents = tmp_path / "agents"
    agents.mkdir()
    agent = agents / "fence_lab"
    agent.write_text(
        "#!/bin/sh\n"
        "while read -r line; do case $line in action=*) action=${line#action=};; ip=*) ip=$line;; esac; done\n"
        "case $action in list) printf 'gamma,7\\ndelta,8\\n';;\n"
        "metadata) echo '<resource-agent name=\"fence_lab\"/>';;\n"
        "validate-all) [ -n \"$ip\" ] || { echo 'ip is missing' >&2; exit 1; };; esac\n"
    )
    agent.chmod(0o755)
    monkeypatch.setenv("PACEKEEPER_FENCE_DIRS", str(agents))
    monkeypatch.setenv("CIB_file", str(cib))
    from manage.resources.agents.agent_process import finder

    finder.cache_clear()
    return cib


def test_the_devices_that_can_fence_a_node_are_found_by_its_name_or_its_id(devices: Path, capsys: Captured) -> None:
    assert stonith_admin.main(["-l", "beta"]) == 0
    assert capsys.readouterr().out == "f2\nf3\n2 fence devices found\n"
    assert stonith_admin.main(["-l", "1", "--as-node-id"]) == 0
    assert capsys.readouterr().out == "f1\nf3\n2 fence devices found\n"
    assert stonith_admin.main(["-l", "9", "--as-node-id"]) == 105
    assert capsys.readouterr().err == "stonith_admin: no node has the id '9'\n"


def test_device_targets_come_from_its_configuration_or_its_agent(devices: Path, capsys: Captured) -> None:
    assert stonith_admin.main(["--list-targets", "f1"]) == 0
    assert capsys.readouterr().out == "alpha\n1 target found\n"
    assert stonith_admin.main(["--list-targets", "f3"]) == 0
    assert capsys.readouterr().out == "gamma\n7\ndelta\n8\n4 targets found\n"
    assert stonith_admin.main(["--list-targets", "f4"]) == 105
    assert "there is no fencing device 'f4'" in capsys.readouterr().err


def test_an_agent_describes_itself_and_checks_parameters(devices: Path, capsys: Captured) -> None:
    assert stonith_admin.main(["-M", "-a", "fence_lab"]) == 0
    assert capsys.readouterr().out == '<resource-agent name="fence_lab"/>\n'
    assert stonith_admin.main(["--validate", "--agent", "fence_lab", "--option", "ip=192.0.2.1"]) == 0
    assert stonith_admin.main(["--validate", "--agent", "fence_lab"]) == 1
    assert "ip is missing" in capsys.readouterr().err
    assert stonith_admin.main(["--metadata", "--agent", "fence_labb"]) == 105
    assert "did you mean 'fence_lab'?" in capsys.readouterr().err


# --- other options that used to be taken in silence


def test_crm_resource_works_on_a_named_file_a_named_set_and_a_named_pair(devices: Path, capsys: Captured) -> None:
    where = ["-x", str(devices), "-r", "f1"]
    assert crm_resource.main([*where, "-g", "pcmk_host_list", "--set-name", "f1-i"]) == 0
    assert capsys.readouterr().out == "alpha\n"
    assert crm_resource.main([*where, "-g", "pcmk_host_list", "--nvpair", "other"]) == 105
    capsys.readouterr()
    assert crm_resource.main([*where, "-p", "ip", "-v", "192.0.2.1", "-s", "mine", "-i", "mine-ip"]) == 0
    assert "id=mine-ip set=mine name=ip value=192.0.2.1" in capsys.readouterr().out
    assert '<nvpair id="mine-ip" name="ip" value="192.0.2.1"/>' in devices.read_text()


def test_crm_resource_removes_a_resource_of_the_type_that_is_named(devices: Path, capsys: Captured) -> None:
    assert crm_resource.main(["-D", "-r", "f3"]) == 64
    assert crm_resource.main(["-D", "-r", "f3", "-t", "group"]) == 64
    assert "'f3' is a primitive, not a group" in capsys.readouterr().err
    assert crm_resource.main(["-D", "-r", "f3", "-t", "primitive"]) == 0
    assert 'id="f3"' not in devices.read_text()


def test_crm_mon_writes_a_page_with_style_sheet_character_set_and_header(devices: Path, capsys: Captured) -> None:
    assert crm_mon.main(["-1", "--html-cgi", "--html-stylesheet=/own.css", "--html-charset=latin-1"]) == 0
    page = capsys.readouterr().out
    assert page.startswith("Content-Type: text/html\n\n<!DOCTYPE html>")
    assert '<meta charset="latin-1"/>' in page
    assert '<link rel="stylesheet" href="/own.css"/>' in page


def test_crm_mon_prints_bare_xml_as_older_versions_did(devices: Path, capsys: Captured) -> None:
    assert crm_mon.main(["-X", "--inactive"]) == 0
    text = capsys.readouterr().out
    assert text.startswith('<crm_mon version="')
    assert "pacemaker-result" not in text


def test_cibadmin_names_the_sections_where_one_is_misspelt(devices: Path, capsys: Captured) -> None:
    assert cibadmin.main(["-Q", "-o", "resorces"]) == 105
    told = capsys.readouterr().err
    assert told == "cibadmin: there is no section 'resorces'; did you mean 'resources'?\n"
    assert cibadmin.main(["-Q", "-o", "xyzzy"]) == 105
    assert "sections: acls, alerts, configuration, constraints" in capsys.readouterr().err


def test_cibadmin_prints_the_same_digest_as_pacemaker(devices: Path, capsys: Captured) -> None:
    assert cibadmin.main(["-5", "-X", '<cib><b id="1"/></cib>']) == 0
    assert capsys.readouterr().out == "00a4cf8b69f5a42ae67fe57bc0d7b38f\n"


def test_value_that_is_invalid_in_xml_is_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    assert crm_resource.main(["-r", "db", "-p", "x", "-v", "a\x01"]) == 65
    assert "contains a control character or invalid UTF-8" in capsys.readouterr().err
