"""`pacekeeper install` names the part of an installation that unprivileged accounts cannot read."""

import os
import sys
import tempfile
from pathlib import Path

import pytest

from manage.installation.system import permission_check
from manage.installation.system.permission_check import permission_warnings

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.fixture
def prefix(monkeypatch):
    """An installation with its own Python, in a directory that all users can read."""
    with tempfile.TemporaryDirectory(dir="/tmp") as top:
        prefix = Path(top, "home/venv")
        script = prefix / "bin/pacekeeper"
        script.parent.mkdir(parents=True)
        script.touch()
        for path in (script, *script.parents[:4]):
            path.chmod(0o755)
        monkeypatch.setattr(sys, "prefix", str(prefix))
        monkeypatch.setattr(permission_check, "_sample_files", lambda: [script])
        yield prefix


def test_readable_installation_gives_no_warning(prefix):
    assert permission_warnings("nobody") == []


@pytest.mark.parametrize(
    ("name", "remedy"), [(".", "chmod -R a+rX"), ("bin/pacekeeper", "chmod -R a+rX"), ("..", "such as /opt")]
)
def test_unreadable_path_is_named_with_a_remedy(prefix, name, remedy):
    path = (prefix / name).resolve()
    path.chmod(0o750)
    (warning,) = permission_warnings("nobody")
    assert f"cannot read {path}," in warning
    assert remedy in warning
