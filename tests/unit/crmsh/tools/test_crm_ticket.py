"""Tests for listing and changing tickets with `crm_ticket`."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmsh.tools import crm_ticket

Captured = pytest.CaptureFixture[str]
TICKETS = (
    '<ticket_state id="A" granted="false" owner="1"/>'
    '<ticket_state id="B" granted="true" standby="true" last-granted="1600000000"/>'
)
NEEDS = (
    '<rsc_ticket id="one" rsc="web" ticket="A"/>'
    '<rsc_ticket id="two" ticket="A"><resource_set id="s"><resource_ref id="db"/></resource_set></rsc_ticket>'
    '<rsc_ticket id="three" rsc="web" ticket="C"/>'
)


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>'
        '<nodes/><resources><primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>'
        '<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/></resources>'
        f"<constraints>{NEEDS}</constraints></configuration>"
        f"<status><tickets>{TICKETS}</tickets></status></cib>"
    )
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("TZ", "UTC")
    return path


def test_crm_ticket_lists_tickets_with_a_state_and_those_that_constraints_need(cib: Path, capsys: Captured) -> None:
    assert crm_ticket.main(["-l"]) == 0
    granted = 'B\tgranted [standby] last-granted="Sun Sep 13 12:26:40 2020"'
    assert capsys.readouterr().out == f"A\trevoked\n{granted}\nC\trevoked\n"
    assert crm_ticket.main(["-L", "-t", "A"]) == 0
    assert capsys.readouterr().out == "A\trevoked\t(granted=false, owner=1)\n"
    assert crm_ticket.main(["-l", "-t", "D"]) == 105


def test_crm_ticket_shows_each_ticket_with_its_constraints_and_all_their_resources(cib: Path, capsys: Captured) -> None:
    assert crm_ticket.main(["-c", "--output-as=xml"]) == 0
    text = capsys.readouterr().out
    assert text.count('<ticket id="A">') == text.count('<ticket id="C">') == 1
    assert text.count('<resource id="web"/>') == text.count('<resource id="db"/>') == 1


def test_grant_and_revoke_require_force_and_grant_time_is_recorded(cib: Path, capsys: Captured) -> None:
    before = cib.read_text()
    for refused in (["-g", "-t", "A"], ["-r", "-t", "B"], ["-S", "granted", "-v", "yes", "-t", "A"],
                    ["-D", "granted", "-t", "B"], ["-C", "-t", "B"]):  # fmt: skip
        assert crm_ticket.main(refused) == 4
        assert "--force" in capsys.readouterr().err
    assert cib.read_text() == before
    assert crm_ticket.main(["-g", "-t", "A", "--force"]) == 0
    assert '<ticket_state id="A" granted="true" owner="1" last-granted="' in cib.read_text()


def test_attributes_of_a_ticket_are_set_and_deleted_in_one_step(cib: Path, capsys: Captured) -> None:
    assert crm_ticket.main(["-t", "A", "-D", "owner", "-S", "site", "-v", "1", "-S", "term", "-v", "2", "-s"]) == 0
    assert '<ticket_state id="A" granted="false" site="1" term="2" standby="true"/>' in cib.read_text()
    assert 'num_updates="1"' in cib.read_text()
    assert crm_ticket.main(["-t", "A", "-G", "owner"]) == 105
    assert crm_ticket.main(["-t", "A", "-G", "owner", "-d", "nobody"]) == 0
    assert capsys.readouterr().out == "nobody\n"
    assert crm_ticket.main(["-t", "A", "-C"]) == 0
    assert '<ticket_state id="A"' not in cib.read_text()


@pytest.mark.parametrize("name", ["..", "two words", "{space}name", "a:b", ""])
def test_an_invalid_attribute_name_is_rejected(cib: Path, capsys: Captured, name: str) -> None:
    before = cib.read_bytes()
    assert crm_ticket.main(["-t", "A", "-S", name, "-v", "1"]) == 64
    assert f"Invalid ticket attribute name '{name}'" in capsys.readouterr().err
    assert cib.read_bytes() == before
