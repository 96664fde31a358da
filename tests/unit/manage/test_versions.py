"""An upgrade keeps old versions installed while they are in use."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from manage.installation.system.system_setup import remove_unused


def test_a_version_stays_as_long_as_a_process_uses_it(tmp_path: Path) -> None:
    for name in ("1", "2", "3"):
        (tmp_path / "versions" / name / "bin").mkdir(parents=True)
    (tmp_path / "current").symlink_to("versions/3")
    program = tmp_path / "versions/2/bin/cat"
    shutil.copy("/bin/cat", program)
    with subprocess.Popen([program], stdin=subprocess.PIPE) as running:
        assert remove_unused(tmp_path) == ["1"]
        assert program.exists()
        assert running.stdin is not None
        running.stdin.close()
    assert remove_unused(tmp_path) == ["2"]
    assert [path.name for path in (tmp_path / "versions").iterdir()] == ["3"]
