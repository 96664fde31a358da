"""A log in an unsupported encoding does not abort `crm report`."""

from ipc.files.node_directories import CONFIG_VARIABLE, LOG_VARIABLE, RUN_VARIABLE, STATE_VARIABLE
from tests.unit.crmsh.samples import EMPTY
from tests.unit.crmsh.shell import run


def test_a_utf16_log_is_reported_as_missing(tmp_path, monkeypatch):
    for variable in (CONFIG_VARIABLE, LOG_VARIABLE, RUN_VARIABLE, STATE_VARIABLE):
        monkeypatch.setenv(variable, str(tmp_path))
    (tmp_path / "cib.xml").write_text(EMPTY)
    (tmp_path / "extra.log").write_text("2026-03-01T10:00:00Z a line\n", encoding="utf-16")
    done = run(tmp_path / "cib.xml", f"report -S -M -d -E {tmp_path}/extra.log {tmp_path}/report")
    assert not done.failed
    assert "UTF-16" in (tmp_path / "report/analysis.txt").read_text()
    assert list(tmp_path.glob("report/*/cib.xml"))
