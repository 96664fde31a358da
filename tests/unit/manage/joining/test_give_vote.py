"""The inviting node adds a new node to the CIB while the DC may be doing the same."""

from unittest.mock import patch

import pytest

from cib.configuration import nodes
from cib.errors import InvalidRequestError, NotKeptError
from ipc.tool_error import BackendError
from manage.cib_backend import FileBackend
from manage.nodes.joining import member_admission
from tests.unit.crmd.stack import STACK, cib


def admit_after_rejection(path, nodes_afterwards, rc=InvalidRequestError.rc):
    """Admit n2 in standby. The first write is rejected, and the CIB then has the given nodes."""

    def reject_once(*_arguments, **_options):
        del backend.apply
        path.write_text(cib(*STACK, nodes=nodes_afterwards))
        raise BackendError(rc, "rejected")

    path.write_text(cib(*STACK, nodes=("n1",)))
    backend = FileBackend(str(path))
    backend.apply = reject_once
    with patch.object(member_admission, "LiveBackend", return_value=backend), patch.object(backend, "client") as client:
        client().state().node_ids = ()
        member_admission.MemberAdmission(None).give_vote("n2", standby=True)
    return [(node.uname, node.attributes.get("standby")) for node in nodes(backend.parsed())]


def test_join_succeeds_if_the_dc_adds_the_node_first(tmp_path):
    assert admit_after_rejection(tmp_path / "cib.xml", ("n1", "n2")) == [("n1", None), ("n2", "on")]


def test_other_rejections_are_reported(tmp_path):
    with pytest.raises(BackendError, match="rejected"):
        admit_after_rejection(tmp_path / "cib.xml", ("n1",))


def test_a_write_that_reached_too_few_disks_is_reported(tmp_path):
    with pytest.raises(BackendError):
        admit_after_rejection(tmp_path / "cib.xml", ("n1", "n2"), NotKeptError.rc)
