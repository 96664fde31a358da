"""The console's preview reports a rejection that only the controller can foresee."""

import asyncio
from datetime import UTC

import pytest

from crmd.messages import TryWrites
from ipc.tool_error import Failure
from manage.frontend.actions.action_queue import ActionQueue
from manage.frontend.actions.definitions import Order
from manage.frontend.actions.preview_validation import NOT_CHECKED, checked
from manage.frontend.cib_source import LoadedCib
from manage.frontend.cluster_snapshot import Snapshot
from manage.health import assessment
from manage.state.status.controller_status import query_controller_status
from tests.unit.crmsh.staged import backend_of, cluster_with, isolate


def preview_of(backend):
    async def connect():
        return backend

    picture = Snapshot(LoadedCib(backend.parsed(), "n1", 0, UTC, live=query_controller_status(backend)), assessment)
    found = ActionQueue(print).dry_run(picture, Order("resource.stop", "a"), "someone")
    return asyncio.run(checked(found, connect, 600)).preview


def test_the_controller_judges_a_preview():
    cluster = cluster_with("primitive a Dummy", "role r read cib", "acl_target joe r", "property enable-acl=true")
    assert NOT_CHECKED not in preview_of(backend_of(cluster)).notes
    assert NOT_CHECKED in preview_of(backend_of(cluster, unavailable=(TryWrites,))).notes
    with pytest.raises(Failure, match="joe"):
        preview_of(backend_of(cluster, user="joe"))
    assert b"Stopped" not in backend_of(cluster).read()
    isolate(cluster, "n1")
    with pytest.raises(Failure, match="no quorum"):
        preview_of(backend_of(cluster))
