"""The work of `crm_resource --why`, measured in executed lines, is proportional to the resources."""

import re
from collections.abc import Callable
from pathlib import Path

import pytest

from bench.generated import chain, mixed
from crmsh.tools import crm_resource
from tests.work import lines_of

_GROWTH_MAX = 4.4


def _failed_starts(primitives: int) -> str:
    """Return a CIB in which every recorded start has failed."""
    failed, count = re.subn(r'(<lrm_rsc_op [^>]*operation="start"[^>]*rc-code=)"0"', r'\1"1"', mixed(3, primitives))
    assert count
    return failed


SHAPES: dict[str, Callable[[int], str]] = {
    "idle": lambda primitives: mixed(3, primitives),
    "lost node": lambda primitives: mixed(3, primitives, "lost", fencing=True),
    "colocation chain": chain,
    "failed starts": _failed_starts,
}


@pytest.mark.parametrize("make", SHAPES.values(), ids=SHAPES)
@pytest.mark.parametrize("options", [[], ["--node", "node2", "--output-as=xml"]], ids=["text", "node"])
def test_four_times_the_resources_take_four_times_the_work(
    make: Callable[[int], str], options: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def work(primitives: int) -> int:
        path = tmp_path / f"{primitives}.xml"
        path.write_text(make(primitives))
        monkeypatch.setenv("CIB_file", str(path))
        codes: list[int] = []
        lines = lines_of(lambda: codes.append(crm_resource.main(["--why", *options])))
        assert codes == [0]
        return lines

    work(10)  # The first run also imports modules.
    assert work(160) <= _GROWTH_MAX * work(40)
