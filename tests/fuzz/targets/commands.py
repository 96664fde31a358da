"""Fuzz targets for command lines, run against a CIB file."""

import io
import os
import shlex
from contextlib import redirect_stderr, redirect_stdout
from importlib import import_module
from types import SimpleNamespace
from unittest.mock import patch

from tests.fuzz.target import fresh, seed, target, text

TOOLS = (
    "attrd_updater", "cibadmin", "crm_attribute", "crm_diff", "crm_error", "crm_mon", "crm_node", "crm_resource",
    "crm_rule", "crm_shadow", "crm_simulate", "crm_ticket", "crm_verify", "crmadmin", "iso8601", "stonith_admin",
)  # fmt: skip


def _stream(data=b""):
    return io.TextIOWrapper(io.BytesIO(data), "utf-8", "surrogateescape")


def _call(main, words, standard_input, scratch, document):
    """It ends with an exit code, and leaves a CIB that can be read."""
    from cib.document import Document

    (file := fresh(scratch) / "cib.xml").write_bytes(document)
    os.chdir(file.parent)
    with (
        patch.dict(os.environ, CIB_file=str(file)),
        patch("sys.stdin", _stream(standard_input)),
        redirect_stdout(_stream()),
        redirect_stderr(io.StringIO()),
    ):
        assert 0 <= main(words) < 256
    if file.exists() and not any("cib.xml" in each for each in (*words, text(standard_input))):
        Document.from_bytes(file.read_bytes())


def _commands():
    from crmsh.levels.root import LEVEL
    from tests.property.crmsh.test_random_input import examples

    return sorted({line.encode() for line in examples(LEVEL)})


@target(made=_commands)
def shell(data, scratch):
    """Lines for `crm`, and the first half of them for completion."""
    from crmsh.levels.framework import internal_errors
    from crmsh.shell import crm
    from tests.unit.crmsh.samples import TWO_NODES

    def fail(session, line, error):
        raise error

    def main(words):
        crm.main(["--compgen", "0", f"crm {text(data[: len(data) // 2])}".replace("\0", "")])
        return crm.main(words)

    with patch.object(internal_errors, "report_unexpected", fail):
        _call(main, [], data, scratch, TWO_NODES.encode())


def _options():
    yield from seed("tools/lines").splitlines()
    for name in TOOLS:
        module = import_module(f"crmsh.tools.{'crm_simulate_arguments' if name == 'crm_simulate' else name}")
        for option in getattr(module, "TOOL", SimpleNamespace(options=())).options:
            yield f"{name} {option.names[-1]}{' a' * bool(option.metavar)}".encode()


@target(made=_options)
def tools(data, scratch):
    """A command line, and behind it the standard input."""
    line, _, standard_input = data.partition(b"\n")
    try:
        name, *words = shlex.split(os.fsdecode(line))
    except ValueError:
        return
    if name in TOOLS and b"\0" not in line and b"--rep" not in line:  # --repeat takes as long as it is told to
        once = ["-1"] * (name == "crm_mon")
        main = import_module(f"crmsh.tools.{name}").main
        _call(main, [*once, *words], standard_input, scratch, seed("cib/cluster.xml"))
