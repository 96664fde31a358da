"""A command parses and writes the CIB at most once, and the cost per input line is constant."""

import cProfile
import io
import pstats

import pytest
from lxml import etree

from bench.generated import cluster, without
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL
from manage.cib_backend import FileBackend

RESOURCES = 40
LOOKING = (
    "status", "status full", "status xml", "verify", "explain r20", "configure show", "configure show r20",
    "configure verify", "configure ptest scores", "configure explain r20", "configure get_property stonith-enabled",
    "resource status", "resource locate r20 r21", "resource constraints r20", "resource operations r20",
    "resource scores", "resource param r20 show fake", "resource failcount r20 show node1", "node show",
    "node status", "node server",
)  # fmt: skip
CHANGING = (
    "configure primitive new ocf:pacemaker:Dummy op monitor interval=10s", "configure group g r20 r21",
    "configure clone c r21", "configure location l r20 10: node1", "configure property batch-limit=3",
    "configure delete l20", "configure rename l20 other", "configure set r20.fake 7", "configure modgroup g0 add r21",
    "resource stop r20", "resource start g0", "resource unmanage r20", "resource manage r20",
    "resource maintenance r20 off", "resource move r21 node3", "resource ban r21 node1", "resource trace r20",
    "resource param r20 set fake 7", "resource meta r20 set priority 7", "resource utilization r20 set cpu 1",
    "node standby node1", "node maintenance node1", "node attribute node1 set rack 7",
    "node utilization node1 set cpu 7", "maintenance on",
)  # fmt: skip


def session_on(path):
    return ShellSession(FileBackend(str(path)), out_stream=io.StringIO(), err_stream=io.StringIO(), path=[LEVEL])


@pytest.fixture
def cib(tmp_path):
    path = tmp_path / "cib.xml"
    path.write_text(without(cluster(RESOURCES, 3), {f"r{n}": f"node{n // 4 % 2 + 1}" for n in range(RESOURCES)}, ""))
    return path


@pytest.mark.parametrize("line", [*LOOKING, *CHANGING])
def test_command_parses_and_writes_the_cib_at_most_once(cib, monkeypatch, line):
    parsed, written = [], []
    parse, write = etree.fromstring, etree.tostring

    def is_whole(text):
        return (text.decode() if isinstance(text, bytes) else text).count("<primitive ") > RESOURCES / 4

    def parsing(text, *more, **keywords):
        parsed.append(is_whole(text))
        return parse(text, *more, **keywords)

    def writing(*given, **keywords):
        text = write(*given, **keywords)
        written.append(is_whole(text))
        return text

    monkeypatch.setattr(etree, "fromstring", parsing)
    monkeypatch.setattr(etree, "tostring", writing)
    session, before = session_on(cib), cib.read_bytes()
    assert run_line(session, line), session.err_stream.getvalue()
    leave_all(session)
    assert (cib.read_bytes() != before) == (line in CHANGING)
    assert (sum(parsed), sum(written)) == (1, line in CHANGING)


def lines_of(services):
    for n in range(services):
        yield f"primitive a{n} ocf:pacemaker:Dummy op monitor interval=10s"
        yield f"primitive b{n} ocf:pacemaker:Dummy"
        yield f"primitive single{n} ocf:pacemaker:Dummy"
        yield f"group group{n} a{n} b{n}"
        yield f"location at{n} single{n} 5: node1"
        yield f"clone clone{n} single{n}"
        yield f"order after{n} Mandatory: r20 group{n}"
        yield f"colocation with{n} inf: group{n} single{n}"
        yield f"tag tag{n} a{n} b{n}"


def test_cost_per_line_does_not_grow_with_earlier_lines(cib):
    def calls(services):
        session, profile = session_on(cib), cProfile.Profile()
        assert run_line(session, "configure")
        for line in lines_of(services):
            assert profile.runcall(run_line, session, line), session.err_stream.getvalue()
        return pstats.Stats(profile).total_calls / services

    calls(1)  # what is loaded once
    assert calls(100) < 1.05 * calls(10)
