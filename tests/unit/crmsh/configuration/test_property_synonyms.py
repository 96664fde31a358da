"""Setting a cluster property under any of its names changes the value in effect."""

import pytest

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.tree.xml import parse_xml, to_text
from crmsh.tools import crm_attribute
from manage.configuration.editing.load_objects import load_objects, replace_objects
from manage.configuration.editing.properties import property_value
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from tests.unit.crmsh.configuration.test_apply import CLUSTER


def configured(pairs):
    copy = WorkingCopy(parse_xml(CLUSTER))
    copy.enter(f"property {pairs}")
    return copy


@pytest.mark.parametrize(("current", "older"), [each.names for each in CLUSTER_OPTIONS if each.older])
def test_older_name_takes_effect_when_entered_loaded_or_edited(current, older):
    copy = configured(f"{current}=1 {older}=2")
    assert property_value(copy, current) == "1"
    copy.enter(f"property {older}=2")
    assert property_value(copy, current) == "2"
    load_objects(copy, [parse_line(f"property other: {older}=3")], "update")
    assert property_value(copy, current) == "3"
    replace_objects(copy, [copy.find("cib-bootstrap-options")], [parse_line(f"property {current}=3 {older}=4")])
    assert property_value(copy, current) == "4"


def test_outdated_or_conditional_value_does_not_disable_fencing():
    both = "fencing-enabled=true stonith-enabled=false"
    copy = configured(both)
    copy.enter("property batch-limit=1")
    copy.enter("property later: rule date gt 2999-01-01 stonith-enabled=false")
    load_objects(copy, [parse_line(f"property {both}")], "update")
    replace_objects(copy, [copy.find("cib-bootstrap-options")], [parse_line(f"property {both} batch-limit=2")])
    assert property_value(copy, "fencing-enabled") == "true"


def test_crm_attribute_reads_and_writes_the_value_in_effect(tmp_path, monkeypatch, capsys):
    file = tmp_path / "cib.xml"
    file.write_text(to_text(configured("fencing-enabled=false").cib))
    monkeypatch.setenv("CIB_file", str(file))
    assert crm_attribute.main(["-n", "stonith-enabled", "-Gq", "-d", "true"]) == 0
    assert crm_attribute.main(["-n", "stonith-enabled", "-v", "true"]) == 0
    assert crm_attribute.main(["-n", "fencing-enabled", "-Gq"]) == 0
    assert capsys.readouterr().out.split() == ["false", "true"]
