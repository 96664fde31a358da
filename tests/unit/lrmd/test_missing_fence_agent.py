"""A missing fence agent prevents a device's start, but never its stop."""

import pytest

from lrmd.classes.agent_class import AgentNotFound, ImmediateResult
from lrmd.classes.stonith import StonithClass
from lrmd.messages import AgentName, OcfExit, Operation


@pytest.mark.parametrize("agent", ["fence_absent", "external/absent"])
def test_only_a_stop_succeeds_without_the_agent(agent):
    def prepare(action):
        return StonithClass({}, {}).prepare(Operation("pdu", AgentName("stonith", "", agent), action, 0, 1000, {}))

    assert prepare("stop") == ImmediateResult(OcfExit.OK)
    for action in ("start", "monitor"):
        with pytest.raises(AgentNotFound):
            prepare(action)
