"""The options reference is generated from the catalogue."""

from __future__ import annotations

from cib.catalogue.cluster_options import OPTION_BY_NAME
from docs import make_options


def test_an_option_is_listed_with_its_default_and_its_former_name() -> None:
    line = make_options.row(OPTION_BY_NAME["stonith-enabled"])
    assert line.startswith("| `fencing-enabled` | true, false | `true` | ")
    assert "`stonith-enabled`" in line


def test_internal_options_are_not_listed() -> None:
    assert "haresources-imported" not in make_options.page()
