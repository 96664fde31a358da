"""Reduces a command's result to the facts that a program may rely on. A fact is a place, a space and a detail."""

import json
import re
from typing import NamedTuple

from lxml import etree

ENUMERATED = {"kind", "state", "level", "code", "role", "verdict", "result", "status", "task", "type", "tone", "rc"}
"""The keys and attributes whose values are recorded, in addition to all booleans."""
_TYPES = {str: "str", int: "num", float: "num", bool: "bool", list: "[]", dict: "{}"}
_VARYING = ("facts", "fields", "event", "causes")
"""The objects whose keys depend on the events that happened to occur on a running cluster."""


class Result(NamedTuple):
    """The exit codes or HTTP statuses of a case's commands, the last command's output, and all error output."""

    codes: list[int]
    out: str
    err: str


class Shape:
    """The facts of a result. Unless it `is_repeatable`, values are ignored, and a list may happen to be empty."""

    def __init__(self, result, options, *, is_repeatable):
        self.exit = f"exit {','.join(map(str, result.codes))}"
        self.facts = set()
        self._is_repeatable = is_repeatable or "values" in options
        self._implied, self._empty, self._filled = set(), set(), set()
        if "exit" not in options:
            self._add_output(result.out, options)
        places = tuple(each.removeprefix("only ") for each in options if each.startswith("only ")) or ""
        self.facts = {self.exit, *(each for each in self.facts - self._implied if each.startswith(places))}

    def keeps(self, fact):
        """Return whether a program that relies on a recorded fact still works."""
        if fact in self.facts or fact in self._implied:
            return True
        place, detail = fact.split(" ", 1)
        path = f"{place.rstrip('.')}.{detail}"
        unfilled = () if self._is_repeatable else self._empty - self._filled - {""}
        return any(path.startswith((f"{each}.", f"{each}[", f"{each}:")) for each in unfilled)

    def _add_output(self, text, options):
        if "text" in options:
            self.facts |= {f"text {line.strip()}" for line in text.splitlines() if line.strip()} or {"output none"}
        elif "lines" in options:
            self.facts.add(f"output lines={len(text.splitlines())}")
        elif "csv" in options:
            self.facts |= {f"column {at}={name}" for at, name in enumerate(text.partition("\n")[0].split(","), 1)}
        elif text.startswith(("# HELP", "# TYPE")):
            self._add_metrics(text)
        else:
            try:
                if text.lstrip().startswith("<"):
                    self._add_xml("", etree.fromstring(text.strip().encode()))
                elif text.startswith(("{", "[")):
                    self._add_json("", "", json.loads(text))
            except ValueError, etree.XMLSyntaxError:
                pass  # Malformed output has no shape, so it lacks every recorded fact.

    def _add_metrics(self, text):
        self.facts |= {f"{name} type={kind}" for name, kind in re.findall(r"(?m)^# TYPE (\w+) (\w+)", text)}
        for name, labels in re.findall(r"(?m)^(\w+)(\{.*\})? ", text):
            self.facts |= {f"{name} {{{label}}}" for label in re.findall(r'(\w+)="', labels)}

    def _add_xml(self, parent, element):
        place = "~" if element.tag == "pacemaker-result" else f"{parent}/{element.tag}"
        children = list(element.iterchildren("*"))
        text = (element.text or "").strip()
        (self._implied if element.attrib or children or text else self.facts).add(f"{place} .")
        if text:
            self.facts.add(f"{place} text()")
        for name, value in element.items():
            self._add_value(place, name, f"{place} {name}", value)
        for child in children:
            self._add_xml(place, child)

    def _add_json(self, parent, key, value):
        place, path = parent or ".", f"{parent}.{key}" if key else ""
        (self._empty if value in (None, [], {}) else self._filled).add(path)
        (self.facts if value is None else self._implied).add(f"{place} {key}")
        if value is None:
            return
        typed = f"{place} {key}:{_TYPES[type(value)]}"
        if not isinstance(value, (list, dict)):
            self._add_value(place, key, typed, json.dumps(value).strip('"'))
        elif not value or (isinstance(value, dict) and key in _VARYING and not self._is_repeatable):
            self.facts.add(typed)
        else:
            self._implied.add(typed)
            self._add_contents(parent, key, path, value)

    def _add_contents(self, parent, key, path, value):
        if isinstance(value, dict):
            for name, each in value.items():
                self._add_json(path, "NODE" if re.fullmatch(r"node\d", name) else name.replace(" ", "_"), each)
            return
        types = [_TYPES[type(each)] for each in value if each is not None]
        if len(set(types)) > 1:  # Programs unpack such an array, so its length matters.
            self.facts.add(f"{parent or '.'} {key}:[{','.join(types)}]")
            value = [each for each in value if isinstance(each, dict)]
        for each in value:
            self._add_json(parent, f"{key}[]", each)

    def _add_value(self, place, key, without_value, value):
        self.facts.add(without_value)
        if self._is_repeatable and (key in ENUMERATED or value in ("true", "false")) and re.fullmatch(r"\S+", value):
            self.facts.add(f"{place} {key}={value}")
            self._implied.add(without_value)
