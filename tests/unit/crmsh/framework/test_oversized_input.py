"""Every command that reads a file or standard input rejects oversized input, and names the limit."""

import bz2
import io
import re
import sys
import tarfile
import tracemalloc
from importlib import import_module
from pathlib import Path

import pytest

from bench.generated import cluster
from cib.errors import ParseError
from cib.tree.xml import MalformedXml, parse, parse_xml
from crmsh.invocation.tool_runner import Tool
from crmsh.levels.framework.help import level_path, levels_below
from crmsh.levels.root import LEVEL
from ipc.files.limited_reading import InputTooLarge, read_limited
from ipc.size_limits import DOCUMENT_VARIABLE, MIB
from ipc.tool_error import Failure
from manage.common.compression import packed, read_file
from manage.installation.commands import COMMANDS
from manage.state.history import log_locations

READ_A_FILE = (
    "cibadmin --xml-file FILE --replace",
    "crm --file FILE",
    "crm cib import FILE copy",
    "crm cibstatus load FILE",
    "crm cluster copy FILE",
    "crm cluster diff FILE",
    "crm cluster remote trust root FILE",
    "crm cluster restore FILE",
    "crm configure apply FILE",
    "crm configure import FILE",
    "crm configure load update FILE",
    "crm console FILE",
    "crm console certificate FILE",
    "crm_diff --new FILE -o cib.xml",
    "crm_diff --original FILE -n cib.xml",
    "crm_diff --patch FILE -o cib.xml",
    "crm_mon --xml-file FILE -1",
    "crm_resource --xml-file FILE --list",
    "crm_simulate --xml-file FILE",
    "crm_ticket --xml-file FILE --info",
    "crm_verify --xml-file FILE",
)
READ_STANDARD_INPUT = (
    "cibadmin --replace -p",
    "crm -f -",
    "crm configure",
    "crm configure apply -",
    "crm configure import -",
    "crm configure load update -",
    "crm_diff -o cib.xml --stdin",
    "crm_mon -1 -x -",
    "crm_rule --check -r rule -X -",
    "crm_simulate -p",
    "crm_verify -p",
)
EXEMPT = re.compile(
    r"\S+ --(output-to|as-html|pid-file|external-agent|save-\w+|logfile)|corosync-cmapctl -p"
    r"|crm (\w+ (save|graph)|cluster (backup|join)|history source|ra test|cib (apply|discard)-edit)"
)
"""Matches the commands that write, execute, stream or only name their file. The join token has its own test."""


@pytest.fixture
def output_of(tmp_path, monkeypatch, capfd):
    """Return a function that runs a command, asserts that it fails without changing the CIB, and returns its output."""
    monkeypatch.chdir(tmp_path)
    Path("cib.xml").write_text(cluster(1, 2))
    for name, value in {
        "CIB_file": "cib.xml",
        "HOME": tmp_path,
        "PATH": tmp_path,
        "CIB_shadow_dir": tmp_path,
        DOCUMENT_VARIABLE: 1,
    }.items():
        monkeypatch.setenv(name, str(value))

    def run(line):
        name, *arguments = line.split()
        module, function = (COMMANDS | {"crm_simulate": "crmsh.tools.crm_simulate:main"})[name].split(":")
        assert getattr(import_module(module), function)(arguments)
        assert Path("cib.xml").read_text() == cluster(1, 2)
        return "".join(capfd.readouterr())

    return run


def sparse_file(path):
    with open(path, "wb") as file:
        file.write(b"<cib")
        file.truncate(300 * MIB)
    return path


@pytest.mark.slow
@pytest.mark.parametrize("line", READ_A_FILE)
def test_oversized_file_is_rejected(output_of, monkeypatch, line):
    if "restore" in line:
        monkeypatch.delenv("CIB_file")
    assert re.search(
        r"big.* (exceeds the limit of|is larger than) \d", output_of(line.replace("FILE", sparse_file("big")))
    )


@pytest.mark.slow
@pytest.mark.parametrize("line", READ_STANDARD_INPUT)
def test_oversized_standard_input_is_not_read_to_its_end(output_of, monkeypatch, line):
    pipe = io.BytesIO(bytes(9 * MIB))
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(pipe))

    assert re.search(r"(exceeds the limit of|is larger than) \d", output_of(line))
    assert pipe.read(1)


@pytest.mark.slow
def test_every_file_argument_is_covered():
    found = {
        " ".join(["crm", *level_path(level), command.name])
        for level in levels_below(LEVEL)
        for command in level.commands.values()
        if "FILE" in command.usage or "file" in command.arguments
    }
    for module in {entry.partition(":")[0] for entry in COMMANDS.values()} | {"crmsh.tools.crm_simulate_arguments"}:
        tools = [each for each in vars(import_module(module)).values() if isinstance(each, Tool)]
        found |= {f"{tool.name} {each.names[-1]}" for tool in tools for each in tool.options if each.metavar == "FILE"}
    reading = {each for each in found if not EXEMPT.fullmatch(each)}

    assert len(reading) > 15
    assert {each for each in reading if not any(line.startswith(each) for line in READ_A_FILE)} == set()


def test_oversized_regular_file_is_not_read(tmp_path):
    with open(sparse_file(tmp_path / "big"), "rb") as file:
        with pytest.raises(InputTooLarge, match="limit of 2 MiB"):
            read_limited(file, "big", 2 * MIB)
        assert file.tell() == 0


@pytest.mark.parametrize("suffix", ["", ".gz", ".bz2", ".xz"])
def test_limit_is_exact_and_applies_after_decompression(tmp_path, suffix):
    path = tmp_path / f"file{suffix}"
    path.write_bytes(packed(bytes(1000), path.name))

    assert read_file(str(path), 1000) == bytes(1000)
    with pytest.raises(Failure, match="limit of 999 bytes"):
        read_file(str(path), 999)


def test_oversized_report_is_rejected_before_it_is_decompressed(tmp_path, monkeypatch):
    monkeypatch.setattr(log_locations, "UNPACKED_BYTES_MAX", MIB)
    header = tarfile.TarInfo("node/ha-log")
    header.size = 8 * MIB
    (tmp_path / "report").write_bytes(bz2.compress(header.tobuf() + bytes(header.size), 1))
    tracemalloc.start()
    try:
        with pytest.raises(Failure, match="contents exceed"):
            log_locations.unpack(tmp_path / "report", tmp_path)
        assert tracemalloc.get_traced_memory()[1] < header.size / 2
    finally:
        tracemalloc.stop()


def test_deep_xml_is_reported_without_parser_options():
    deep = b"<a>" * 3000
    with pytest.raises(ParseError, match=r"nested deeper than 200$"):
        parse(deep)
    with pytest.raises(MalformedXml) as error:
        parse_xml(deep)
    assert "XML_PARSE_HUGE" not in str(error.value)
