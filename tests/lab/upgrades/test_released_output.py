"""The shell, tools, REST API and metrics of a running cluster keep the exit codes and output shapes of 1.2."""

import shutil
from functools import partial

import pytest

from lab.namespaces.lab import available
from lab.namespaces.node import COMMANDS
from tests.lab.released import ROOT
from tests.transcripts.releases import running, transcript
from tests.transcripts.releases.comparison import problems
from tests.transcripts.releases.whole_scripts import run_scripts

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]


def test_live():
    """This test is not marked `long`, because every CI run must include it."""
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    check = partial(problems, is_repeatable=False)
    results = running.live(COMMANDS, transcript.read(transcript.LIVE), lambda *pair: check([pair]))
    if found := check(results):
        pytest.fail(f"These cases no longer behave as released:\n{found}", pytrace=False)


@pytest.mark.parametrize("kind", ["pipe", "terminal", "role"])
def test_scripts_leave_the_same_services_running(kind):
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    if kind == "role" and not shutil.which("ansible-playbook"):
        pytest.skip("needs ansible-core")

    def kind_of(case):
        return "role" if case.line.startswith("$ role-") else "terminal" if "terminal" in case.options else "pipe"

    cases = [each for each in transcript.read(transcript.SCRIPTS) if each.is_case and kind_of(each) == kind]
    assert cases
    if found := problems(run_scripts(COMMANDS, ROOT, cases), is_repeatable=True):
        pytest.fail(f"These scripts no longer behave as released:\n{found}", pytrace=False)
