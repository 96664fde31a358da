"""Heartbeat's local and foreign resources are derived from their preferred nodes."""

from __future__ import annotations

import pytest

from manage.common.action_error import ActionError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.heartbeat_takeover import Share, give_away, held_resources, take_over


def cluster(places: dict[str, str], *, standby: str = "", off: str = "") -> WorkingCopy:
    """Nodes n1, n2 and n3; `mail` prefers n1, `files` n2; where each runs."""
    resources = "".join(f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy"/>' for name in places)
    nodes, states = "", ""
    for node in ("n1", "n2", "n3"):
        history = "".join(
            f'<lrm_resource id="{name}" class="ocf" provider="heartbeat" type="Dummy"><lrm_rsc_op id="{name}_last_0" '
            f'operation_key="{name}_start_0" operation="start" call-id="5" rc-code="0" op-status="0" interval="0" '
            'transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x"/></lrm_resource>'
            for name, place in places.items()
            if place == node
        )
        pair = '<instance_attributes id="s"><nvpair id="s-1" name="standby" value="on"/></instance_attributes>'
        nodes += f'<node id="{node}" uname="{node}">{pair if node == standby else ""}</node>'
        state = (
            'in_ccm="false" crmd="offline" join="down"'
            if node == off
            else 'in_ccm="true" crmd="online" join="member" expected="member"'
        )
        states += (
            f'<node_state id="{node}" uname="{node}" {state}><lrm id="{node}"><lrm_resources>{history}'
            "</lrm_resources></lrm></node_state>"
        )
    return WorkingCopy.from_bytes(
        f"""<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>
        <nodes>{nodes}</nodes><resources>{resources}</resources><constraints>
        <rsc_location id="l1" rsc="mail" node="n1" score="100"/>
        <rsc_location id="l2" rsc="files" node="n2" score="100"/>
        <rsc_location id="cli-prefer-files" rsc="files" node="n1" score="INFINITY"/>
        </constraints></configuration><status>{states}</status></cib>""".encode()
    )


def preferred(copy: WorkingCopy) -> dict[str, str]:
    """Where moves lead."""
    found = (element for element in copy.objects() if element.get("id", "").startswith("cli-prefer-"))
    return {element.get("rsc", ""): element.get("node", "") for element in found}


@pytest.mark.parametrize(
    ("share", "moved"),
    [("all", {"mail": "n2", "files": "n2"}), ("local", {"mail": "n2", "files": "n1"}), ("foreign", {"files": "n2"})],
)
def test_node_hands_over_local_or_foreign_resources(share: Share, moved: dict[str, str]) -> None:
    copy = cluster({"mail": "n1", "files": "n1"})
    give_away(copy, share, "n1")
    assert preferred(copy) == moved


def test_resource_without_another_preferred_node_goes_to_an_eligible_node() -> None:
    copy = cluster({"mail": "n1"}, standby="n2")
    assert give_away(copy, "all", "n1") == ["mail"]
    assert preferred(copy)["mail"] == "n3"


def test_node_takes_back_its_local_resources() -> None:
    copy = cluster({"mail": "n2", "files": "n2"})
    assert take_over(copy, "foreign", "n1") == ["mail"]
    assert take_over(cluster({"mail": "n2", "files": "n2"}), "all", "n1") == ["mail", "files"]
    with pytest.raises(ActionError, match=r"n1 cannot run .*: the node is offline, in standby"):
        take_over(cluster({"mail": "n2"}, standby="n1"), "all", "n1")


def test_node_reports_whether_it_runs_local_or_foreign_resources() -> None:
    at_home = {"mail": "n1", "files": "n2"}
    assert [held_resources(cluster(at_home), node) for node in ("n1", "n2")] == ["local", "local"]
    both = cluster({"mail": "n1", "files": "n1"}, off="n2")
    assert [held_resources(both, node) for node in ("n1", "n2")] == ["all", "none"]
    away = cluster({"mail": "n2", "files": "n1"})
    assert held_resources(away, "n1") == "foreign"
