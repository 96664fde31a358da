"""Tests for the help pages of cluster options."""

from __future__ import annotations

from crmsh.help.options import option_names
from crmsh.levels.framework.help import help_for
from crmsh.levels.root import LEVEL


def test_an_option_is_explained_by_any_of_its_names() -> None:
    for name in option_names():
        assert help_for(LEVEL, [name]).startswith(f"{name}: ") or name in (*LEVEL.commands, *LEVEL.below)
    assert "Also called: fencing-enabled" in help_for(LEVEL, ["stonith-enabled"])
