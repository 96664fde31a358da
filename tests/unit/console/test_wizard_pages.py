"""Wizards create services, starting with fencing on a new cluster."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.console.clusters import SECRET, WELL
from tests.unit.console.drafting import Editor
from tests.unit.crmsh.samples import EMPTY
from tests.unit.crmsh.shell import run

SEE, APPLY = "Preview", "Apply"
NEW = EMPTY.replace("<nodes/>", '<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>')


def test_a_new_cluster_gets_fencing_then_an_address_then_a_service(tmp_path: Path) -> None:
    editor = Editor(tmp_path / "cib.xml", NEW)
    told = editor.opens("/wizards")
    assert told.index("Fencing powers off") < told.index("Virtual IP address Clients") < told.index("Service Choose")
    editor.follows("Set up")
    told = editor.opens("/wizards/fencing?agent=fence_ipmilan")
    assert "Services on n1 and n2 would not fail over if their node lost mains power" in told
    assert "crm cluster fence-test --reset NODE" in told
    told = editor.presses(SEE, **{"n1:ip": "192.0.2.1", "username": "admin", "password": SECRET})
    assert "This field is required" in told
    assert "the BMC of n1 is also the BMC of n2" in editor.presses(SEE, **{"n2:ip": "192.0.2.1"})
    told = editor.presses(SEE, **{"n2:ip": "192.0.2.2"})
    assert "fence-n1 primitive, new" in told
    assert SECRET not in editor.page
    draft = editor.address
    editor.follows("Add more changes")
    assert "Fencing configured" in editor.follows("Wizards")
    editor.opens(draft)
    editor.presses(APPLY)
    text = run(editor.path, "configure show").out
    assert all(part in text for part in ("ip=192.0.2.1", "pcmk_host_list=n2", "stonith-enabled=true"))
    assert "Fencing configured" in editor.opens("/wizards")


def test_a_wizard_matches_crm_script(tmp_path: Path) -> None:
    editor = Editor(tmp_path / "cib.xml", WELL)
    editor.opens("/wizards/web-ha")
    given = {"id": "shop", "node": "n1", "virtual-ip:ip": "192.0.2.7", "filesystem:device": "/dev/sdb1"}
    told = editor.presses(SEE, **given)
    assert "+group g-shop shop-vip shop-fs shop" in told
    editor.presses(APPLY)
    typed = tmp_path / "typed.xml"
    typed.write_text(WELL)
    words = " ".join(f"{name}={value}" for name, value in given.items())
    assert not run(typed, f"script run web-ha {words}", force=True).failed
    assert run(editor.path, "configure show").out == run(typed, "configure show").out


@pytest.mark.parametrize(
    ("given", "says"),
    [
        ({"id": "vip", "ip": "192.0.2.700"}, "Expected an IPv4 or IPv6 address"),
        ({"id": "web", "ip": "192.0.2.7"}, "the id 'web' is in use by a primitive"),
        ({"ip": "192.0.2.7"}, "This field is required"),
    ],
)
def test_validation_errors_preserve_input(tmp_path: Path, given: dict[str, str], says: str) -> None:
    editor = Editor(tmp_path / "cib.xml", WELL)
    editor.opens("/wizards/virtual-ip")
    assert says.lower() in editor.presses(SEE, **given).lower()
    assert editor.fields(SEE)["ip"] == given["ip"]
    assert editor.status == 422


def test_a_wizard_adds_to_a_draft_and_pressing_twice_adds_once(tmp_path: Path) -> None:
    editor = Editor(tmp_path / "cib.xml", WELL)
    editor.opens("/drafts/new?object=web")
    editor.presses(SEE, meta__priority="7")
    editor.follows("Add more changes")
    editor.follows("Wizards")
    editor.follows("Virtual IP address")
    told = editor.presses(SEE, id="vip", ip="192.0.2.7")
    assert told.startswith("Draft: web, vip")
    assert editor.sends_again() == told


def test_a_wizard_says_how_the_nodes_are_prepared(tmp_path: Path) -> None:
    editor = Editor(tmp_path / "cib.xml", WELL)
    editor.opens("/wizards/apache")
    assert "<pre>systemctl stop apache2</pre>" in editor.page
