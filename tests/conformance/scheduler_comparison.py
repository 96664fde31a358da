"""Runs a scheduler case as Pacemaker's cts-scheduler does, and compares the output with the recording.

Whitespace, the order of scores, and the numbering and order of a graph's actions are ignored.
"""

import io
from contextlib import redirect_stderr, redirect_stdout
from difflib import unified_diff
from pathlib import Path

from lxml import etree

from crmsh.tools import crm_simulate
from tests.differential.decisions import action_name, element_facts, read_graph


def differences(directory: Path, name: str, arguments: list[str], scratch: Path) -> dict[str, str]:
    """Return a diff for each kind of output that differs from its recording."""
    graph = scratch / "graph.xml"
    arguments = ["-x", str(directory / "xml" / f"{name}.xml"), *arguments]
    summary, warnings = _simulate([*arguments, "-S"])
    scores, errors = _simulate([*arguments, "-D", str(scratch / "graph.dot"), "-G", str(graph), "-sSQ"])
    found = {}
    for kind, output, normalise in (
        ("summary", warnings + summary, _lines),
        ("exp", graph.read_text(encoding="utf-8"), _graph_lines),
        ("scores", scores, lambda text: sorted(_lines(text))),
        ("stderr", errors, _lines),
    ):
        path = directory / kind / f"{name}.{kind}"
        expected, actual = normalise(path.read_text(encoding="utf-8") if path.exists() else ""), normalise(output)
        if "\n".join(expected).replace(" ", "") != "\n".join(actual).replace(" ", ""):
            found[kind] = "\n".join(unified_diff(expected, actual, str(path), "Pacekeeper", lineterm="", n=0))
    return found


def _simulate(arguments: list[str]) -> tuple[str, str]:
    out, err = io.StringIO(), io.StringIO()
    with redirect_stdout(out), redirect_stderr(err):
        status = crm_simulate.main(arguments)
    assert status == 0, err.getvalue()
    return out.getvalue(), err.getvalue()


def _lines(text: str) -> list[str]:
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]


def _graph_lines(text: str) -> list[str]:
    """Return a graph's header, actions, edges and triggers, one per line."""
    root = etree.fromstring(text.encode())
    numbers = root.xpath("synapse/action_set/*/@id")
    assert len(numbers) == len(set(numbers)), "two actions have the same ID"
    header = element_facts(etree.Element(root.tag, root.attrib))
    actions, edges = read_graph(text.encode())
    triggers = {f"trigger {action_name(trigger)}" for trigger in root.iterfind("synapse/inputs/trigger/*")}
    return [*sorted(header), *actions, *edges, *sorted(triggers)]
