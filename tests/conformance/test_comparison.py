"""The scheduler comparison reads the layout of Pacemaker's source tree and detects changed results."""

import pytest
from lxml import etree

from crmsh.tools import crm_simulate
from tests.conformance.recordings import SOURCE_VARIABLE, scheduler_cases, scheduler_directory
from tests.conformance.scheduler_comparison import differences
from tests.transcripts.pengine.clusters import read

CLUSTER = "option stonith-enabled=false\nnode n1\nprimitive a ocf:heartbeat:Dummy\n"
SCRIPT = '#!@PYTHON@\nTESTS = [Group([SchedulerTest("a", "A"), SchedulerTest("b", "B", ["-t", "2020-001"])])]\n'


@pytest.fixture
def cases(tmp_path, monkeypatch, capsys):
    directory = tmp_path / "cts/scheduler"
    for kind in ("xml", "exp", "scores", "summary"):
        (directory / kind).mkdir(parents=True)
    (tmp_path / "cts/cts-scheduler.in").write_text(SCRIPT)
    (directory / "xml/a.xml").write_bytes(etree.tostring(read(CLUSTER).root))
    for kind, options in (("summary", "-S"), ("scores", "-sSQ")):
        crm_simulate.main(["-x", f"{directory}/xml/a.xml", "-G", f"{directory}/exp/a.exp", options])
        (directory / kind / f"a.{kind}").write_text(capsys.readouterr().out)
    monkeypatch.setenv(SOURCE_VARIABLE, str(tmp_path))
    return scheduler_directory()


def test_cases_and_arguments_are_read_from_the_source_tree(cases):
    assert scheduler_cases(cases) == {"a": [], "b": ["-t", "2020-001"]}


def test_wrong_source_tree_is_rejected(tmp_path, monkeypatch):
    monkeypatch.setenv(SOURCE_VARIABLE, str(tmp_path))
    with pytest.raises(ValueError, match="cts/scheduler/xml does not exist"):
        scheduler_directory()


@pytest.mark.parametrize(
    ("kind", "old", "new"),
    [
        ("exp", 'cluster-delay="', 'cluster-delay="1'),
        ("exp", 'CRM_meta_timeout="', 'CRM_meta_timeout="1'),
        ("exp", "trigger>", "ignored>"),
        ("scores", "n1: 0", "n1: 1"),
        ("summary", "Started", "Stopped"),
    ],
)
def test_changed_result_is_detected(cases, tmp_path, kind, old, new):
    assert differences(cases, "a", [], tmp_path) == {}
    path = cases / kind / f"a.{kind}"
    path.write_text(path.read_text().replace(old, new))
    assert list(differences(cases, "a", [], tmp_path)) == [kind]
