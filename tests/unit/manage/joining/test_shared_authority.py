"""All members share one certificate authority (CA) for remote nodes."""

from __future__ import annotations

import asyncio
import shutil
from pathlib import Path

import pytest

from cib.document import Document
from crmd.remote_access.certificate_fetch import AuthorityFetch
from manage.access.remote_node_certificates import provide_authority
from manage.nodes.joining.ca_distribution import compare, distribute_ca
from tests.unit.crmsh.machines import other_machines
from tests.unit.crmsh.samples import TWO_NODES

OTHERS = ("beta", "gamma")


@pytest.fixture
def config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PACEKEEPER_RUN_DIR", str(tmp_path / "run"))
    other_machines(tmp_path, tmp_path / "ha.d", monkeypatch, refusing="delta")
    for place in ("", *OTHERS):
        (tmp_path / place / "ha.d").mkdir(parents=True)
    return tmp_path / "ha.d"


def files(config: Path, node: str = "") -> dict[str, tuple[bytes, int]]:
    found = (config.parent / node / "ha.d").glob("machines/*")
    return {path.name: (path.read_bytes(), path.stat().st_mode & 0o777) for path in found}


def test_ca_is_created_on_demand_and_distributed(config: Path) -> None:
    assert distribute_ca(config, OTHERS, in_use=False) == []
    assert files(config).keys() == {"ca.key", "ca.pem", "member.pem"}
    assert files(config) == files(config, "beta") == files(config, "gamma")


def test_returning_member_creates_no_second_ca(config: Path) -> None:
    provide_authority(config.parent / "gamma/ha.d")
    theirs = files(config, "gamma")
    assert distribute_ca(config, OTHERS, in_use=True) == []
    assert files(config) == files(config, "beta") == files(config, "gamma") == theirs


def test_no_ca_is_created_while_the_trusted_ca_is_unavailable(config: Path) -> None:
    (found,) = distribute_ca(config, OTHERS, in_use=True)
    assert "start a node that has this directory" in found.remedy
    assert files(config) == {}


def test_ca_that_may_be_in_use_is_not_overwritten(config: Path) -> None:
    provide_authority(config)
    provide_authority(config.parent / "beta/ha.d")
    theirs = files(config, "beta")
    (found,) = distribute_ca(config, OTHERS, in_use=True)
    assert "different certificates" in found.text
    assert files(config, "beta") == theirs


def test_unreachable_members_and_members_without_the_ca_are_reported(config: Path) -> None:
    distribute_ca(config, OTHERS, in_use=False)
    shutil.rmtree(config.parent / "beta/ha.d/machines")
    lacking, unseen = compare(config, (*OTHERS, "delta"))
    assert lacking.text == "beta has no certificate for remote nodes"
    assert "Permission denied" in unseen.text


def test_controller_fetches_the_ca_once_a_remote_node_has_a_certificate(tmp_path: Path) -> None:
    entry = '<node id="db7" uname="db7" type="remote"><instance_attributes id="a">{}</instance_attributes></node>'
    entry = entry.format('<nvpair id="c" name="certificate" value="00"/>')
    later = TWO_NODES.replace("</nodes>", f"{entry}</nodes>").replace(' epoch="5"', ' epoch="6"')

    async def follow() -> str:
        notes = asyncio.Queue()
        command = ["sh", "-c", f"mkdir {tmp_path}/machines && touch {tmp_path}/machines/member.pem"]
        fetch = AuthorityFetch(tmp_path, notes.put_nowait, command)
        task = asyncio.create_task(fetch.run())
        fetch.follow(Document.from_bytes(TWO_NODES.encode()))
        await asyncio.sleep(0.1)
        assert not (tmp_path / "machines").exists()
        fetch.follow(Document.from_bytes(later.encode()))
        note = await notes.get()
        task.cancel()
        return note.event

    assert asyncio.run(follow()) == "remote.authority"
