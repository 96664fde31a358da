"""The timeouts and intervals that the executor derives from an agent's metadata and from a systemd unit."""

import pytest

from ipc.operation_advice import merge_advice, parse_advice
from lrmd.agent_metadata import describe
from lrmd.unit_advice import advice_line, split_advice

SECOND_US = 1_000_000


@pytest.mark.parametrize(
    ("actions", "advice"),
    [
        ('<action name="start" timeout="5"/><action name="monitor" timeout="20s" interval="10s"/>', ""),
        ('<action name="start" timeout="2m"/><action name="stop" timeout="soon"/><action/>', "start=120"),
        ('<action name="reload" timeout="30"/>', "reload=30 reload-agent=30"),
        (
            '<action name="monitor" depth="10" timeout="90" interval="1h"/>'
            '<action name="monitor" role="Master" timeout="30" interval="20"/>'
            '<action name="monitor" depth="0" timeout="30" interval="45"/>',
            "monitor=90 interval=45 promoted-interval=20",
        ),
    ],
)
def test_advice_of_an_agent(actions, advice):
    assert describe(f"<resource-agent><actions>{actions}</actions></resource-agent>").traits.advice == advice


@pytest.mark.parametrize(
    ("limits", "start_s", "stop_s"),
    [
        ([(90 * SECOND_US, 90 * SECOND_US, 1)], 100, 100),
        ([(90 * SECOND_US, 90 * SECOND_US, 2)], 100, 190),
        ([(2**64 - 1, 90 * SECOND_US, 1), (SECOND_US, 900 * SECOND_US, 1)], 3600, 910),
    ],
)
def test_advice_of_a_unit_and_its_parts(limits, start_s, stop_s):
    errors, advice = split_advice(f"{advice_line(limits)}other\n", "systemd")
    assert (errors, parse_advice(advice)["start"], parse_advice(advice)["stop"]) == ("other\n", start_s, stop_s)


def test_invalid_advice_is_ignored():
    assert parse_advice("start=-1 stop=1e9 monitor=99999999 interval=0 other=5 = promote=30") == {"promote": 30}


def test_nodes_that_disagree_get_the_longer_timeout_and_the_shorter_interval():
    merged = merge_advice(parse_advice("start=30 stop=90 interval=60"), parse_advice("stop=40 interval=20"))
    assert merged == {"start": 30, "stop": 90, "interval": 20}
