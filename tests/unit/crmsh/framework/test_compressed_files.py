"""All tools read compressed CIB files."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from crmsh.shell.crm import main
from crmsh.tools import crm_verify
from manage.common.compression import packed, read_at_most
from tests.unit.crmsh.samples import TWO_NODES

ENDS = (".bz2", ".gz", ".xz", "")


@pytest.mark.parametrize("end", ENDS)
def test_every_compression_format_is_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], end: str
) -> None:
    path, lines = tmp_path / f"cib.xml{end}", tmp_path / f"site.crm{end}"
    path.write_bytes(packed(TWO_NODES.encode(), path.name))
    lines.write_bytes(packed(b"primitive new Dummy\n", lines.name))
    monkeypatch.setenv("CIB_file", str(path))
    assert main(["configure", "load", "update", str(lines)]) == 0
    assert main(["configure", "show", "new"]) == 0
    assert capsys.readouterr().out == "primitive new Dummy\n"
    assert crm_verify.main(["-x", str(path)]) == 0


@pytest.mark.parametrize("end", ENDS[:3])
def test_corrupt_or_truncated_file_is_reported(tmp_path: Path, end: str) -> None:
    path = tmp_path / f"cib{end}"
    path.write_bytes(b"no archive at all")
    with pytest.raises(ValueError, match="in the format that its suffix indicates"):
        read_at_most(path, path.name, 1000)
    path.write_bytes(packed(TWO_NODES.encode(), path.name)[:100])
    with pytest.raises(ValueError, match="is truncated"):
        read_at_most(path, path.name, 1_000_000)


def test_shell_acts_as_a_filter_if_the_cib_is_standard_input() -> None:
    command = [sys.executable, "-m", "crmsh.shell.crm", "configure", "primitive", "new", "Dummy"]
    environment = {**os.environ, "CIB_file": "-"}
    done = subprocess.run(command, input=TWO_NODES, env=environment, capture_output=True, text=True, check=True)
    assert '<primitive id="new"' in done.stdout
    assert done.stdout.count("<cib ") == 1
    assert not Path("-").exists()
