"""The tools support legacy option names and resource syntax."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmsh.tools import crm_mon, crm_resource, crm_simulate, crm_verify

OLD = """\
<cib validate-with="pacemaker-2.10" admin_epoch="0" epoch="5" num_updates="3" have-quorum="1"><configuration>
<crm_config><cluster_property_set id="s"><nvpair id="s1" name="{0}" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="n1" type="normal"/></nodes><resources><primitive id="a" class="lsb" type="x"/></resources>
<constraints/></configuration><status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member"
expected="member"/></status></cib>
"""


@pytest.mark.parametrize("name", ["stonith_enabled", "stonith-enabled"])
def test_legacy_option_name_takes_effect(tmp_path: Path, capsys: pytest.CaptureFixture[str], name: str) -> None:
    path = tmp_path / "cib.xml"
    path.write_text(OLD.format(name))
    assert crm_simulate.main(["-S", "-x", str(path)]) == 0
    assert "Start      a" in capsys.readouterr().out, "without fencing nothing would start, were the option not known"
    assert path.read_text() == OLD.format(name), "the file stays as it is"


def test_status_shows_resources_that_need_a_schema_upgrade(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "cib.xml"
    path.write_text(
        OLD.format("stonith_enabled")
        .replace('<primitive id="a"', '<master id="m"><primitive id="a"')
        .replace("</resources>", "</master></resources>")
        .replace('class="lsb"', 'class="ocf" provider="own"')
    )
    monkeypatch.setenv("CIB_file", str(path))
    assert crm_mon.main(["-1r"]) == 0
    assert "Clone Set: m [a] (promotable)" in capsys.readouterr().out
    assert crm_resource.main(["-L"]) == 0
    assert "Clone Set: m [a] (promotable)" in capsys.readouterr().out
    assert crm_verify.main(["-x", str(path)]) == 0
