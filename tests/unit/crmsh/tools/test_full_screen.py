"""The screens and keys of the full-screen crm_mon, without a terminal."""

import string
from datetime import UTC

import pytest
from msgspec.structs import replace

from bench.generated import mixed
from cib.document import Document
from crmd.incidents.records import Incident, Outage, Step
from crmd.messages import ClusterState
from crmsh.full_screen.action_dialog import Target, menu_orders
from crmsh.full_screen.dashboard import dashboard
from crmsh.full_screen.frame import Frame
from crmsh.full_screen.navigation import Navigation
from crmsh.full_screen.pacemaker_layout import TOGGLES, PacemakerLayout
from crmsh.full_screen.text import printable, width_of, wrapped
from manage.frontend.cib_source import ConnectionStatus, LoadedCib
from manage.frontend.cluster_snapshot import Snapshot
from manage.health import assessment
from manage.state.status.controller_status import ControllerStatus
from manage.state.status.display_options import ShowOptions
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.model import FencingView
from manage.state.status.replication_status import ReplicaStatus
from stonith.messages import FencingState
from tests.unit.console.clusters import AT, HEALTHY, LOST, SECRET, SICK, failing

MANY = mixed(3, 40)
N2_LOST = HEALTHY.replace('uname="n2" in_ccm="true" crmd="online"', 'uname="n2" in_ccm="false" crmd="offline"')


class Screen:
    def __init__(self, cib, fencing=(), **reading):
        self.contact = ConnectionStatus("n1", AT, is_lost=False)
        self.menus = []
        self.layout = PacemakerLayout(ShowOptions(), lambda status, options: None)
        self.place = Navigation(self.layout, self.menus.append, self._load)
        self.update(cib, fencing, **reading)

    def update(self, cib, fencing=(), **reading):
        live = ControllerStatus([], list(fencing))
        self.snapshot = Snapshot(
            LoadedCib(Document.from_bytes(cib.encode()), "n1", AT, UTC, live=live, **reading), assessment
        )
        self.place.show(dashboard(self.snapshot, self.place.board))

    def _load(self):
        if load := getattr(self.place.view, "load", None):
            self.place.view.show(load(self.snapshot))

    def press(self, *keys, size=(80, 24), now=AT):
        for key in keys:
            self.place.press(key)
        lines = ["".join(each.text for each in line) for line in Frame(self.place, self.contact, now).lines(*size)]
        assert len(lines) == size[1]
        assert all(line.isprintable() and width_of(line) <= size[0] for line in lines)
        return "\n".join(" ".join(line.split()) for line in lines)


def test_each_service_has_its_state_node_and_failover_readiness():
    failover = ServiceFailover("web", "ready", ("n1",), ("n2",)), ServiceFailover("job", "blocked", ("n2",))
    assert "> web running n1 ready: n2\njob running n2 blocked\n" in Screen(HEALTHY, failover=failover).press()


def test_a_lost_node_is_not_shown_as_ready_until_the_next_check():
    assert (
        "web running n1 not checked"
        in Screen(N2_LOST, failover=(ServiceFailover("web", "ready", ("n1",), ("n2",)),)).press()
    )


def test_a_failover_shows_its_step_and_a_running_time():
    fencing = FencingView("n2", "reboot", next(each for each in FencingState if not each.is_over), *[""] * 5, 0, AT)
    text = Screen(LOST, [fencing]).press(now=AT + 7)
    assert "Failover in progress for 7 s: 2 services down\nStep: waiting for n2 to be fenced (7 s)" in text


def test_the_elapsed_time_excludes_an_earlier_incident_that_is_still_open():
    screen, moved, lost = Screen(LOST), (AT - 20) * 1000, (AT - 3) * 1000
    move = Incident(["n1"], [Step(moved, "moved")], [Outage("web", moved, back_at=moved + 1000)])
    loss = Incident(["n1"], [Step(lost, "n2 lost")], [Outage("web", lost)])
    screen.snapshot.contact = replace(screen.contact, incidents=(loss, move))
    assert dashboard(screen.snapshot).progress.began == AT - 3


def test_the_controller_overrules_a_cib_that_no_dc_updates():
    state = ClusterState(0, "n2", "", "S_ELECTION", 2, ("n2",), False, "", False, (0, 5, 2))
    text = Screen(HEALTHY, cluster=state).press()
    assert all(each in text for each in ("Quorum: NO (1 of 2 nodes) DC: none", "may be outdated", "n1 not a member"))


@pytest.mark.parametrize("key", ["1", "2", "3", "4", "p", "enter"])
def test_every_view_marks_outdated_data(key):
    screen = Screen(HEALTHY)
    screen.contact = replace(screen.contact, is_lost=True)
    assert "OUTDATED: no contact with the cluster for 30 s" in screen.press(key, now=AT + 30)


def test_replication_problems_are_on_the_first_screen():
    screen = Screen(MANY)
    clone = next(each for each in screen.snapshot.brief_status.resources if each.promotable)
    copy = next(each for each in clone.primitives() if each.role == "Unpromoted")
    screen.update(
        MANY, replication=(ReplicaStatus(copy.id, copy.nodes[0].name, False, "behind", "risk", "paused", AT),)
    )
    assert f"{copy.id} on {copy.nodes[0].name}: behind, paused" in screen.press()


def test_scrolling_expanding_and_filtering():
    screen = Screen(MANY)
    assert "> r0 running" in screen.press()
    assert "r0 running" not in screen.press("pagedown")
    assert "r21 running" in screen.press(*"/R21", "enter")
    assert "r21" not in screen.press("home", "escape")
    assert "> r21 running" in screen.press("right", "down", "down")
    assert "r21 running" not in screen.press("left")
    assert "Nothing matches 'q'" in screen.press(*"/q", "enter", "enter", "a")
    assert not screen.place.has_quit
    assert not screen.menus


def test_problems_come_first_and_the_cursor_stays_on_its_service():
    screen = Screen(HEALTHY)
    screen.press("home")
    screen.update(N2_LOST)
    text = screen.press("a")
    assert text.index("\njob unknown last on n2") < text.index("> web running")
    assert screen.menus == [Target("resource", "web")]


def test_details_show_failures_and_mask_secrets():
    screen = Screen(SICK)
    text = screen.press("enter", size=(200, 80))
    assert "can't mount /dev/vg/web" in text.partition("Failures")[2].partition("Explanation")[0]
    text = screen.press("escape", "end", "enter", size=(200, 80))
    assert "password=" in text
    assert SECRET not in text


def test_the_menu_offers_what_applies():
    def offered(cib):
        return [(each.action, each.node) for each in menu_orders(Screen(cib).snapshot, Target("resource", "web"))]

    assert offered(SICK) == [("resource.cleanup", "")]
    assert offered(HEALTHY) == [("resource.move", ""), ("resource.move", "n2"), ("node.standby", "")]


@pytest.mark.parametrize(
    ("key", "text"),
    {
        "n": "Node n1: online:", "r": "Full List of Resources", "f": "Migration Summary", "o": "Operations:",
        "t": 'exec-time="12ms"', "D": "Cluster Summary", "R": "n1 (1)", "b": "): Active n1",
        "A": "Node Attributes", "L": "Negative Location", "c": "Tickets", "m": "Fencing History",
    }.items(),
)  # fmt: skip
def test_pacemakers_toggles(key, text):
    cib = SICK.replace("<constraints>", '<constraints><rsc_location id="no" rsc="job" node="n1" score="-INFINITY"/>')
    cib = cib.replace('<nvpair id="f1"', '<nvpair id="rack" name="rack" value="4"/><nvpair id="f1"')
    cib = cib.replace("</status>", '<tickets><ticket_state id="site" granted="true"/></tickets></status>')
    done = next(each for each in FencingState if each.succeeded)
    screen = Screen(cib, [FencingView("n2", "reboot", done, *[""] * 5, AT)])
    before, toggled, restored = (text in screen.press(each, size=(200, 90)) for each in ("p", key, key))
    assert before == restored != toggled


def test_help_lists_and_applies_the_toggles():
    screen = Screen(HEALTHY)
    text = screen.press("?")
    assert all(f"{key} {meaning}" in text for key, meaning in TOGGLES.items())
    assert "* j" in text
    assert "* j" not in screen.press("j")


@pytest.mark.parametrize("size", [(1, 1), (5, 4), (30, 8), (80, 24)])
def test_every_key_gives_a_printable_screen_of_the_right_size(size):
    screen = Screen(failing("\x9b2J\u202e\n" + "障害" * 60))
    for key in ("enter", "end", "?", "escape", "escape", " ", "s-tab", *"3421", *string.ascii_letters, "/", "障"):
        screen.press(key, size=size)
    assert "\\x9b2J\\u202e" in screen.press("escape", "1", "enter")


def test_text_is_escaped_for_the_terminal_and_wrapped_between_words(monkeypatch):
    monkeypatch.setattr("locale.getencoding", lambda: "ascii")
    assert printable("\x1b[2Jä\r") == r"\x1b[2J\xe4\r"
    assert list(wrapped("one two three four", 12)) == ["one two", "  three four"]
