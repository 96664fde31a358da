"""A browser performs a switchover, and then follows the links of every page of the console."""

import json
from urllib.parse import parse_qs, urlsplit

import pytest

from console.web.application import application
from manage.frontend.page_render_thread import PageThread
from tests.lab.consoles import MARKS, PORT, browser_beside, start_consoles
from tests.lab.health.test_health_diagnosis import configure
from tests.unit.console.chromium import DESK
from tests.unit.console.served import log_in

pytestmark = [*MARKS, pytest.mark.timeout(900)]

CONSOLE = f"https://node1:{PORT}"
DATABASE = """\
primitive db ocf:pacekeeper:Stateful op monitor interval=10s role=Promoted op monitor interval=11s
clone dbs db meta promotable=true
colocation with-primary inf: four dbs:Promoted
"""
FETCH = """async function load(address) {
  let answer;
  while ((answer = await fetch(address)).status === 429) await new Promise((done) => setTimeout(done, 200));
  const isPage = answer.headers.get('content-type').startsWith('text/html');
  const page = new DOMParser().parseFromString(isPage ? await answer.text() : '', 'text/html');
  if (page.querySelector('script[src*=waiting]')) return load(address);  // The preview is not ready yet.
  const links = [...page.querySelectorAll('a[href], link[href], script[src]')]
    .map((each) => new URL(each.getAttribute('href') ?? each.getAttribute('src'), answer.url))
    .filter((url) => url.origin === location.origin).map((url) => url.pathname + url.search);
  return [answer.status, answer.url, links, page.querySelector('main')?.textContent.slice(0, 300)];
}"""
NEW_DRAFT = """fetch('/api/v1/drafts', { method: 'POST', body: 'primitive extra ocf:pacekeeper:Dummy' })
  .then((answer) => answer.ok)"""
DISTINCT = ("/resources/", "/nodes/", "/wizards/", "/history/transitions/")
"""Below these paths, the page of each object has different links."""


def crawl(window, *starts):
    """Follow links until no new page appears. Return the broken links and the routes that no link leads to.

    Time ranges and simulations lead to endless pages, so pages that differ only in such values count as one. Of a
    list of installed agents, only the first two are opened. The route /why is the target of a form.
    """
    routes = [each for each in application(PageThread()).routes if "GET" in each.methods]
    unreached = {each.path for each in routes if not each.path.startswith("/api/") and not each.path.endswith("/why")}
    queue, sources, pages, broken = list(starts), dict.fromkeys(starts, ""), set(), []
    for address in queue:
        status, final, links, text = window.tell(f"({FETCH})({json.dumps(address)})")
        if status != 200:
            broken.append(f"{sources[address]} -> {address}: {status} {text}")
        url = urlsplit(final)
        matching = [each.path for each in routes if each.path_regex.match(url.path)]
        unreached -= {*matching[:1], urlsplit(address).path}
        query = parse_qs(url.query)
        path = url.path if url.path.startswith(DISTINCT) else str(matching[:1])
        if (page := (path, *sorted(query), *query.get("action", ()))) not in pages:
            pages.add(page)
            skipped = [link for link in links if "agent=" in link][2:]
            new = {link: address for link in links if link not in sources and link not in skipped}
            sources |= new
            queue += new
    return broken, unreached


def press(window, *labels):
    for label in labels:
        with window.leaving():
            window.click(label)


@pytest.mark.long(seconds=90, watches=("console/web/", "console/preloading.py"))
def test_a_switchover_and_every_link(make_cluster, tmp_path):
    lab = make_cluster(2).lab
    configure(lab, DATABASE)
    start_consoles(lab, root_only_installation=True)
    lab["node1"].run(["crm", "console", "token", "alice"])
    # Without a role, alice would lock herself out by enabling ACLs, and that preview is rejected.
    lab["node1"].run(["crm", "cluster", "remote", "role", "alice", "all"])

    def primary():
        lines = lab["node1"].run(["crm_resource", "--locate", "-r", "dbs"]).stdout.splitlines()
        return next((line.split()[-2] for line in lines if line.endswith(" Promoted")), "")

    lab.wait_for("a primary", primary)
    lab["node1"].run(["crm_resource", "--wait"])
    old = primary()
    (new,) = set(lab.nodes) - {old}
    with browser_beside(lab, tmp_path) as browser:
        window = browser.window(DESK)
        window.open(CONSOLE)
        log_in(window)
        press(window, "Switch over dbs", new)
        window.wait_for("This will interrupt")
        press(window, f"Switch over dbs to {new}")
        window.wait_for("Done: Switch over")
        assert primary() == new
        assert window.tell("!!document.querySelector('a[href*=\"change.take-back\"]')"), "no undo"
        job = window.tell("location.pathname")
        lab[new].run(["crm_resource", "--fail", "-r", "four", "-N", new])
        lab[new].run(["crm_resource", "--wait"])
        press(window, "Status")
        assert window.tell(NEW_DRAFT)
        broken, unreached = crawl(window, "/", job, "/elsewhere", "/metrics")
        assert ("\n".join(broken), unreached) == ("", set())
