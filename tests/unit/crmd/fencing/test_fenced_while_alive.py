"""A node shuts down if it survives its own fencing, as with fabric fencing or a misconfigured device."""

import pytest

from crmd.messages import Fence
from tests.unit.crmd.stack import option, three


@pytest.mark.parametrize("as_dc", [True, False])
@pytest.mark.parametrize(("reaction", "expected"), [("panic", "{} reset: "), ("stop", "{} leaves; ")])
def test_node_shuts_down_when_notified_of_its_own_fencing(monkeypatch, reaction, expected, as_dc):
    cluster = three(stonith=True, options=option("fence-reaction", reaction))
    monkeypatch.setattr(cluster, "crash_and_view", lambda _: None)
    others = [name for name in cluster.names if name != cluster.acting_dc()]
    victim, asker = (cluster.acting_dc(), others[0]) if as_dc else others
    cluster.ask(asker, Fence(1, victim, "off", 10_000))
    cluster.run_until(lambda: any(expected.format(victim) in line for line in cluster.trace))
    assert [target for _, target in cluster.fence_log] == [victim]
