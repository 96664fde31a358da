"""Fencing is offered only to users who may write the node's status. Full read access is not enough."""

from pathlib import Path

import pytest

from tests.unit.console.clusters import LOST
from tests.unit.console.test_emergencies import FROM_HERE, Person
from tests.unit.console.test_partial_access import STATUS, WEB, as_alice


@pytest.mark.parametrize(
    ("writable", "allowed"), [(WEB, ()), ("//node_state[@uname='n2']", ("n2",)), (STATUS, ("n1", "n2"))]
)
def test_fence_buttons_and_previews_follow_write_access(tmp_path: Path, writable: str, allowed) -> None:
    async def play(person: Person) -> None:
        for node in ("n1", "n2"):
            await person.opens(f"/nodes/{node}")
            assert ("node.fence" in person.page) == (node in allowed)
            request = {"action": "node.fence", "name": node}
            preview = await person.browser.post("/api/v1/previews", json=request, headers=FROM_HERE)
            assert preview.status_code == (200 if node in allowed else 403)
        assert ("Manual fencing confirmation" in await person.opens("/fencing")) == ("n2" in allowed)

    as_alice(tmp_path, LOST, {"/cib": "read", writable: "write"}, play)
