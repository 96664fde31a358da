"""Two users change the configuration at the same time, each in a browser. No input and no change is lost."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from manage.configuration.editing.show import select, text_of
from manage.configuration.editing.working_copy import WorkingCopy
from tests.unit.console.chromium import DESK, READY, Chromium, Window
from tests.unit.console.served import Served, log_in

RESTORED = "Your unsaved input was restored"


def field(name: str) -> str:
    return f"document.querySelector('main [name=\"{name}\"]')"


class User:
    def __init__(self, console: Served, window: Window) -> None:
        self.console = console
        self.window = window

    def opens(self, address: str) -> None:
        with self.window.leaving():
            self.window.open(self.console.address + address)
        self.window.wait_until(READY)

    def value(self, name: str) -> str:
        return self.window.tell(f"{field(name)}.value")

    def types(self, name: str, text: str) -> None:
        self.window.tell("document.querySelectorAll('main details').forEach((each) => (each.open = true))")
        self.window.tell(f"{field(name)}.focus(), document.activeElement.select()")
        self.window.type(text)

    def replaces(self, old: str, new: str) -> None:
        assert old in self.value("text")
        self.types("text", self.value("text").replace(old, new))

    def presses(self, button: str, expected: str) -> None:
        with self.window.leaving():
            self.window.click(button)
        self.window.wait_for(expected)
        self.window.wait_until(READY)

    def goes_back(self, expected: str) -> None:
        with self.window.leaving():
            self.window.tell("history.back()")
        self.window.wait_for(expected)
        self.window.wait_until(READY)

    @contextmanager
    def awaiting_update(self) -> Iterator[None]:
        """After the enclosed block, wait until the page has been updated."""
        state = "document.documentElement.dataset.state"
        before = self.window.tell(state)
        yield
        self.window.wait_until(f"{state} !== {json.dumps(before)}")

    def applies(self) -> None:
        self.window.wait_for("Save for later")
        # The page ignores a click just after its preview has changed, and a slow machine delivers the preview late.
        self.window.tell("addEventListener('submit', (event) => (window.isSent = !event.defaultPrevented))")
        with self.window.leaving():
            while self.window.tell("Boolean(window.isLeft && !window.isSent)"):
                self.window.click("Apply")
        self.window.wait_for("Done: Apply")
        self.window.wait_until(READY)

    def commits(self, line: str) -> None:
        self.opens("/drafts/new?kind=text")
        self.types("text", line)
        self.presses("Preview", "Draft:")
        self.applies()

    def edits_priority(self, editor: str) -> None:
        """Change the priority of web from 1 to 7, without saving."""
        self.opens(f"/drafts/new?{editor}")
        if editor == FORM:
            self.types("meta.priority", "7")
        else:
            self.replaces("priority=1", "priority=7")


FORM, TEXT = "object=web", "kind=all"


@pytest.fixture
def users(browser: Chromium, console: Served) -> Iterator[tuple[User, User]]:
    root, alice = User(console, browser.window(DESK)), User(console, browser.window(DESK))
    console.let_in(root.window)
    alice.window.open(f"{console.address}/login")
    log_in(alice.window)
    alice.commits("primitive web Dummy meta priority=1")
    yield root, alice
    for user in (root, alice):
        user.window.close()
        assert [each for each in user.window.complaints if "status of 4" not in each] == []


def configuration(console: Served) -> str:
    copy = WorkingCopy.from_bytes(console.here.controller.document.encode())
    return text_of(copy, select(copy, []))


@pytest.mark.parametrize("editor", [FORM, TEXT])
def test_unrelated_changes_before_and_after_the_preview(console: Served, users: tuple[User, User], editor: str) -> None:
    root, alice = users
    root.edits_priority(editor)
    with root.awaiting_update():
        alice.commits("location home web 5: n1\nprimitive web Dummy meta priority=1 resource-stickiness=9")
    root.presses("Preview", "Draft: web")
    with root.awaiting_update():
        alice.commits("location away job 5: n2")
    root.applies()
    text = configuration(console)
    assert all(each in text for each in ("location home", "location away", "priority=7 resource-stickiness=9")), text


@pytest.mark.parametrize("editor", [FORM, TEXT])
def test_conflicts_before_and_after_the_preview(console: Served, users: tuple[User, User], editor: str) -> None:
    root, alice = users
    root.edits_priority(editor)
    alice.commits("primitive web Dummy meta priority=3 resource-stickiness=9")
    root.presses("Preview", "Conflict: another user has also changed primitive web")
    root.presses("Keep yours", "Save for later")
    token = root.value("expect")
    alice.commits("primitive web Dummy meta priority=4 resource-stickiness=9")
    root.window.wait_for("Conflict")
    # A page that missed the update still has its Apply button.
    body = f"new URLSearchParams({{ expect: {json.dumps(token)} }})"
    answer = root.window.tell(f"fetch('/act', {{ method: 'POST', body: {body} }}).then((it) => it.text())")
    assert "resolve the conflict" in answer
    assert "priority=4" in configuration(console)
    root.presses("Keep yours", "Save for later")
    root.applies()
    assert "priority=7 resource-stickiness=9" in configuration(console)


@pytest.mark.parametrize("editor", [FORM, TEXT])
def test_restored_input_does_not_revert_later_changes(console: Served, users: tuple[User, User], editor: str) -> None:
    root, alice = users
    root.edits_priority(editor)
    root.opens("/")
    alice.commits("primitive web Dummy meta priority=1 resource-stickiness=9")
    root.opens(f"/drafts/new?{editor}")
    assert root.window.says(RESTORED)
    root.presses("Preview", "Draft: web")
    root.applies()
    assert "priority=7 resource-stickiness=9" in configuration(console)


def test_restored_input_names_a_field_that_both_users_changed(users: tuple[User, User]) -> None:
    root, alice = users
    root.edits_priority(FORM)
    for number in range(3):
        root.types(f"meta+{number}.name", f"name{number}")
    root.opens("/")
    alice.commits("primitive web Dummy meta priority=3")
    root.opens(f"/drafts/new?{FORM}")
    assert root.window.says("your values were not restored: priority: 7.")
    assert (root.value("meta.priority"), root.value("meta+2.name")) == ("3", "name2")


def test_a_corrected_text_does_not_return(users: tuple[User, User]) -> None:
    root, _ = users
    root.opens(f"/drafts/new?{TEXT}")
    root.replaces("primitive job Dummy", "primitve job Dummy meta priority=2")
    line = root.value("text").split("\n").index("primitve job Dummy meta priority=2") + 1
    root.presses("Preview", f"text:{line}:")
    numbers = root.window.tell("document.querySelector('.numbered pre').innerText").split()
    assert numbers == [str(each + 1) for each in range(root.value("text").count("\n") + 1)]
    root.replaces("primitve", "primitive")
    root.presses("Preview", "Draft: job")
    root.applies()
    root.opens(f"/drafts/new?{TEXT}")
    assert not root.window.says(RESTORED)
    assert "primitve" not in root.value("text")


def test_back_from_a_new_draft_continues_that_draft(users: tuple[User, User]) -> None:
    root, _ = users
    root.opens("/drafts/new?kind=primitive&agent=Dummy")
    root.types("id", "mail")
    root.types("params.fake", "one")
    root.presses("Preview", "Draft: mail")
    draft = root.window.tell("location.pathname")
    root.goes_back("Edit mail")
    assert root.value("params.fake") == "one"
    root.types("params.fake", "two")
    root.presses("Preview", "fake=two")
    assert root.window.tell("location.pathname") == draft
