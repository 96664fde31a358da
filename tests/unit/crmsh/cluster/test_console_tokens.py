"""Tests for storing and revoking API tokens with `crm console token`."""

from __future__ import annotations

import time
from hashlib import sha256
from pathlib import Path

import pytest

from crmd.remote_access.credential_files import USERS, users_of
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    run(path, "cluster remote enable", "cluster remote certificate alice")
    return path


def test_a_token_is_shown_once_and_kept_as_a_digest(cib: Path) -> None:
    made = run(cib, "console token alice --days 2 --look")
    secret = made.out.strip()
    assert secret.startswith("pk_")
    assert len(secret) > 40
    assert "shown only once" in made.err
    assert "applies only to this node" in made.err
    assert secret not in (cib.parent / "remote" / USERS).read_text()
    digest = sha256(secret.encode()).hexdigest()
    known = users_of(cib.parent / "remote").tokens[digest]
    assert (known.user, known.looks_only) == ("alice", True)
    assert 0 <= known.ends - 2 * 86_400 - known.made <= time.time() - known.made < 60
    assert run(cib, "cluster remote show").out.endswith("alice: 1 certificate, 1 token\n")
    listed = run(cib, "console token").out
    assert listed.startswith(f"{digest[:8]}  alice: read-only, created ")


def test_token_is_revoked_by_command_or_by_deleting_its_user(cib: Path) -> None:
    run(cib, "console token alice", "console token alice")
    first, second = users_of(cib.parent / "remote").tokens
    assert "no token begins with 'x'" in run(cib, "console token --revoke x").err
    run(cib, f"console token --revoke {first[:8]}")
    assert set(users_of(cib.parent / "remote").tokens) == {second}
    run(cib, "cluster remote delete alice")
    assert users_of(cib.parent / "remote").tokens == {}


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("alcie", "there is no remote user 'alcie'; did you mean 'alice'?"),
        ("alice bob", "usage: console token"),
        ("alice --days 0", "expected 1 to 3650, found '0'"),
        ("alice --days 99999999999", "expected 1 to 3650"),
        ("alice --days", "Missing argument for --days"),
        ("alice --lok", "Unknown option --lok"),
        ("alice --revoke 1", "usage: console token"),
        ("--look", "usage: console token"),
    ],
)
def test_invalid_arguments_change_nothing(cib: Path, line: str, says: str) -> None:
    before = (cib.parent / "remote" / USERS).read_text()
    assert says in run(cib, f"console token {line}").err
    assert (cib.parent / "remote" / USERS).read_text() == before
