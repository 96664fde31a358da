"""Live updates in Chromium keep pages current without disturbing the user."""

from __future__ import annotations

import re
import threading

from bench.generated import mixed
from tests.unit.console.chromium import DESK, PHONE, Window
from tests.unit.console.clusters import HEALTHY, SICK, WELL
from tests.unit.console.served import Served

MORE = WELL.replace(
    '<primitive id="job"', '<primitive id="cache" class="ocf" provider="heartbeat" type="Dummy"/>\n<primitive id="job"'
)
"""One service more, which does not run yet."""


def test_live_updates_preserve_typed_input(console: Served, window: Window) -> None:
    window.tell("document.querySelector('input[type=search]').value = 'we'")
    console.change(SICK)
    window.wait_for("web is not running")
    window.wait_until("document.title.startsWith('(1!) web is not running')")
    assert window.tell("document.querySelector('input[type=search]').value") == "we"
    assert window.tell("document.querySelector('button.copy').ariaLabel") == "Copy crm resource cleanup web"
    assert window.tell("document.querySelectorAll('.copy').length == document.querySelectorAll('code.command').length")


DELAY_FETCHES = """const original = window.fetch;
  const released = new Promise((resolve) => (window.release = resolve));
  window.fetch = async (address, options) => {
    const answer = await original(address, options);
    window.delayed = options.signal;
    await released;
    return answer;
  }"""


def test_a_slow_update_is_not_aborted_while_the_server_responds(console: Served, window: Window) -> None:
    window.tell(DELAY_FETCHES)
    console.change(SICK)
    window.wait_until("!!window.delayed")
    for number in range(6):
        console.changed_by(f"user{number}", SICK.replace('value="shop"', f'value="shop{number}"'))
        window.wait_for(f"user{number} set the cluster property")
        window.wait(2000)
    assert not window.tell("delayed.aborted")


def test_a_broken_stream_is_reconnected_while_an_update_is_slow(console: Served, window: Window) -> None:
    window.tell(DELAY_FETCHES)
    window.tell("const now = Date.now; Date.now = () => now() + 20_000")  # The stream appears to have gone silent.
    window.wait_until("!!window.delayed")
    console.changed_by("user1", SICK)
    window.wait_until("told.textContent.includes('web is not running')")


def test_a_change_during_an_update_is_shown_right_after_it(console: Served, window: Window) -> None:
    window.tell(DELAY_FETCHES)
    console.change(HEALTHY.replace('value="shop"', 'value="store"'))
    window.wait_until("!!window.delayed")
    console.change(SICK)
    window.wait_until("told.textContent.includes('web is not running')")
    window.tell("const now = Date.now(); Date.now = () => now; release()")  # This disables the periodic refresh.
    window.wait_until("document.title.includes('web is not running')")


def test_critical_problems_are_announced_once(console: Served, window: Window) -> None:
    read = "document.getElementById('told').textContent"
    console.change(SICK)
    window.wait_for("web is not running")
    assert window.wait_until(read) == "web is not running, and job waits for it"
    window.tell(f"{read} = ''")
    console.change(
        SICK.replace('epoch="5"', 'epoch="6"').replace(
            'name="stonith-enabled" value="true"', 'name="stonith-enabled" value="false"'
        )
    )
    window.wait_for("encing is disabled")
    window.wait(60_000)
    assert window.tell(read) == ""


def test_announcements_are_current_and_include_recovery(console: Served, window: Window) -> None:
    window.tell("""window.heard = [];
      new MutationObserver(() => heard.push(told.textContent)).observe(told, { childList: true })""")
    console.change(SICK)
    window.wait_until("heard.length")
    # Within the pause after that: a second trouble that passes, then all is well.
    console.change(SICK.replace('have-quorum="1"', 'have-quorum="0"'))
    window.wait_for("no quorum")
    console.change(HEALTHY)
    window.wait_for("Cluster is healthy")
    window.wait_until("heard.at(-1) === 'Cluster is healthy'")
    window.wait(30_000)
    assert window.tell("heard[0]") == "web is not running, and job waits for it"
    assert window.tell("heard.at(-1)") == "Cluster is healthy"


def test_job_updates_preserve_focus(console: Served, window: Window, monkeypatch) -> None:
    may_end = threading.Event()
    monkeypatch.setattr("manage.state.command_outcomes.watching.wait_until_idle", lambda *_: may_end.wait(600))
    window.open(f"{console.address}/act?action=resource.unmanage&name=web")
    window.wait_for("No running resources will be interrupted")
    window.wait(2000)
    window.click("Unmanage web")
    window.wait_for("In progress:")
    window.tell("window.isSame = true; document.querySelector('main .buttons a:last-child').focus()")
    may_end.set()
    window.wait_for("Done: Unmanage web")
    assert window.tell("[window.isSame, document.activeElement.textContent]") == [True, "Status"]


def test_sixteen_nodes_with_long_names_fit_on_a_screen_and_rows_are_low(console: Served, window: Window) -> None:
    console.change(re.sub(r'uname="(node\d+)"', r'uname="\1-of-the-shop.rack7.example.com"', mixed(16, 40, "idle")))
    window.resize(DESK)
    window.wait_for("node16-of-the-shop")
    assert window.tell("document.querySelector('[data-key=cluster]').offsetHeight") < 600
    window.open(f"{console.address}/resources")
    window.wait_for("Constraints")
    assert window.tell("document.querySelector('main tbody tr').offsetHeight") <= 34


def test_services_and_nodes_are_aligned_above_many_findings(console: Served, window: Window) -> None:
    console.change(mixed(3, 30, "lost", fencing=True))
    window.resize(DESK)
    window.wait_for("last on node")

    def edges(selector: str, edge: str) -> list[float]:
        return window.tell(f"[...document.querySelectorAll('{selector}')].map((e) => e.getBoundingClientRect().{edge})")

    assert len(set(edges("#services tbody td:nth-child(3)", "left"))) == 1
    assert max(edges("#services, #nodes", "top")) < 300
    assert max(edges("#services, #nodes", "bottom")) < min(edges(".trouble", "top"))
    assert max(edges("#services, #nodes", "right")) <= edges("main", "right")[0]


def test_rows_do_not_move_while_focused(console: Served, window: Window) -> None:
    rows = "[...document.querySelectorAll('main tbody th a')].map((each) => each.textContent).join()"
    window.open(f"{console.address}/resources")
    window.wait_until(f"{rows} === 'power,web,job'")
    window.tell("document.querySelector('main tr[data-key=job] a').focus()")
    console.change(MORE)
    window.wait_for("Show 1 change")
    assert window.tell(rows) == "power,web,job"
    assert window.tell("document.activeElement.textContent") == "job"
    window.click("Show 1 change")
    window.wait_until(f"{rows} === 'power,web,cache,job'")
    assert not window.says("Show 1 change")
    console.change(WELL)
    window.wait_until(f"{rows} === 'power,web,job'")  # nobody is there any more


def test_expanded_sections_stay_open(console: Served, window: Window) -> None:
    window.tell("document.querySelector('details.well').open = true")
    console.change(SICK)
    window.wait_for("web is not running")
    assert window.tell("document.querySelector('details.well').open")


def test_a_focused_button_keeps_its_position(console: Served, window: Window) -> None:
    place = "document.querySelector('main [data-key=cluster] [data-key=n2] a').getBoundingClientRect().top"
    window.resize(PHONE, 600)
    window.point_at("n2")
    before = window.tell(place)
    console.change(SICK)
    window.wait_for("web is not running")
    assert abs(window.tell(place) - before) < 2


def test_a_hidden_tab_closes_its_stream_and_updates_its_title(console: Served, window: Window) -> None:
    sight = console.sight()
    window.wait_until("document.readyState === 'complete'")
    beside = window.tab()
    assert window.tell("document.hidden")
    window.wait(30_000)
    while sight.streams:
        pass
    console.change(SICK)
    window.wait(60_000)
    assert window.wait_until("document.title.startsWith('(') && document.title") == "(1!) shop"
    beside.close()
    window.show()
    window.wait_for("web is not running")
    while not sight.streams:
        pass


def test_other_users_changes_appear_as_notifications(console: Served, window: Window) -> None:
    role = '<nvpair id="web-m-target-role" name="target-role" value="Stopped"/>'
    web = '<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"'
    console.changed_by(
        "bob", WELL.replace(f"{web}/>", f'{web}><meta_attributes id="web-m">{role}</meta_attributes></primitive>')
    )
    window.wait_for("bob requested the stop of web, ")
    window.wait(8_000)
    window.wait_until("!document.getElementById('news').children.length")


def test_live_updates_do_not_leak_dom_nodes(console: Served, window: Window) -> None:
    def nodes() -> float:
        found = window.holds()
        return found["Nodes"] + found["JSEventListeners"]

    def happen(times: int) -> None:
        for number in range(times):
            console.change(WELL.replace('cluster-name" value="shop"', f'cluster-name" value="shop{number}"'))
            window.wait_until(f"document.title.endsWith('shop{number}')")

    happen(5)
    before = nodes()
    happen(25)
    assert nodes() < before * 1.2


def test_a_thousand_resources_load_compactly_and_are_searchable(console: Served, window: Window) -> None:
    console.change(mixed(16, 1000, "lost", fencing=True))
    window.wait_for("node16")
    window.open(f"{console.address}/")
    window.wait_until("document.readyState === 'complete'")
    sent = "performance.getEntries().reduce((sum, each) => sum + (each.encodedBodySize ?? 0), 0)"
    assert window.tell(sent) < 300_000
    window.open(f"{console.address}/resources")
    window.wait_until("location.pathname === '/resources' && document.readyState === 'complete'")
    assert window.tell("document.querySelectorAll('main tbody tr').length") <= 500
    window.tell("document.querySelector('main input[name=text]').focus()")
    window.type("r777")
    with window.leaving():
        window.press("Enter")
    assert window.tell("[...document.querySelectorAll('main tbody th a')].map((it) => it.text).join()") == "r777"
