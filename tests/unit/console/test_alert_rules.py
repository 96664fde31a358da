"""Checks the shipped Prometheus alert rules with promtool."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.manual import PAGES, ROOT

RULES = ROOT / "examples/monitoring/pacekeeper-rules.yml"


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("promtool"), reason="promtool is not installed")
@pytest.mark.parametrize(
    ("verb", "file"), [("check", RULES), ("test", Path(__file__).with_name("alert_rules_test.yml"))]
)
def test_promtool(verb, file):
    ran = subprocess.run(["promtool", verb, "rules", file], capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr


def test_manual_lists_every_alert():
    listed = re.findall(r"`(Pacekeeper\w+)`", (PAGES / "metrics.md").read_text())
    assert sorted(listed) == sorted(re.findall(r"alert: (\w+)", RULES.read_text()))
