"""`cibadmin` and `crm_attribute` behave the same on a running cluster as on a CIB file."""

from __future__ import annotations

import asyncio
import re
from pathlib import Path

import pytest
from hypothesis import strategies as st

from cib.access.acls import Subject
from cib.document import Document
from cib.errors import CibError
from cib.operations import apply_requests, read
from cib.requests import Request
from cib.schema import validate
from crmd.messages import ApplyCib, CibApplied, ClientReply, ClientRequest, Failed
from crmd.serving.api import ClientApi
from crmsh.tools import cibadmin, crm_attribute
from tests.unit.crmsh.samples import TWO_NODES

NAMES = st.sampled_from(["a", "nvpair", "rsc_order", "x-y"])
VALUES = st.text("b\u00e9<>&\"'/= \n\t", max_size=6)


class Cluster:
    """The controller's side of the socket, with a real document behind it."""

    def __init__(self, directory: Path) -> None:
        self._socket = directory / "crmd.socket"
        self.document = Document.from_bytes(TWO_NODES.encode())
        self._api = ClientApi(self, self._asked, self._none, self._defect)

    def read(self, query: Request, user: str) -> bytes:
        return read(self.document, query, Subject.of(user))

    def part(self, _user: str) -> None:
        return None

    def limits(self, _user: str) -> bool:
        return False

    def version(self) -> tuple[int, int, int]:
        return (0, 0, 0)

    async def _none(self) -> tuple[()]:
        return ()

    def _defect(self, error: Exception) -> None:
        raise error

    def _asked(self, client: int, request: ClientRequest, _user: str, _program: str) -> None:
        assert isinstance(request, ApplyCib)
        assert all(each.op != "query" for each in request.requests), "this node has the answer"
        reply: ClientReply = CibApplied(request.id, (0, 0, 1), 1, 1)
        try:
            apply_requests(self.document, request.requests, validator=validate)
        except CibError as error:
            reply = Failed(request.id, error.rc, error.text, error.details)
        self._api.answer(client, reply)

    def run(self, tool: str, arguments: list[str]) -> int:
        async def both() -> int:
            async with await self._api.listen(self._socket):
                main = {"cibadmin": cibadmin.main, "crm_attribute": crm_attribute.main}[tool]
                return await asyncio.to_thread(main, arguments)

        return asyncio.run(both())


@pytest.mark.parametrize(
    "line",
    [
        "cibadmin -Q",
        "cibadmin -Q -o nodes",
        "cibadmin -Q -o tags",
        "cibadmin -Q -o nosuch",
        "cibadmin -Q -n -A //primitive",
        "cibadmin -Q -e -A //primitive",
        "cibadmin -Q -A //nothing",
        "cibadmin -Q --output-as=xml -o nodes",
        "cibadmin -C -X <primitive|id='n'|class='lsb'|type='x'/>",
        "cibadmin -C -X <primitive|id='db'|class='lsb'|type='x'/>",
        "cibadmin -M -X <primitive|id='db'|description='new'/>",
        "cibadmin -M -X <!--|a|remark|--><primitive|id='db'|description='new'/>",
        "cibadmin -M -X <primitive|id='none'|description='new'/>",
        "cibadmin -M -c -X <tag|id='t'><obj_ref|id='db'/></tag>",
        "cibadmin -M -A //primitive[@id='db'] -X <primitive|id='db'|description='new'/>",
        "cibadmin -R -X <primitive|id='db'|class='lsb'|type='x'/>",
        "cibadmin -D -X <rsc_location|id='db-on-beta'/>",
        "cibadmin -d --force -A //rsc_location",
        "cibadmin -M -o resources -X <primitve/>",
        "cibadmin -M -o resources -X <primitive",
        "cibadmin -B",
        "cibadmin -E",
        "cibadmin -E --force",
        "crm_attribute -n stonith-enabled -v true",
        "crm_attribute -n stonith-enabled -v <\"&'>",
        "crm_attribute -n stonith-enabled -G",
        "crm_attribute -n nothing -G",
        "crm_attribute -t nonsense -n x -G",
    ],
)
def test_a_call_does_the_same_on_a_cluster_as_on_a_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], line: str
) -> None:
    tool, *words = line.split(" ")
    arguments = [word.replace("|", " ") for word in words]
    monkeypatch.setenv("PACEKEEPER_RUN_DIR", str(tmp_path))
    cluster = Cluster(tmp_path)
    if "-E" in arguments:  # An erase first stops the active resources, which this controller cannot do.
        cluster.document = Document.from_bytes(re.sub(r"(?s)<lrm\b.*?</lrm>", "", TWO_NODES).encode())
    live_code = cluster.run(tool, arguments)
    live = capsys.readouterr()
    file = tmp_path / "cib.xml"
    file.write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(file))
    code = {"cibadmin": cibadmin.main, "crm_attribute": crm_attribute.main}[tool](arguments)
    on_file = capsys.readouterr()
    assert (live_code, live.out) == (code, on_file.out)
    forced = "INFO: the forced change is stored on only 1 node(s), which is not a majority, so it may be lost\n"
    assert live.err.replace(forced, "") == on_file.err
    changed = Document.from_bytes(file.read_bytes())
    assert cluster.document.configuration_digest() == changed.configuration_digest()
