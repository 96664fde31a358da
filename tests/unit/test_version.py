"""The DC records its version in the CIB."""

from cib.document import Document
from cib.replication.version_history import HistoryPoint
from crmd.recorded.cib_view import CibView
from ipc.version import NAME, VERSION


class Replica:
    """A document to look at."""

    def __init__(self, properties: str) -> None:
        self.document = Document.from_bytes(
            b'<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>'
            b'<cluster_property_set id="cib-bootstrap-options">' + properties.encode() + b"</cluster_property_set>"
            b"</crm_config><nodes/><resources/><constraints/></configuration><status/></cib>"
        )

    @property
    def point(self) -> HistoryPoint:
        raise AssertionError("not asked for")


def test_a_dc_enters_its_version_once() -> None:
    known = f'<nvpair id="i" name="cluster-infrastructure" value="{NAME}"/>'
    entered = f'<nvpair id="v" name="dc-version" value="{VERSION}"/>'
    (request,) = CibView(Replica(known)).missing_marks()
    assert f'name="dc-version" value="{VERSION}"'.encode() in request.xml
    assert CibView(Replica(known + entered)).missing_marks() == []
