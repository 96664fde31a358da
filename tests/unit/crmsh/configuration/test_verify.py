"""Tests for the exit status, messages and agent advice of `crm_verify`."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from crmsh.tools import crm_verify
from manage.resources.agents import agent_process, metadata

AGENT = """\
#!/bin/sh
echo '<resource-agent name="Own" version="1"><parameters><parameter name="disk"><content type="string"/></parameter>'
echo '</parameters><actions><action name="start" timeout="60s"/></actions></resource-agent>'
"""
Captured = pytest.CaptureFixture[str]
PRIMITIVE = '<primitive id="a" class="ocf" provider="own" type="Own">{}</primitive>'
UNFENCED = '<nvpair id="off" name="stonith-enabled" value="false"/>'


@pytest.fixture(autouse=True)
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """A node with one installed agent, ocf:own:Own."""
    script = tmp_path / "ocf/resource.d/own/Own"
    script.parent.mkdir(parents=True)
    script.write_text(AGENT)
    script.chmod(0o755)
    monkeypatch.setenv("OCF_ROOT", str(tmp_path / "ocf"))
    for cached in (agent_process.finder, metadata.read_metadata):
        cached.cache_clear()
    yield
    for cached in (agent_process.finder, metadata.read_metadata):
        cached.cache_clear()


def document(resources: str = "", nodes: str = "", options: str = UNFENCED, version: str = "3.9") -> str:
    return (
        f'<cib validate-with="pacemaker-{version}" admin_epoch="0" epoch="1" num_updates="0"><configuration>'
        f'<crm_config><cluster_property_set id="cib-bootstrap-options">{options}</cluster_property_set></crm_config>'
        f"<nodes>{nodes}</nodes><resources>{resources}</resources><constraints/></configuration><status/></cib>"
    )


def test_valid_configuration_passes_silently(capsys: Captured) -> None:
    assert crm_verify.main(["-X", document(PRIMITIVE.format(""))]) == 0
    assert capsys.readouterr().err == ""


def test_warning_shared_with_pacemaker_is_reported_as_needing_attention(capsys: Captured) -> None:
    twins = '<node id="1" uname="n"/><node id="2" uname="n"/>'
    assert crm_verify.main(["-X", document(nodes=twins)]) == 78
    assert capsys.readouterr().err == "Configuration may need attention (-V may provide more detail)\n"
    assert crm_verify.main(["-V", "-X", document(nodes=twins)]) == 78
    assert "warning: line 1: node '2': another node is also named 'n'" in capsys.readouterr().err


def test_piped_configuration_gets_no_agent_advice(capsys: Captured, monkeypatch: pytest.MonkeyPatch) -> None:
    text = document(PRIMITIVE.format('<operations><op id="o" name="start" interval="0" timeout="3s"/></operations>'))
    monkeypatch.setattr(crm_verify, "standard_input", text.encode)
    assert (crm_verify.main(["-VV", "-p"]), capsys.readouterr().err) == (0, "")


def test_likely_typos_are_always_printed_and_other_advice_only_on_request(capsys: Captured) -> None:
    parameter = '<instance_attributes id="i"><nvpair id="n" name="dsk" value="x"/></instance_attributes>'
    start = '<operations><op id="o" name="start" interval="0" timeout="3s"/></operations>'
    text = document(PRIMITIVE.format(parameter + start))
    assert crm_verify.main(["-X", text]) == 0
    (typo,) = capsys.readouterr().err.splitlines()
    assert "'dsk'" in typo
    assert crm_verify.main(["-V", "-X", text]) == 0, "advice is no mistake"
    assert capsys.readouterr().err == (
        "warning: primitive 'a': the agent does not know the parameter 'dsk'; did you mean 'disk'?\n"
        "warning: primitive 'a': the start timeout is 3s, but the agent advises at least 60s\n"
    )


def test_summary_messages_match_pacemaker(capsys: Captured) -> None:
    text = document(nodes='<node id="1" uname="n1"/>', options="")
    assert crm_verify.main(["--output-as=xml", "-X", text]) == 78
    answer = capsys.readouterr().out
    assert "<error>error: Resource start-up disabled since no fencing resources have been defined." in answer
    assert "<error>warning: Node n1 is unclean but cannot be fenced</error>" in answer
    assert "<error>Configuration invalid</error>" in answer


def test_configuration_unsupported_by_later_versions_needs_attention(capsys: Captured) -> None:
    gone = '<primitive id="n" class="nagios" type="x"><operations id="o"/></primitive>'
    same = '<primitive id="b" class="ocf" provider="own" type="Own"><operations id-ref="o"/></primitive>'
    assert crm_verify.main(["-V", "-X", document(gone + same)]) == 78
    assert "the CIB cannot be upgraded beyond pacemaker-3.10" in capsys.readouterr().err


def test_configuration_that_cannot_be_upgraded_is_invalid(capsys: Captured) -> None:
    rule = '<rule id="r" score="1"><expression id="e" attribute="x" operation="defined"/></rule>'
    gone = f'{rule}<nvpair id="votes" name="expected-quorum-votes" value="2"/>'
    same = PRIMITIVE.format(
        '<meta_attributes id="m"><rule id-ref="r"/><nvpair id="p" name="priority" value="1"/></meta_attributes>'
    )
    assert crm_verify.main(["-V", "-X", document(same, options=gone, version="2.10")]) == 78
    told = capsys.readouterr().err
    assert "error: cib: the configuration cannot be used" in told
    assert "because it cannot be upgraded from the schema pacemaker-2.10" in told
    assert "rule: attribute 'id-ref' refers to 'r', which does not exist" in told


def test_input_source_is_required(capsys: Captured) -> None:
    assert crm_verify.main([]) == 1
    assert "No configuration source specified" in capsys.readouterr().err
