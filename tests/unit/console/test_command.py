"""`crm console` serves files, shadow copies and reports until it is interrupted."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from http.cookiejar import CookieJar
from pathlib import Path
from urllib.request import HTTPCookieProcessor, ProxyHandler, build_opener

from tests.unit.console.clusters import HEALTHY, SICK
from tests.unit.crmsh.past import PastNode

ROOT = Path(__file__).parents[3]
SHELL = (sys.executable, "-c", "import sys; from crmsh.shell.crm import main; sys.exit(main(sys.argv[1:]))")


@contextmanager
def console(name: str, directory: Path) -> Iterator[str]:
    """The address that lets a browser in."""
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "CIB_shadow_dir": str(directory)}
    with subprocess.Popen([*SHELL, "console", name], cwd=directory, env=environment, stdout=subprocess.PIPE) as shell:
        assert shell.stdout is not None
        try:
            yield shell.stdout.readline().decode().strip()
        finally:
            shell.send_signal(signal.SIGINT)
        assert shell.wait() == 0


def first_page(address: str) -> str:
    """What a browser shows that opens an address."""
    browser = build_opener(ProxyHandler({}), HTTPCookieProcessor(CookieJar()))
    with browser.open(address) as answer:
        return answer.read().decode()


def test_files_shadow_copies_and_reports_are_served(tmp_path: Path) -> None:
    (tmp_path / "shadow.trial").write_text(HEALTHY)
    node = PastNode(tmp_path / "report/n1/ha-log.txt", tmp_path / "report/n1/pengine", "n1")
    node.decided(5, HEALTHY)
    node.decided(9, SICK)
    for name, says in (("shadow:trial", "No problem was found"), ("report", "web is not running")):
        with console(name, tmp_path) as address:
            assert address.startswith("http://127.0.0.1:")
            assert says in first_page(address)


def test_an_invalid_source_is_rejected_at_startup(tmp_path: Path) -> None:
    (tmp_path / "notes.txt").write_text("buy milk")
    for name, says in (("notes.txt", "notes.txt"), ("gone.xml", "there is no file or report gone.xml")):
        done = subprocess.run(
            [*SHELL, "console", name], cwd=tmp_path, env={**os.environ, "PYTHONPATH": str(ROOT)},
            capture_output=True, text=True, check=False,
        )  # fmt: skip
        assert done.returncode != 0
        assert says in done.stderr
        assert "unexpected" not in done.stderr
