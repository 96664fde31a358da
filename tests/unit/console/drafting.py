"""A test client that edits the configuration through the console's forms, without JavaScript."""

from __future__ import annotations

import re
from html import unescape
from html.parser import HTMLParser
from pathlib import Path

from tests.unit.console.browsing import HOST, Browser, looks_again
from tests.unit.console.test_pages import words

HERE = {"origin": f"http://{HOST}"}


class Forms(HTMLParser):
    """The forms of a page with what they would send, and their buttons."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.forms: list[dict] = []
        self._select = self._text = self._button = None
        self.feed(page)

    def handle_starttag(self, tag: str, attrs) -> None:
        given = dict(attrs)
        if tag == "form":
            self.forms.append({"action": given.get("action", ""), "method": given.get("method", "get"), "fields": {}})
            self.forms[-1]["buttons"] = {}
        elif not self.forms:
            return
        elif tag == "input" and "name" in given:
            self.forms[-1]["fields"][given["name"]] = given.get("value", "")
        elif tag == "select":
            self._select = given["name"]
            self.forms[-1]["fields"][self._select] = ""
        elif tag == "textarea":
            self._text = given["name"]
            self.forms[-1]["fields"][self._text] = ""
        elif tag == "button":
            self._button = {given["name"]: given["value"]} if "name" in given else {}
            self._word = ""
        elif tag == "option" and self._select and "selected" in given:
            self._option = True

    _option = False
    _word = ""

    def handle_data(self, data: str) -> None:
        if self._option:
            self.forms[-1]["fields"][self._select] = data
            self._option = False
        elif self._text is not None:
            self.forms[-1]["fields"][self._text] += data.removeprefix("\n")
        elif self._button is not None:
            self._word += data

    def handle_endtag(self, tag: str) -> None:
        if tag == "textarea":
            self._text = None
        elif tag == "select":
            self._select = None
        elif tag == "button" and self._button is not None:
            self.forms[-1]["buttons"].setdefault(self._word, self._button)
            self._button = None


class Editor:
    """One user of one console."""

    def __init__(self, path: Path, document: str) -> None:
        self.path = path
        self.browser = Browser(path, document)

    def opens(self, address: str) -> str:
        """What the page says."""
        answer = self.browser.get(address)
        return self.sees(answer)

    def sees(self, answer) -> str:
        self.status, self.address, self.page = answer.status_code, answer.url.path, answer.text
        self.whole = answer.url.raw_path.decode()
        return words(self.page)

    def fields(self, button: str) -> dict[str, str]:
        """What the form with that button holds."""
        return next(form["fields"] for form in Forms(self.page).forms if button in form["buttons"])

    def buttons(self) -> set[str]:
        """All that can be pressed."""
        return {button for form in Forms(self.page).forms for button in form["buttons"]}

    def presses(self, button: str, number: int = 0, **typed: str) -> str:
        """Send the form that has the button, with what was typed into it."""
        form = [form for form in Forms(self.page).forms if button in form["buttons"]][number]
        given = {**form["fields"], **{name.replace("__", "."): value for name, value in typed.items()}}
        self.sent = form["action"] or self.whole, {**given, **form["buttons"][button]}
        return self.sends_again()

    def sends_again(self) -> str:
        """The same form once more, as after a double click or a lost answer."""
        answer = self.browser.post(self.sent[0], data=self.sent[1], headers=HERE)
        while looks_again(answer):
            answer = self.browser.get(answer.url.path)
        return self.sees(answer)

    def follows(self, title: str) -> str:
        """A link of the page."""
        links = re.findall(r'<a[^>]* href="([^"]*)"[^>]*>(.*?)</a>', self.page, re.DOTALL)
        found = [address for address, text in links if " ".join(re.sub("<[^>]*>", " ", text).split()) == title]
        assert found, words(self.page)
        return self.opens(unescape(found[0]))
