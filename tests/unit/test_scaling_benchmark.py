"""The scaling benchmark covers every command, and judges its measurements by the targets."""

import pytest

from bench.generated import SHAPES, shaped
from bench.scaling import Timing, growth, missed_targets
from bench.scaling_cases import CASES, EXEMPT, all_commands
from manage.configuration.checks.verify import verify_cib


def test_every_command_has_either_a_case_or_an_exemption() -> None:
    assert sorted([*CASES, *EXEMPT]) == sorted(all_commands()), "update bench/scaling_cases.py"


@pytest.mark.parametrize("shape", SHAPES)
def test_each_shape_is_a_valid_cib_of_the_requested_size(shape: str) -> None:
    document = shaped(shape, 22)
    assert document.count('<primitive id="r') == 22
    assert not [each for each in verify_cib(document.encode(), "") if each.severity == "error"]


def test_growth_is_scaled_to_ten_times_the_resources() -> None:
    assert growth([100, 200], [Timing(1), Timing(4)]) == pytest.approx(100)


@pytest.mark.parametrize(
    ("line", "ours", "peers", "misses"),
    [
        ("crm status", [Timing(1), Timing(11)], [Timing(2), Timing(22)], []),
        ("crm status", [Timing(1), Timing(13)], [Timing(2), Timing(1, "exit 1")], ["MISSED: growth"]),
        ("crm status", [Timing(1), Timing(2)], [Timing(1.5), Timing(22)], ["MISSED: ratio at 200"]),
        ("crm_mon -1", [Timing(1), Timing(2)], [Timing(0.1), Timing(1.9)], ["MISSED: ratio at 2000"]),
        ("crm_mon -1", [Timing(1), Timing(1, "exit 1")], [Timing(1), Timing(2)], ["FAILED at 2000: exit 1"]),
    ],
)
def test_missed_targets_are_reported(line: str, ours: list[Timing], peers: list[Timing], misses: list[str]) -> None:
    assert list(missed_targets(line, [200, 2000], ours, peers)) == misses
