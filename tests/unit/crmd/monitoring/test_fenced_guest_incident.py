"""A fenced guest node is recognised by a typed field, regardless of the displayed reason."""

import pytest

from crmd.alerts.remote_node_changes import RemoteWatch
from crmd.incidents.input_events import NodeLost
from tests.unit.crmd.monitoring.test_incidents import look, mail, watching
from tests.unit.crmd.remote_nodes.test_remote_node_events import FENCED, documents
from tests.unit.crmsh.remote_samples import CONNECTED, LOST


@pytest.mark.parametrize(("status", "expected"), [(FENCED, "fenced"), (LOST, "lost")], ids=["fenced", "lost"])
def test_fencing_is_distinguished_from_other_losses(status, expected):
    watch = RemoteWatch()
    changes = [each for cib, effects in documents(CONNECTED, status) for each in watch.changes(effects, cib)]
    assert [each.what for each in changes if each.node == "db7"] == [expected]


@pytest.mark.parametrize(("was_fenced", "incidents"), [(True, 0), (False, 1)])
def test_fencing_an_idle_guest_opens_no_incident(was_fenced, incidents):
    loss = NodeLost(5000, "g1", 3000, "any text", is_guest=True, was_fenced=was_fenced)
    assert len(look(watching(), [loss], mail("n3"), 5250)) == incidents
