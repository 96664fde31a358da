"""Health takes the severity of a problem in ha.cf from a typed field, never from the text."""

import pytest

from manage.health.node_checks.node_consistency import compare
from tests.unit.manage.test_member_consistency import ONE, TWO, changed


def levels(**answer):
    return [each.level for aspect in compare([ONE, changed(TWO, **answer)], (), 10) for each in aspect.findings]


@pytest.mark.parametrize("text", ["reworded", "ha.cf:3: error: bad value ': info: '"])
@pytest.mark.parametrize(("severity", "expected"), [("info", []), ("warning", ["risk"]), ("error", ["wrong"])])
def test_the_text_does_not_affect_the_level(text, severity, expected):
    assert levels(problems=(text,), severities=(severity,)) == expected


def test_a_rejection_without_a_severity_is_an_error():
    assert levels(ok=False, problems=("ha.cf: cannot be read",)) == ["wrong"]
