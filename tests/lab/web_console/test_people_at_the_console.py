"""Browser tests against a real cluster: logins, actions, drafts, tabs, CSRF and use without JavaScript."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import pytest

from tests.lab.conftest import TestCluster, clusters
from tests.lab.consoles import MARKS, PORT, browser_beside, start_consoles, wait_until_nothing_is_wrong
from tests.lab.kept_inputs import KeptInputs
from tests.unit.console.chromium import DESK, READY, Chromium, Window
from tests.unit.console.served import log_in

pytestmark = MARKS

HERE, THERE = (f"https://{node}:{PORT}" for node in ("node1", "node2"))


class House:
    """The cluster, with what happens to it beside the console."""

    def __init__(self, cluster: TestCluster) -> None:
        self.lab = cluster.lab
        self._faults = cluster.lab.directory / "faults"

    def crm(self, *words: str, on: str = "node2", stdin: str = "") -> str:
        """What somebody types elsewhere."""
        return self.lab[on].run(["crm", *words], stdin=stdin).stdout

    def rename(self, name: str) -> None:
        """What every page has in its title."""
        self.crm("configure", "property", f"cluster-name={name}")

    def wait_until_kept(self, text: str) -> None:
        """What comes within a moment is one version."""
        path = self.lab["node1"].file("/var/lib/pacekeeper/cib/cib.xml")
        self.lab.wait_for(f"cib.xml has {text}", lambda: text in path.read_text())

    def breaks(self, service: str) -> None:
        """It can't be started anywhere."""
        for task in ("start", "monitor"):
            (self._faults / f"{service}.{task}").write_text("1\n")

    def is_mended(self, service: str) -> None:
        """It could be started again."""
        for path in self._faults.glob(f"{service}.*"):
            path.unlink()

    def stops(self, service: str) -> int:
        """How often it was stopped so far."""
        return self.lab.journal.read_text().count(f" {service} stop-begin")


@pytest.fixture(scope="module")
def cluster(kept_inputs: KeptInputs) -> Iterator[TestCluster]:
    with clusters() as make:
        cluster = make(2)
        start_consoles(cluster.lab, ("alice", "bob", "carol", "dave", "erin", "<i>eve"))
        yield cluster
        kept_inputs.collect(cluster.lab, "people at the console")


@pytest.fixture(scope="module")
def browser(cluster: TestCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Chromium]:
    with browser_beside(cluster.lab, tmp_path_factory.mktemp("chromium")) as browser:
        yield browser


@pytest.fixture
def house(cluster: TestCluster, browser: Chromium) -> Iterator[House]:
    """As it was at first, after each test, and nobody is there."""
    found, node = House(cluster), cluster.lab["node1"]
    before = node.run(["cibadmin", "--query", "--scope", "configuration"]).stdout
    yield found
    windows = list(browser.windows.values())
    for window in windows:
        window.close()
    for service in ("one", "two", "three", "four"):
        found.is_mended(service)
    node.run(["cibadmin", "--replace", "--scope", "configuration", "--xml-pipe"], stdin=before)
    node.run(["crm_resource", "--cleanup"])
    node.run(["crm_resource", "--wait"])
    # Errors of scripts and what the policy forbids, but no answer that a test wants refused.
    assert [each for it in windows for each in it.complaints if '"source": "network"' not in each] == []


def visit(browser: Chromium, user: str = "alice", page: str = "/", host: str = HERE) -> Window:
    """Somebody who has logged in, and looks at a page."""
    window = browser.window(DESK)
    window.open(host + page)
    log_in(window, user=user)
    window.wait_until(f"location.pathname + location.search === '{page}' && {READY}")
    return window


def follow(window: Window, *ways: str) -> None:
    """Press one control after the other, each on its own page, which somebody has read."""
    for way in ways:
        window.wait_until(READY)
        window.wait(1000)
        with window.leaving():
            window.click(way)
    window.wait_until(READY)


@pytest.mark.long(seconds=15, watches=("console/web/",))
def test_a_password_change_ends_the_session_and_preserves_input(house: House, browser: Chromium) -> None:
    window = visit(browser, "erin", "/resources")
    window.tell("document.querySelector('main input[name=text]').focus()")
    window.type("fo")
    house.crm("cluster", "remote", "password", "erin", on="node1", stdin="another one\n")
    window.wait_for("Your session has ended.")
    assert window.tell("document.querySelector('main input[name=text]').value") == "fo"
    window.click("Log in")
    window.wait_until("location.pathname === '/login'")
    log_in(window, "another one", "erin")
    window.wait_until("location.pathname === '/resources'")
    window.click("Log out")
    window.wait_until("location.pathname === '/login'")


def test_logins_are_throttled_and_links_work_once(house: House, browser: Chromium) -> None:
    address = house.crm("console", "open").strip()
    window, other = browser.window(), browser.window()
    window.open(address)
    window.wait_for("Logged in as root")
    other.open(address)
    other.wait_for("already used")
    for _ in range(5):
        other.open(f"{THERE}/login")
        log_in(other, "open")
        other.wait_until("!!document.querySelector('[role=alert]')")
    log_in(other)
    other.wait_for("ry again in")


@pytest.mark.long(seconds=17, watches=("console/web/",))
def test_seven_tabs_hidden_ones_and_a_laptop_that_slept(house: House, browser: Chromium) -> None:
    node, window = house.lab["node1"], visit(browser)
    tabs = []
    for _ in range(7):  # a browser has six connections to one address
        tab = window.tab()
        tab.open(f"{HERE}/nodes")
        tab.wait_for("2 of 2 online")
        tabs.append(tab)
    house.rename("of seven")
    tabs[-1].wait_until("document.title.endsWith('of seven')")
    for tab in tabs[1:]:
        tab.close()
    window.wait(30_000)  # it is hidden by the first
    tabs[0].wait(30_000)
    tabs[0].open("about:blank")
    # The server ends a connection without a request after some seconds.
    house.lab.wait_for(
        "nobody is connected",
        lambda: not node.run(["ss", "-Htn", "state", "established", f"( sport = :{PORT} )"]).stdout.strip(),
    )
    house.rename("seen again")
    tabs[0].close()
    window.show()
    window.wait_until("document.title.endsWith('seen again')")
    network = {"latency": 0, "downloadThroughput": -1, "uploadThroughput": -1}
    window.do("Network.enable")
    window.do("Network.emulateNetworkConditions", offline=True, **network)
    house.rename("after an hour")
    window.wait(3_600_000)
    window.do("Network.emulateNetworkConditions", offline=False, **network)
    window.wait(5_000)
    window.wait_until("document.title.endsWith('after an hour')")
    assert not window.says("No response from")


def test_live_updates_preserve_focus_and_input(house: House, browser: Chromium) -> None:
    rows = "[...document.querySelectorAll('main tr[data-key] th a')].map((each) => each.textContent.trim()).join()"
    window = visit(browser, page="/resources")
    before = window.tell(rows)
    window.tell("document.querySelector('main tr[data-key=four] a').focus()")
    house.crm("configure", "primitive", "fifth", "ocf:lab:Logged", "params", f"lab={house.lab.directory}")
    window.wait_for("Show 1 change")
    assert window.tell(rows) == before
    assert window.tell("document.activeElement.textContent.trim()") == "four"
    window.click("Show 1 change")
    window.wait_until(f"{rows} === '{before},fifth'")
    window.open(HERE)
    window.wait_until(READY)
    window.tell("document.querySelector('main details').open = true")
    window.tell("document.querySelector('input[type=search]').focus()")
    window.type("fo")
    house.rename("other")
    window.wait_until("document.title.endsWith('other')")
    assert window.tell("document.querySelector('main details').open")
    assert window.tell("document.activeElement.value") == "fo"


def test_new_interruptions_require_confirmation_without_javascript(house: House, browser: Chromium) -> None:
    window, before = browser.window(scripts=False), house.stops("four")
    window.open(house.crm("console", "open", on="node1").strip())
    wait_until_nothing_is_wrong(window)
    window.click("Resources")
    window.wait_for("fence_lab")
    window.click("four")
    window.click("Stop")
    window.wait_for("four is stopped on")
    house.crm("configure", "order", "later", "four", "one")
    window.click("Stop four")
    window.wait_for("It would now interrupt more resources than the previous preview showed.")
    assert house.stops("four") == before
    window.click("Stop four")
    window.wait_for("Done: Stop four")
    assert house.stops("four") == before + 1
    window.click("Log out")
    window.wait_until("location.pathname === '/login'")


def test_double_clicks_and_retries_run_an_action_once(house: House, browser: Chromium) -> None:
    order, before = "/act?action=resource.restart&name=three", house.stops("three")
    window = visit(browser, page=order)
    window.tell("{ const button = document.querySelector('main form button'); button.click(); button.click(); }")
    window.wait_for("Done: Restart three")
    with window.leaving():
        window.tell("location.reload()")
    assert window.says("Done: Restart three")
    window.tell("history.back()")
    window.wait_until(f"location.pathname === '/act' && {READY}")
    assert house.stops("three") == before + 1
    window.open(HERE + order)
    window.wait_until(READY)
    with window.losing_the_answer():
        window.click("Restart three")
    window.wait_until("location.protocol === 'chrome-error:'")
    window.do("Page.reload")
    window.wait_for("Done: Restart three")
    assert house.stops("three") == before + 2


def draft(window: Window, priority: str) -> None:
    """Have one with another priority of `three`."""
    window.open(f"{HERE}/drafts/new?object=three")
    window.wait_for("Edit three")
    window.wait_until(READY)
    window.tell("document.querySelectorAll('main details').forEach((each) => (each.open = true))")
    window.tell("document.querySelector('[name=\"meta.priority\"]').select()")
    window.type(priority)
    with window.leaving():
        window.press("Enter")
    window.wait_for("Save for later")


def apply(window: Window) -> None:
    """The draft that it shows, once somebody has had the time to read it."""
    window.wait_for("Save for later")
    follow(window, "Apply")
    window.wait_for("Done: Apply the draft of three")


@pytest.mark.long(seconds=16, watches=("manage/frontend/drafts/",))
def test_two_users_resolve_conflicting_drafts(house: House, browser: Chromium) -> None:
    alice, bob = visit(browser), visit(browser, "bob")

    def three() -> str:
        return house.crm("configure", "show", "three")

    draft(alice, "5")
    house.crm("configure", "primitive", "other", "ocf:lab:Logged", "params", f"lab={house.lab.directory}")
    apply(alice)
    assert "priority=5" in three()
    assert "primitive other" in house.crm("configure", "show", "other")
    for button, value in ("Keep theirs", "6"), ("Keep yours", "7"):
        draft(alice, "7")
        draft(bob, "6")
        apply(bob)
        alice.wait_for("Conflict: another user has also changed primitive three")
        assert not alice.tell("!!document.querySelector('[name=expect]')")
        alice.click(button)
        alice.wait_until(f"!document.querySelector('main .three') && {READY}")
        if value == "7":
            apply(alice)
        assert f"priority={value}" in three()
        house.crm("resource", "meta", "three", "delete", "priority")


def test_undo_preserves_later_changes(house: House, browser: Chromium) -> None:
    window = visit(browser)
    for priority in ("3", "4"):
        house.crm("resource", "meta", "three", "set", "priority", priority)
        house.wait_until_kept(f'value="{priority}"')
    house.rename("later")
    house.wait_until_kept("later")
    follow(window, "History", "Changes", "Changed three", "Undo this change", "Undo: three")
    window.wait_for("Done: Undo: three")
    assert "priority=3" in house.crm("configure", "show", "three")
    assert "later" in house.crm("configure", "show", "cib-bootstrap-options")
    house.crm("resource", "meta", "three", "set", "priority", "9")
    house.rename("latest")
    follow(window, "History", "Changes")
    changes = "[...document.querySelectorAll('main li a')].filter((it) => it.textContent === 'Changed three')"
    window.tell(f"{changes}[1].click()")
    window.wait_for("This change cannot be undone on its own")


LONG = f"שלום-{'y' * 10_000}"
"""An id may be made of many letters, and of those that are written from right to left."""
HOSTILE = "<script>alert(1)</script><img src=x onerror=alert(1)>\u202e'\""
AGENT = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="Hostile"><actions><action name="start" timeout="9"/></actions>'
    echo '</resource-agent>' ;;
monitor) exit 7 ;;
start)
    echo "ocf-exit-reason:$(cat /etc/hostile)" >&2
    exit 1 ;;
esac
"""


def test_hostile_text_is_escaped_and_fits(house: House, browser: Chromium, tmp_path: Path) -> None:
    for name, text in ("agent", AGENT), ("said", f"{HOSTILE}{'x' * 10_000}\n"):
        (tmp_path / name).write_text(text)
    house.lab.install_script(tmp_path / "agent", "/usr/lib/ocf/resource.d/lab/Hostile")
    house.lab.install_script(tmp_path / "said", "/etc/hostile")
    eve = visit(browser, "<i>eve", "/act?action=resource.stop&name=four")
    window = visit(browser)
    house.rename("<b>shop</b>")
    window.wait_until("document.title.endsWith('<b>shop</b>')")
    follow(eve, "Stop four")
    window.wait_for("<i>eve requested the stop of four")
    primitive = f"<primitive id='{LONG}' class='ocf' provider='lab' type='Hostile'/>"
    house.lab["node1"].run(["cibadmin", "--create", "--scope", "resources", "--xml-pipe"], stdin=primitive)
    window.wait_for("<img src=x onerror=alert(1)>")
    window.resize(320)
    for address in (
        "/",
        "/resources",
        f"/resources/{quote(LONG)}",
        "/nodes/node1",
        "/history",
        "/history/log",
        "/access",
    ):
        window.open(HERE + address)
        window.wait_until(f"location.pathname === '{address}' && {READY}")
        window.tell("document.querySelectorAll('main details').forEach((each) => (each.open = true))")
        assert window.tell("document.querySelectorAll(':is(main, #news) :is(script, img)').length") == 0, address
        assert window.tell("document.documentElement.scrollWidth") <= 320, address


def test_other_origins_cannot_read_write_or_frame(house: House, browser: Chromium) -> None:
    window = visit(browser)
    window.do("Page.setBypassCSP", enabled=True)
    window.open(f"{THERE}/login")
    window.wait_until("location.host.startsWith('node2') && document.readyState === 'complete'")
    for mode in ("cors", "no-cors"):
        read = f"fetch('{HERE}/api/v1/cluster', {{ credentials: 'include', mode: '{mode}' }})"
        assert window.tell(f"{read}.then((it) => it.type, () => 'refused')") == "refused"
    window.tell(f"document.body.append(Object.assign(document.createElement('iframe'), {{ src: '{HERE}/' }}))")
    while "frame-ancestors" not in "".join(window.complaints):
        window.tell("1")
    window.tell(
        "{ const form = document.createElement('form'); form.method = 'post';"
        f"form.action = '{HERE}/logout'; document.body.append(form); form.submit(); }}"
    )
    window.wait_for("Cross-origin request rejected")
    window.open(HERE)
    window.wait_for("Logged in as alice")
    window.complaints.clear()


def press(window: Window, *ways: str) -> None:
    """As `follow`, without a mouse."""
    for way in ways:
        window.wait_until(READY)
        window.wait(1000)
        window.go_to(way)
        with window.leaving():
            window.press("Enter")
    window.wait_until(READY)


@pytest.mark.long(seconds=14, watches=("console/web/",))
def test_common_tasks_work_by_keyboard(house: House, browser: Chromium) -> None:
    window = visit(browser)
    house.breaks("four")
    window.wait_for("four is not running")
    house.lab["node1"].run(["crm_resource", "--wait"])  # it is so between two attempts, too
    house.is_mended("four")
    press(window, "Clean up four", "Clean up four")
    window.wait_for("Done: Clean up four")
    wait_until_nothing_is_wrong(window)

    window.press("g", "s")
    window.wait_for("2 of 2 online")
    press(window, "node2", "Patch node", "Put in standby")
    window.wait_for("No resources are running on node2. You can patch it now.")
    press(window, "Bring online")
    window.wait_for("node2 is back in service.")

    window.press("g", "r")
    window.wait_for("fence_lab")
    press(window, "three", "Edit configuration")
    window.wait_for("Edit three")
    window.go_to("25 more")
    window.press("Enter")
    window.go_to("meta.priority")
    window.type("5")
    with window.leaving():
        window.press("Enter")
    press(window, "Apply")
    window.wait_for("Done: Apply the draft of three")
    assert "priority=5" in house.crm("configure", "show", "three")


HIDDEN = "zxq17"
ASK = """
const ask = async (address) => {
  const answer = await fetch(address);
  if (answer.status !== 429) return answer;
  await new Promise((done) => setTimeout(done, 1000));  // as it says
  return ask(address);
};"""
READ_ALL = """(async (hidden) => {
  const waiting = ['/', `/resources?text=${hidden.slice(0, 3)}`, `/resources/${hidden}`, '/history', '/history/log',
    '/api/v1/configuration', '/api/v1/operations', '/api/v1/plans', '/api/v1/log', '/metrics'];
  const [naming, seen] = [[], new Set(waiting)];
  for (let left = 60; left && waiting.length; left--) {
    const address = waiting.shift();
    const text = (await (await ask(address)).text()).replaceAll(location.origin + address, '');
    if (text.includes(hidden)) naming.push(address);
    for (const [, link] of text.matchAll(/href="(\\/[^"]*)"/g)) {
      const next = link.replaceAll('&amp;', '&');
      if (!seen.has(next) && !next.startsWith('/static/')) seen.add(next) && waiting.push(next);
    }
  }
  return JSON.stringify(naming);
})"""
LISTEN = """(() => {
  window.told = '';
  const stream = new EventSource('/api/v1/events');
  for (const kind of ['state', 'event']) stream.addEventListener(kind, (event) => (window.told += event.data));
})()"""


@pytest.mark.long(seconds=30, watches=("console/web/",))
def test_acls_block_actions_and_hide_objects(house: House, browser: Chromium) -> None:
    logged = ("ocf:lab:Logged", "params", f"lab={house.lab.directory}")
    house.crm("configure", "primitive", HIDDEN, *logged)
    house.crm(
        "configure", "role", "most", "deny", f"xpath://*[@id='{HIDDEN}']", "deny", "xpath://acls", "read", "xpath:/cib"
    )
    house.crm("configure", "acl_target", "dave", "most")
    root = browser.window(DESK)
    root.open(house.crm("console", "open", on="node1").strip())
    for ways in ("Access", "carol", "Read-only access", "Give carol read-only"), ("Access", *["Enable ACLs"] * 2):
        follow(root, *ways)
        root.wait_for("Done")

    carol = visit(browser, "carol")
    for address in ("/", "/resources/three", "/nodes/node1", "/fencing"):
        carol.open(HERE + address)
        carol.wait_until(f"location.pathname === '{address}' && {READY}")
        assert carol.tell("[...document.querySelectorAll('main :is(form, a[href^=\"/act\"])')].length") == 0, address
    order = "JSON.stringify({ action: 'resource.stop', name: 'three' })"
    assert carol.tell(f"fetch('/api/v1/previews', {{ method: 'POST', body: {order} }}).then((it) => it.status)") == 403

    dave = visit(browser, "dave")
    dave.tell(ASK + LISTEN)
    house.crm("resource", "stop", HIDDEN)
    house.crm("resource", "stop", "three")
    dave.wait_until("told.includes('four is not running')")
    naming = json.loads(dave.tell(f"{READ_ALL}('{HIDDEN}')"))
    assert naming == [f"/resources/{HIDDEN}"]  # as of a name that nothing has
    unknown, asked = (
        dave.tell(f"ask('/resources/{name}').then((it) => it.text())").partition("<main")[2].partition("</main>")[0]
        for name in ("unknown", HIDDEN)
    )
    assert asked == unknown.replace("unknown", HIDDEN)
    assert HIDDEN not in dave.tell("told")
    root.tell(ASK)
    assert "/resources" in json.loads(root.tell(f"{READ_ALL}('{HIDDEN}')"))
