"""The proxy that forwards cluster tool calls from a container to its host through pipes."""

import asyncio
import os
from pathlib import Path

import pytest

from ipc.bundle_mounts import INSIDE
from lrmd.containers import shared_tool_directory
from lrmd.containers.cluster_tool_proxy import REQUEST_BYTES, ToolAnswer, ToolCalls, ToolRequest, read_request

ODD = 'it\'s \\n %s $HOME `id` "ä"\n\n'


def call(place: Path, line: str, answer: ToolAnswer, shell: str = "sh") -> tuple[list[ToolRequest], ToolAnswer]:
    """What the host was asked, and what the caller saw."""
    shared_tool_directory.provide(place)
    for script in (place / "bin").iterdir():
        script.write_text(script.read_text().replace(INSIDE, str(place)).replace("/bin/sh", f"/bin/{shell}"))
    asked = []

    async def run(request: ToolRequest) -> ToolAnswer:
        asked.append(request)
        return answer

    async def both() -> ToolAnswer:
        calls = ToolCalls(place, run)
        environment = {"PATH": f"{place}/bin:{os.environ['PATH']}", "ODD": ODD, "CIB_file": "/some/file"}
        pipe = asyncio.subprocess.PIPE
        caller = await asyncio.create_subprocess_shell(line, env=environment, stdout=pipe, stderr=pipe)
        output, errors = await asyncio.wait_for(caller.communicate(), 30)
        calls.close()
        return ToolAnswer(caller.returncode, output.decode(), errors.decode())

    return asked, asyncio.run(both())


@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_arguments_and_output_are_forwarded_unchanged(tmp_path: Path, shell: str) -> None:
    answer = ToolAnswer(105, ODD * 10_000, ODD)
    asked, seen = call(tmp_path, 'OCF_RESOURCE_INSTANCE=db crm_master -v "$ODD" ""', answer, shell)
    assert asked == [ToolRequest("crm_master", ("-v", ODD, ""), {"OCF_RESOURCE_INSTANCE": "db"}, b"")]
    assert seen == answer
    assert list((tmp_path / shared_tool_directory.CALLS).iterdir()) == []


def test_standard_input_is_forwarded_only_if_an_option_needs_it(tmp_path: Path) -> None:
    asked, _ = call(tmp_path, "echo '<cib/>' | { crm_node -p; cibadmin -5 -p; }", ToolAnswer(0, "", ""))
    assert [each.standard_input for each in asked] == [b"", b"<cib/>\n"]


def test_garbage_in_the_pipe_does_not_affect_callers(tmp_path: Path) -> None:
    asked, seen = call(tmp_path, f"echo ../first 'a b' >{tmp_path}/ask; crm_node -n", ToolAnswer(0, "b-0", ""))
    assert (len(asked), seen.output) == (1, "b-0")
    assert not list(tmp_path.glob("first.*"))


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"crm\0\0\0000\0",
        b"crm_node\0\0\0002\0-n\0",
        b"crm_node\0\0\0-1\0",
        b"crm_node\0\0\0x\0",
        b"\xff\0\0\0000\0",
    ],
)
def test_invalid_request_is_rejected(data: bytes) -> None:
    with pytest.raises(ValueError, match=r"."):
        read_request(data)


def test_request_size_is_limited() -> None:
    with pytest.raises(ValueError, match="longer"):
        read_request(b"cibadmin\0\0\0000\0" + bytes(REQUEST_BYTES))
