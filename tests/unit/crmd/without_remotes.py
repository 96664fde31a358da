"""Placeholder remote-node dependencies for component tests that use no remote nodes."""

from unittest.mock import Mock

from crmd.dc.remote.action_routing import Routes
from crmd.member.remote_connections import Connections


def no_connections():
    histories = Mock(states=lambda: ())
    return Mock(Connections, histories=histories, names=lambda: (), in_flight=lambda: (), handles=lambda _order: False)


def no_routes():
    return Mock(Routes, after_result=lambda _node, _result: [], disconnected_by=lambda _node, _results: ())
