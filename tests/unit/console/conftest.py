"""Fixtures that provide one shared Chromium and a fresh console for each test."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.console import chromium
from tests.unit.console.clusters import WELL
from tests.unit.console.served import ALICE, Served, served


@pytest.fixture(scope="session")
def browser(tmp_path_factory: pytest.TempPathFactory) -> Iterator[chromium.Chromium]:
    """Debian's Chromium; each of its windows belongs to somebody else."""
    if chromium.PROGRAM is None:
        pytest.skip("there is no chromium (Debian: apt-get install chromium)")
    with chromium.chromium(tmp_path_factory.mktemp("chromium")) as found:
        yield found


@pytest.fixture
def console(tmp_path: Path) -> Iterator[Served]:
    """Of a node whose cluster is well."""
    with served(tmp_path, WELL, ALICE) as found:
        yield found


@pytest.fixture
def window(browser: chromium.Chromium, console: Served) -> Iterator[chromium.Window]:
    """A phone that root looks at. The browser may have nothing to complain about."""
    found = browser.window()
    console.let_in(found)
    yield found
    found.close()
    assert found.complaints == []
