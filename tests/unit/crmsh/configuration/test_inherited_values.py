"""`crm_resource --get-parameter` prints the effective value, including one inherited from a clone or defaults."""

from pathlib import Path

import pytest

from crmsh.tools import crm_resource
from tests.pacemaker import PEER, needs_peer

DUMMY = 'class="ocf" provider="heartbeat" type="Dummy"'


def values(identity: str, rule: str = "", tag: str = "meta_attributes", **pairs: str) -> str:
    inside = "".join(f'<nvpair id="{identity}-{name}" name="{name}" value="{value}"/>' for name, value in pairs.items())
    ruled = f'<rule id="{identity}-rule" score="0">{rule}</rule>' if rule else ""
    return f'<{tag} id="{identity}" score="{len(rule)}">{ruled}{inside}</{tag}>'


CIB = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
<nodes><node id="1" uname="n1"/></nodes><resources>
<template id="t" {DUMMY}>{values("tm", near="template")}</template>
<clone id="dbs">{values("dbsm", notify="true", promotable="true", own="clone")}
<primitive id="db" {DUMMY}>{values("dbm", own="db")}</primitive></clone>
<clone id="c">{values("cm", notify="true", near="clone", far="clone", over="clone", again="clone")}
{values("ci", tag="instance_attributes", state="clone")}
<group id="g">{values("gm", near="group")}<primitive id="a" {DUMMY}/>
<primitive id="b" template="t">{values("bm", again="#default")}
{values("br", '<date_expression id="past" operation="lt" end="2001-01-01"/>', over="b")}</primitive></group></clone>
</resources><constraints/><rsc_defaults>{values("d", far="defaults", all="defaults")}
{values("dr", f'<rsc_expression id="kind" {DUMMY}/>', dummies="defaults")}</rsc_defaults>
</configuration><status/></cib>"""

ASKED = [
    ("db --meta -g notify", "true"),
    ("db:0 --meta -g promotable", "true"),
    ("db --meta -g own", "db"),
    ("db --meta -g globally-unique", "false"),
    ("db --meta -g resource-stickiness", "1"),
    ("db --meta -g all", "defaults"),
    ("db --meta -g dummies", "defaults"),
    ("db --meta -g nothing", ""),
    ("dbs --meta -g own", "clone"),
    ("dbs --meta -g resource-stickiness", ""),
    ("dbs --meta -g dummies", ""),
    ("a --meta -g notify", "true"),
    ("a --meta -g near", "group"),
    ("a --meta -g far", "clone"),
    ("b --meta -g near", "template"),
    ("b --meta -g over", "clone"),
    ("b --meta -g again", "clone"),
    ("a -g state", "clone"),
]


@pytest.fixture(autouse=True)
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "cib.xml").write_text(CIB)
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))


@pytest.mark.parametrize(("words", "value"), ASKED)
def test_effective_value_is_printed(words: str, value: str, capsys: pytest.CaptureFixture[str]) -> None:
    code = crm_resource.main(["-r", *words.split()])
    assert (code, capsys.readouterr().out.strip()) == (0 if value else 105, value)


@needs_peer
def test_pacemaker_prints_the_same_value() -> None:
    def told(words: str) -> str:
        return PEER.run("crm_resource", "-r", *words.split()).stdout.strip()

    assert [(words, told(words)) for words, _ in ASKED] == ASKED
