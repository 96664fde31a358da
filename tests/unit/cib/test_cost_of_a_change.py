"""The cost of a small change, in executed Python lines, barely depends on the size of the CIB."""

import sys
from types import FrameType
from typing import Any

from cib.requests import Request
from cib.schema import validate
from tests.unit.cib.replicas import Cluster

FEW, MANY = 10, 310
LINES_MAX = 6
"""For each primitive that is not concerned: it is passed over when texts are put together. Looking into it takes ten
times as many."""


def lines_of_a_change(primitives: int) -> int:
    """What DC and member execute for a new parameter of one of so many primitives."""
    cluster = Cluster("n1", "n2", validator=validate)
    cluster.form("n1", "n2")
    many = b"".join(_primitive(f"r{number}") for number in range(primitives))
    cluster.write("n1", Request("create", section="resources", xml=b"<resources>" + many + b"</resources>"))
    cluster.run()
    cluster.write("n1", Request("modify", "resources", xml=b'<nvpair id="r6-fake" value="1"/>'))
    cluster.run()
    lines = 0

    def trace(_frame: FrameType, event: str, _argument: object) -> Any:
        nonlocal lines
        lines += event == "line"
        return trace

    write = cluster.write("n1", Request("modify", "resources", xml=b'<nvpair id="r5-fake" value="1"/>'))
    sys.settrace(trace)
    try:
        cluster.run()
    finally:
        sys.settrace(None)
    assert cluster["n1"].outcomes[write].rc == 0
    assert len(cluster.digests()) == 1
    return lines


def _primitive(name: str) -> bytes:
    return (
        f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy"><instance_attributes id="{name}-i">'
        f'<nvpair id="{name}-fake" name="fake" value="0"/><nvpair id="{name}-state" name="state" value="/x"/>'
        f'</instance_attributes><operations><op id="{name}-m" name="monitor" interval="10s"/></operations></primitive>'
    ).encode()


def test_the_work_for_a_change_hardly_grows_with_the_configuration() -> None:
    few, many = lines_of_a_change(FEW), lines_of_a_change(MANY)
    assert few > 500
    assert many - few < LINES_MAX * (MANY - FEW)
