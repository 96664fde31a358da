"""Undoing a configuration change reports conflicts by name and preserves secrets."""

from __future__ import annotations

import pytest

from ipc.access.secret_masking import MASK
from manage.configuration.versions.undo import changed_secrets, conflicting_names, undo_conflicts, with_current_secrets
from tests.unit.crmsh.samples import TWO_NODES

BETA = '<node id="beta" uname="beta"/>'


def standby(value: str) -> str:
    """The second node with that."""
    pair = f'<nvpair id="nodes-beta-standby" name="standby" value="{value}"/>'
    return BETA.replace("/>", f'><instance_attributes id="nodes-beta">{pair}</instance_attributes></node>')


def changed(old: str, new: str) -> str:
    """The two nodes with another text in the place of one."""
    assert old in TWO_NODES
    return TWO_NODES.replace(old, new)


@pytest.mark.parametrize(
    ("old", "first", "then", "name"),
    [
        ('value="192.0.2.10"', 'value="192.0.2.11"', 'value="192.0.2.12"', "vip"),
        ('name="stonith-enabled" value="false"', 'name="stonith-enabled" value="true"',
         'name="stonith-enabled" value="0"', "stonith-enabled"),
        ('node="beta" score="100"', 'node="beta" score="200"', 'node="beta" score="300"', "db-on-beta"),
        (BETA, standby("on"), standby("off"), "beta"),
        ('<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/>', "",
         '<primitive id="db" class="ocf" provider="heartbeat" type="Stateful"/>', "db"),
    ],
)  # fmt: skip
def test_conflicting_setting_is_named(old: str, first: str, then: str, name: str) -> None:
    before, after, now = TWO_NODES.encode(), changed(old, first).encode(), changed(old, then).encode()
    assert undo_conflicts(after, before, after) == []
    assert [each for clash in undo_conflicts(now, before, after) for each in conflicting_names(clash)] == [name]


def test_masked_values_resolve_to_current_secrets() -> None:
    secret = changed('name="ip" value="192.0.2.10"', 'name="password" value="old"')
    other = secret.replace('value="old"', 'value="new"')
    masked = secret.replace('value="old"', f'value="{MASK}"')
    assert 'value="new"' in with_current_secrets(masked.encode(), other.encode()).decode()
    assert MASK in with_current_secrets(masked.encode(), TWO_NODES.encode()).decode()
    assert changed_secrets(secret.encode(), other.encode()) == ["vip"]
    assert changed_secrets(TWO_NODES.encode(), secret.encode()) == ["vip"]
    assert changed_secrets(secret.encode(), secret.replace('score="100"', 'score="9"').encode()) == []
