"""The arguments of `crm` mean what they mean in crmsh, except for lone quotes and backslashes."""

import os
import subprocess
from pathlib import Path

import pytest
from lxml import etree

from crmsh.shell import crm
from manage.configuration.language.command_arguments import line_of_arguments
from manage.configuration.language.word_splitting import split_words
from tests.unit.crmsh.samples import TWO_NODES

DEBIANS_CRM = Path("/usr/sbin/crm")
PRIMITIVE = ("primitive", "p", "ocf:heartbeat:Dummy")
AS_IN_CRMSH = [
    (['fake="192.0.2.10"'], {"fake": "192.0.2.10"}),
    (["fake='x'", '"state=y"'], {"fake": "x", "state": "y"}),
    (['fake="n1', 'n2"', 'state=""'], {"fake": "n1 n2", "state": ""}),
    (["fake=\"it's", "", 'x"'], {"fake": "it's  x"}),
    (['fake="a\\"b"', 'state={\\"a\\":1}'], {"fake": 'a"b', "state": '{"a":1}'}),
    (["fake='\"x\"'"], {"fake": '"x"'}),
    (["fake=a b", 'state="c d"'], {"fake": "a b", "state": '"c d"'}),
    (["", "fake=x", ""], {"fake": "x"}),
    (['\tfake="x"\tstate=y\n'], {"fake": "x", "state": "y"}),
]


@pytest.fixture
def cib(tmp_path, monkeypatch):
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES.replace('id="alpha"', 'id="1"').replace('id="beta"', 'id="2"'))
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    return path


def values(cib, holder):
    return {each.get("name"): each.get("value") for each in etree.parse(cib).iterfind(f".//{holder}//nvpair")}


@pytest.mark.parametrize(("arguments", "stored"), AS_IN_CRMSH)
def test_parameters_are_stored_as_by_crmsh(cib, arguments, stored):
    assert crm.main(["-F", "configure", *PRIMITIVE, "params", *arguments]) == 0
    assert values(cib, "primitive[@id='p']") == stored


@pytest.mark.slow
@pytest.mark.skipif(not Path("/var/lib/dpkg/info/crmsh.list").exists(), reason="needs Debian's crmsh")
@pytest.mark.parametrize(("arguments", "stored"), AS_IN_CRMSH)
def test_debians_crmsh_stores_the_same(cib, arguments, stored):
    environment = os.environ | {"HOME": str(cib.parent), "PATH": "/usr/sbin:/usr/bin"}
    command = [DEBIANS_CRM, "-F", "configure", *PRIMITIVE, "params", *arguments]
    subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=True)
    assert values(cib, "primitive[@id='p']") == stored


def test_quoted_options_are_valid(cib):
    line = 'meta resource-stickiness="100" is-managed="false" op monitor interval="10s"'
    assert crm.main(["configure", *PRIMITIVE, *line.split()]) == 0
    assert crm.main(["configure", "property", 'no-quorum-policy="ignore"']) == 0
    assert values(cib, "primitive[@id='p']") == {"resource-stickiness": "100", "is-managed": "false"}
    assert values(cib, "crm_config")["no-quorum-policy"] == "ignore"


@pytest.mark.parametrize(
    "arguments",
    [
        ["password=it's", "other=it's"],
        ["password='a", 'other="b'],
        ["password='a", "two words'"],
        ["path=\\\\host\\share", "end=\\"],
        ['json={"a":"b\\"c"}', 'url=http://x/?a="b"', 'pair="a","b"'],
        ["text=first\nsecond"],
        ["resource", "param", "db", "set", "fake", ""],
        ["report", "--dest", "", "-Z"],
        ["cluster", "stop", ""],
        ["no", "standby", ""],
    ],
)
def test_other_quotes_backslashes_and_empty_values_are_literal(arguments):
    assert [word.text for word in split_words(line_of_arguments(arguments))] == arguments
