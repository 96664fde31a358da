"""Generates the console screenshots for the README and the manual from the clusters in the console's tests.

Usage: .venv/bin/python -m docs.make_screenshots (requires Chromium)
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.unit.console.clusters import AT, SICK, WELL

PICTURES = {"console-well.png": (WELL, 315), "console-broken.png": (SICK, 275)}
"""The CIB and image height for each screenshot."""
WIDTH = 900
MINUTES_LATER = 7
"""The time between the failure and the screenshot."""
_SHELL = (sys.executable, "-c", "import sys; from crmsh.shell.crm import main; sys.exit(main(sys.argv[1:]))")


def main() -> int:
    """Generate all screenshots."""
    with tempfile.TemporaryDirectory() as directory:
        for name, (document, height) in PICTURES.items():
            path = Path(directory, "shop.xml")
            path.write_text(document, encoding="utf-8")
            os.utime(path, (AT + MINUTES_LATER * 60,) * 2)
            picture = Path(__file__).parent / name
            take(path, picture, height, directory)
            sys.stdout.write(f"{picture}\n")
    return 0


def take(document: Path, picture: Path, height: int, home: str) -> None:
    """Serve a CIB file in the console and save a screenshot of its Status page."""
    with subprocess.Popen([*_SHELL, "console", str(document)], stdout=subprocess.PIPE, text=True) as console:
        assert console.stdout is not None
        try:
            subprocess.run(
                ["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars",
                 f"--user-data-dir={home}/browser", f"--window-size={WIDTH},{height}", f"--screenshot={picture}",
                 console.stdout.readline().strip()],
                check=True, stderr=subprocess.DEVNULL, timeout=120, env={**os.environ, "TMPDIR": home},
            )  # fmt: skip
        finally:
            console.send_signal(signal.SIGINT)


if __name__ == "__main__":
    sys.exit(main())
