"""Runs recorded crmsh input, and compares the resulting configuration and the output of `configure show`.

A case has a `kind`, a `base` CIB and `input` lines. `expect` lists the results of several crmsh versions, and one of
them must match. Generated IDs may differ if they are unique and their references agree. Messages, colours, line
continuations and unnecessary quotes are ignored.
"""

import os
import re
import shlex
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from lxml import etree

from tests.conformance.tool_comparison import TIMEOUT_S

_SECTIONS = (
    "crm_config", "nodes", "resources", "constraints", "fencing-topology", "acls", "tags", "alerts", "rsc_defaults",
    "op_defaults",
)  # fmt: skip
_REFERENCES = ("resource_ref", "obj_ref", "role", "role_ref")
_RESOURCES = ("primitive", "group", "clone", "master", "bundle", "template")


@dataclass(frozen=True)
class _Result:
    status: int
    stdout: str
    cib: etree._Element


def failed_checks(case: dict, bases: dict[str, str], crm: Path, *, as_arguments: bool = False) -> list[str]:
    """Run a case and return the names of the checks that fail.

    `as_arguments` splits the case's line at spaces and passes the pieces as arguments, without removing quotes.
    """
    base = case["base"]["xml"] if isinstance(case["base"], dict) else bases[case["base"]]
    before, lines = etree.fromstring(base.encode()), "\n".join(case["input"])
    explicit_ids = {*re.split(r"""[\s=:"',]+""", lines), *before.xpath("//@id")}

    def stores(expected: dict) -> bool:
        ids = [each.get("id") for each in result.cib.iterfind("configuration//*[@id]") if _defines_id(each)]
        wanted = _configuration(_expected_cib(base, expected), explicit_ids)
        return len(ids) == len(set(ids)) and _configuration(result.cib, explicit_ids) == wanted

    def prints(expected: dict) -> bool:
        return "stdout" not in expected or _lines(expected["stdout"]) == _lines(result.stdout)

    def shows(expected: dict, ids: list[str]) -> bool:
        shown = _run([crm, "configure", "show", *ids], _expected_cib(base, expected))
        return _lines(expected["show"]) == _lines(shown.stdout)

    if case["kind"] == "command":
        result = _run([crm, "-F", *(lines.split(" ") if as_arguments else shlex.split(lines))], before)
        checks = {"command": lambda each: bool(result.status) == bool(each["exit"]) and stores(each) and prints(each)}
    elif case["kind"] == "session":
        result = _run([crm, "-F"], before, f"{lines}\n")
        checks = {"final CIB": stores, "show output": prints, "final show": lambda each: shows(each, [])}
    else:
        if as_arguments:
            result = _run([crm, "-F", "configure", *lines.split(" ")], before)
        else:
            result = _run([crm, "-F"], before, f"configure\n{lines}\ncommit\n")
        if case["expect"][0].get("refused"):
            return [] if result.status and stores({}) else ["refuse"]
        checks = {"parse": stores, "print": lambda each: not each.get("ids") or shows(each, each["ids"])}
        if as_arguments:
            del checks["print"]  # It does not depend on how the line was entered.
    return [name for name, check in checks.items() if not any(map(check, case["expect"]))]


def _run(command: list[str | Path], cib: etree._Element, stdin: str = "") -> _Result:
    with tempfile.TemporaryDirectory() as home:
        path = Path(home, "cib.xml")
        path.write_bytes(etree.tostring(cib))
        environment = {name: value for name, value in os.environ.items() if not name.startswith("CIB_")}
        environment.update(CIB_file=str(path), HOME=home, LC_ALL="C.UTF-8", TZ="UTC", TERM="dumb")
        process = subprocess.run(
            command,
            input=stdin,
            env=environment,
            cwd=home,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=TIMEOUT_S,
            check=False,
        )
        return _Result(process.returncode, process.stdout.replace(str(path), "@CIB@"), etree.parse(path).getroot())


def _defines_id(element: etree._Element) -> bool:
    return element.tag not in ("node", *_REFERENCES)


def _key(section: str, element: etree._Element) -> str:
    return f"{section}/{element.tag}/{element.get('id', '')}"


def _objects(cib: etree._Element) -> dict[str, etree._Element]:
    """Return the top-level objects of a configuration. The fencing topology is one object without a section."""
    objects = {}
    for section in cib.iterfind("configuration/*"):
        if section.tag != "fencing-topology":
            objects |= {_key(section.tag, element): element for element in section.iterfind("*")}
        elif len(section) or section.attrib:
            objects[_key("", section)] = section
    return objects


def _expected_cib(base: str, expected: dict) -> etree._Element:
    """Apply a result's removed, changed and added objects to the base CIB."""
    cib = etree.fromstring(base.encode())
    configuration, objects = cib.find("configuration"), _objects(cib)
    for key in objects.keys() & expected.get("removed", ()):
        removed = objects.pop(key)
        removed.getparent().remove(removed)
    for change in expected.get("objects", ()):
        section, element = change["section"], etree.fromstring(change["xml"])
        if (old := objects.get(_key(section, element))) is not None:
            old.getparent().replace(old, element)
        elif (parent := configuration.find(section or ".")) is not None:
            parent.append(element)
        else:
            etree.SubElement(configuration, section).append(element)
    configuration[:] = sorted(configuration.iterfind("*"), key=lambda section: _SECTIONS.index(section.tag))
    return cib


def _configuration(cib: etree._Element, explicit_ids: set[str]) -> dict[str, tuple]:
    return {key: _tree(element, explicit_ids, {}) for key, element in _objects(cib).items()}


def _tree(element: etree._Element, explicit_ids: set[str], numbers: dict[str, int]) -> tuple:
    """Return an element in a comparable form, with its generated IDs numbered in order of appearance."""
    attributes = dict(element.attrib)
    for name in ("id-ref",) if element.tag in (*_REFERENCES, *_RESOURCES) else ("id", "id-ref"):
        if name in attributes and attributes[name] not in explicit_ids:
            attributes[name] = numbers.setdefault(attributes[name], len(numbers))
    if element.tag == "date_expression" and element.get("id", "").startswith("cli-") and "end" in attributes:
        attributes["end"] = "*"  # A lifetime counts from the current time.
    children = [_tree(child, explicit_ids, numbers) for child in element]
    return element.tag, attributes, (element.text or "").strip(), children


def _lines(text: str) -> list[str]:
    text = re.sub(r"\x1b\[[0-9;]*m", "", text)
    text = re.sub(r"(?im)^(INFO|WARNING|ERROR|DEBUG|NOTE)\b.*\n?", "", text)
    text = re.sub(r"\\[ \t]*\n", " ", text)
    text = re.sub(r'="([^"\\\s]+)"', r"=\1", text)
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]
