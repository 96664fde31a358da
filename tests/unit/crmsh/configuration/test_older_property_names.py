"""The warning of `configure show` about older property names."""

import io

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from manage.cib_backend import FileBackend


@pytest.mark.parametrize(
    ("names", "used"),
    [
        ("stonith-enabled stonith-timeout", ""),
        ("stonith-enabled fencing-timeout", ""),
        ("fencing-enabled stonith-timeout", "stonith-timeout"),
        ("stonith-enabled stonith-timeout fencing-timeout", "fencing-timeout"),
    ],
)
def test_only_mixed_names_are_reported(tmp_path, names, used):
    pairs = "".join(f'<nvpair id="{name}" name="{name}" value="1"/>' for name in names.split())
    path, out, errors = tmp_path / "cib.xml", io.StringIO(), io.StringIO()
    path.write_text(
        f'<cib><configuration><crm_config><cluster_property_set id="options">{pairs}</cluster_property_set>'
        "</crm_config><nodes/><resources/><constraints/></configuration><status/></cib>"
    )
    session = ShellSession(FileBackend(str(path)), display="plain", out_stream=out, err_stream=errors, path=[LEVEL])
    assert run_line(session, "configure show")
    warning = f"WARNING: stonith-timeout is an older name of fencing-timeout; the cluster uses the value of {used}\n"
    assert errors.getvalue() == (warning if used else "")
    assert "older" not in out.getvalue()
