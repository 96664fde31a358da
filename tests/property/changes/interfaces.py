"""Enters an edit through each interface as its user would, and reads the preview and the verdict from its output."""

from __future__ import annotations

import io
import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass, field
from functools import partial
from urllib.parse import urlencode

import httpx2
from anyio.from_thread import start_blocking_portal

from cib.disk.conflicting_copies import ConflictingCopies
from cib.disk.file_operations import Files
from cib.document import Document
from cib.tree.xml import to_line
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.shell.crm import main
from lab.namespaces.waiting import wait_for
from manage.cib_backend import LiveBackend
from tests.property.changes.configurations import Configuration, Item, write_xml
from tests.property.changes.scenarios import Scenario, Verdict, edited
from tests.property.changes.served_cluster import SimulatedCluster
from tests.unit.console.drafting import Forms
from tests.unit.console.living import house
from tests.unit.console.test_pages import words

_SAME_ORIGIN = {"sec-fetch-site": "same-origin"}


@dataclass
class Attempt:
    """One user's attempt to make the edit of a scenario."""

    cluster: SimulatedCluster
    scenario: Scenario
    preview: str = ""
    transcript: list[str] = field(default_factory=list)

    def let_other_user_commit(self) -> None:
        if self.scenario.concurrent:
            self.cluster.install(edited(self.scenario.seen, self.scenario.concurrent))

    def rejection(self, text: str) -> Verdict:
        self.transcript.append(text)
        return "conflict" if re.search("[Cc]onflict|the id .* is in use", text) else "invalid"

    def crm(self, *arguments: str) -> tuple[bool, str]:
        """Run the `crm` program without a terminal. Return whether it succeeded, and its output."""
        with redirect_stdout(output := io.StringIO()), redirect_stderr(output):
            code = main(list(arguments))
        self.transcript.append(f"$ crm {' '.join(arguments)}\n{output.getvalue()}")
        return code == 0, output.getvalue()

    def file_with(self, text: str) -> str:
        path = self.cluster.directories.config / "site.crm"
        path.write_text(text)
        return str(path)


def shell_prompt(attempt: Attempt) -> Verdict:
    """Type the edit at the prompt of `crm configure`. The user agrees to everything except errors and conflicts."""
    output, scenario = io.StringIO(), attempt.scenario
    session = ShellSession(LiveBackend(), display="plain", out_stream=output, err_stream=output, interactive=True)
    session.path = [LEVEL]
    session.ask = lambda question: "" if "Which version" in question else "n" if "still want" in question else "y"

    def enter(line: str) -> bool:
        output.seek(0)
        output.truncate()
        succeeded = run_line(session, line)
        attempt.transcript.append(f"> {line}\n{output.getvalue()}")
        return succeeded

    def command(name: str, item: Item | None) -> str:
        if item is None:
            return f"delete --force {name}"
        return f"load update {attempt.file_with(item.line)}" if name in scenario.seen else item.line

    is_accepted = enter("configure") and all(enter(command(*each)) for each in scenario.edit.items())
    attempt.let_other_user_commit()
    if is_accepted:
        enter("commit --dry-run")
        attempt.preview = output.getvalue()
    return "applied" if is_accepted and enter("commit") else attempt.rejection(output.getvalue())


def cib_xml(attempt: Attempt) -> Verdict:
    """Edit cib.xml, which the controller saves as a pending edit, and run `crm cib apply-edit`."""
    scenario, seen = attempt.scenario, attempt.cluster.document().to_disk_bytes()
    document = Document.from_bytes(seen)
    write_xml(edited(scenario.seen, scenario.edit), document.root)
    attempt.let_other_user_commit()
    ConflictingCopies(Files(attempt.cluster.directories.cib)).save_edit(to_line(document.root).encode(), 0, seen)
    consent = ["-y"] if scenario.removes_resources else []
    attempt.preview = attempt.crm(*consent, "--dry-run", "cib", "apply-edit")[1]
    succeeded, output = attempt.crm(*consent, "cib", "apply-edit")
    return "applied" if succeeded else attempt.rejection(output)


def apply_file(attempt: Attempt) -> Verdict:
    """Apply a file. It declares the whole configuration, so the other user's change must be in the file too."""
    scenario = attempt.scenario
    exported = attempt.crm("configure", "show")[1]
    path = attempt.file_with(_with_objects(exported, scenario.seen, scenario.merged))
    attempt.let_other_user_commit()
    attempt.preview = attempt.crm("configure", "apply", "--stop-removed", "--check", path)[1]
    succeeded, output = attempt.crm("configure", "apply", "--stop-removed", path)
    return "applied" if succeeded else attempt.rejection(output)


def _with_objects(text: str, old: Configuration, new: Configuration) -> str:
    """Change the definitions in a text as an editor would, leaving the unchanged objects as they are."""
    definitions = {each.split()[1]: each for each in re.split(r"(?<!\\)\n", text.replace("\r", "")) if each.strip()}
    definitions |= {name: item.line for name, item in new.items() if item != old.get(name)}
    return "".join(f"{each}\n" for name, each in definitions.items() if name in new or name not in old)


class _Browser:
    """A client of the console that is logged in as root."""

    def __init__(self, attempt: Attempt, request: Callable[..., httpx2.Response]) -> None:
        self._attempt = attempt
        self._request = request

    def send(self, method: str, address: str, **options: object) -> httpx2.Response:
        self.page = self._request(method, address, **options)
        text = words(self.page.text) if "<main" in self.page.text else self.page.text
        self._attempt.transcript.append(f"{method} {address}: {self.page.status_code} {text[:900]}")
        return self.page

    def form(self, button: str) -> dict | None:
        return next((each for each in Forms(self.page.text).forms if button in each["buttons"]), None)

    def press(self, button: str, typed: dict[str, str] | None = None) -> bool:
        """Submit a form of the current page, and return whether the console accepted it."""
        form = self.form(button)
        assert set(typed or ()) <= set(form["fields"]), "the form lacks a field"
        return self.send(
            "POST", form["action"], data=form["fields"] | form["buttons"][button] | (typed or {})
        ).is_success

    def let_other_user_commit(self) -> None:
        self._attempt.let_other_user_commit()
        version = self._attempt.cluster.document().version
        tag = f'"{version.admin_epoch}.{version.epoch}"'
        self._wait("the console has the change", "/api/v1/configuration", lambda page: page.headers["etag"] == tag)

    def apply_draft(self) -> Verdict:
        """Apply the draft on the current page, unless the page offers that only despite errors."""
        while "preview is still being calculated" in self.page.text:
            self.send("GET", self.page.url.path)
        if (form := self.form("Apply")) is None:
            return self._attempt.rejection(words(self.page.text))
        self._attempt.preview = words(self.page.text).partition(" Preview ")[2]
        asked = re.search(r"To confirm, type <b>(.*?)</b>", self.page.text)
        assert self.press("Apply", {"confirm": asked[1]} if "confirm" in form["fields"] else {})
        return self.await_job(self.page.url.path.rpartition("/")[2])

    def await_job(self, name: str) -> Verdict:
        address = f"/api/v1/jobs/{name}"
        self._wait("the job has ended", address, lambda page: page.json()["state"] != "working")
        job = self.send("GET", address).json()
        return "applied" if job["written"] else self._attempt.rejection(" ".join(job["told"]))

    def _wait(self, what: str, address: str, is_ready: Callable[[httpx2.Response], bool]) -> None:
        wait_for(what, lambda: is_ready(self._request("GET", address)), 60, pause_s=0.02)


@contextmanager
def _console(attempt: Attempt) -> Iterator[_Browser]:
    directories = attempt.cluster.directories
    console = house(directories.config, "", door=directories.run / "crmd.socket")
    with (
        start_blocking_portal() as portal,
        portal.wrap_async_context_manager(console) as here,
        portal.wrap_async_context_manager(here.browser()) as client,
    ):
        client.headers.update(_SAME_ORIGIN)
        code = portal.call(here.people.new_login_code, int(time.time()))
        portal.call(partial(client.get, f"/enter/{code}", follow_redirects=False))
        yield _Browser(attempt, lambda *words, **options: portal.call(partial(client.request, *words, **options)))


def text_editor(attempt: Attempt) -> Verdict:
    """Edit the whole configuration as text in the console."""
    scenario = attempt.scenario
    with _console(attempt) as browser:
        browser.send("GET", "/drafts/new?kind=all")
        text = browser.form("Preview")["fields"]["text"]
        browser.let_other_user_commit()
        browser.press("Preview", {"text": _with_objects(text, scenario.seen, edited(scenario.seen, scenario.edit))})
        return browser.apply_draft()


def forms(attempt: Attempt) -> Verdict:
    """Fill in one form for each object. The other user commits while the last form is open."""
    scenario, editor = attempt.scenario, "/drafts/new"
    with _console(attempt) as browser:
        for name, item in scenario.edit.items():
            old = scenario.seen.get(name)
            subject = {"object": name} if old else {"kind": item.kind, "agent": item.values.get("agent", "")}
            browser.send("GET", f"{editor}?{urlencode(subject)}")
            if name == list(scenario.edit)[-1]:
                browser.let_other_user_commit()
            is_saved = browser.press("Preview", _typed(old, item)) if item else browser.press(f"Remove {name}")
            if not is_saved and not (browser.form("Save anyway") and browser.press("Save anyway")):
                return attempt.rejection(words(browser.page.text))
            editor = f"{browser.page.url.path}/edit"
        return browser.apply_draft()


def _typed(old: Item | None, new: Item) -> dict[str, str]:
    before = old.values if old else {"agent": new.values.get("agent")}
    changed = {key: value for key, value in new.values.items() if before.get(key) != value}
    if not any(key.startswith("op.0.") for key in before):  # The form names an operation that does not exist yet.
        changed = {key.replace("op.0.", "op.monitor."): value for key, value in changed.items()}
    return changed | ({} if old else {"id": new.name})


def rest_api(attempt: Attempt) -> Verdict:
    """Collect the edit in a draft, request its effects, and commit it."""
    with _console(attempt) as client:
        draft = client.send("POST", "/api/v1/drafts").headers["location"]
        for name, item in attempt.scenario.edit.items():
            body = {"content": item.line, "headers": {"content-type": "text/x-crm"}} if item else {}
            if not client.send("PUT" if item else "DELETE", f"{draft}/objects/{name}", **body).is_success:
                break
        client.let_other_user_commit()
        if client.page.is_success and client.send("GET", f"{draft}/effects").is_success:
            expect, preview = client.page.json()["expect"], client.page.json()["preview"]
            attempt.preview = "\n".join((*preview["stays_down"].values(), *preview["interrupts"], *preview["will"]))
            client.send("POST", f"{draft}/commit", json={"expect": expect, "confirm": preview["confirm"]})
        return (
            client.await_job(client.page.json()["id"])
            if client.page.is_success
            else attempt.rejection(client.page.text)
        )


INTERFACES = (shell_prompt, cib_xml, apply_file, text_editor, forms, rest_api)
