"""Tests for `crm_attribute --list-options=cluster`, which describes cluster options to front ends."""

from __future__ import annotations

import pytest

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.catalogue.operation_attributes import OPERATION_ATTRIBUTES
from cib.catalogue.option_definition import Setting
from cib.catalogue.resource_meta import CLONE_META, RESOURCE_META
from cib.catalogue.value_checks import problem
from cib.tree.xml import children, descendants, parse_xml
from crmsh.tools import crm_attribute

Captured = pytest.CaptureFixture[str]
SETTINGS = (*CLUSTER_OPTIONS, *RESOURCE_META, *CLONE_META, *OPERATION_ATTRIBUTES)


def test_every_setting_is_described_once() -> None:
    for settings in (CLUSTER_OPTIONS, (*RESOURCE_META, *CLONE_META), OPERATION_ATTRIBUTES):
        names = [name for setting in settings for name in setting.names]
        assert len(names) == len(set(names))


@pytest.mark.parametrize("setting", SETTINGS, ids=lambda setting: setting.name)
def test_listed_defaults_and_choices_are_valid_values(setting: Setting) -> None:
    values = [*setting.words, *setting.old_words, *([setting.default] if setting.default else [])]
    assert [problem(setting, value) for value in values] == [""] * len(values)


def test_options_are_available_as_xml_metadata(capsys: Captured) -> None:
    assert crm_attribute.main(["--list-options=cluster", "--all", "--output-as=xml"]) == 0
    agent = children(parse_xml(capsys.readouterr().out.encode()))[0]
    assert agent.get("name") == "cluster-options"
    by_name = {element.get("name"): element for element in descendants(agent) if element.tag == "parameter"}
    (policy,) = [element for element in children(by_name["no-quorum-policy"]) if element.tag == "content"]
    assert (policy.get("type"), policy.get("default")) == ("select", "stop")
    assert "freeze" in [word.get("value") for word in children(policy)]
    old = [element.get("name") for element in descendants(by_name["stonith-enabled"]) if element.tag == "replaced-with"]
    assert old == ["fencing-enabled"]
    of_pacemaker = "boolean duration epoch_time integer nonnegative_integer percentage port score select string timeout"
    types = {element.get("type") for element in descendants(agent) if element.tag == "content"}
    assert types <= {*of_pacemaker.split(), "version"}


def test_text_output_omits_legacy_option_names_by_default(capsys: Captured) -> None:
    assert crm_attribute.main(["--list-options=cluster"]) == 0
    short = capsys.readouterr().out
    assert '* Possible values: "stop" (default), "freeze"' in short
    assert "stonith-enabled" not in short
    assert crm_attribute.main(["--list-options=cluster", "--all"]) == 0
    assert "    * stonith-enabled: Older name of fencing-enabled" in capsys.readouterr().out
