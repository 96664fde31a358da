"""The manual's examples can be pasted, and a lab test runs every procedure that changes a machine."""

import ast
import re
import subprocess
from collections.abc import Iterator

import pytest

from tests import manual
from tests.manual import ROOT, Block, all_blocks, block

_PROGRAMS = (
    "apt apt-get chmod chown cp dnf dpkg hostnamectl install ip ln mkdir mkfs modprobe mount mv pip "
    "python3 reboot rm runuser scp sed ssh systemctl tar tee touch useradd usermod"
)
CHANGES_A_MACHINE = re.compile(
    rf"(^ *|[;|&] )(({'|'.join(_PROGRAMS.split())}) |/\S*bin/|(cat|echo|printf) .*>"
    r"|pacekeeper (install|uninstall|place|take-back)"
    r"|(pacekeeper )?heartbeat (start|stop|restart|reload|arbiter)"
    r"|(pacekeeper )?crm (-\S+ )*(sbd (device|configure|purge)|console (enable|disable)|cluster (init|add|join|adopt"
    r"|engine |leave|remove|address|start|stop|restart|enable|disable|backup|restore|copy|rotate-key|remote enable"
    r"|fence-setup |fence-test --reset|timing set)))"
)
NOT_RUN = {
    ("sbd.md", "crm sbd device add /dev/disk/by-id/scsi-1-part1"),
}
"""The procedures that no test runs, by page and first words. Do not add to this list."""


def taken_by_tests() -> Iterator[Block]:
    for path in sorted((ROOT / "tests/lab").rglob("*.py")):
        source = path.read_text(encoding="utf-8")
        for call in ast.walk(ast.parse(source)) if "tests.manual" in source else ():
            if isinstance(call, ast.Call) and ast.unparse(call.func) in ("block", "manual.block"):
                yield block(*map(ast.literal_eval, call.args))
            match call:  # `replacing` fails if the block no longer contains an example value
                case ast.Call(ast.Attribute(ast.Call(ast.Name("block"), arguments), "replacing"), [ast.Dict(keys)]):
                    examples = {key.value: "" for key in keys if isinstance(key, ast.Constant)}
                    block(*map(ast.literal_eval, arguments)).replacing(examples)


def shell_blocks() -> list[Block]:
    return [each for each in all_blocks() if each.language == "sh"]


def procedures() -> list[Block]:
    return [each for each in shell_blocks() if any(map(CHANGES_A_MACHINE.search, each.text.splitlines()))]


def test_every_block_is_fenced_and_names_its_language() -> None:
    languages = {"sh", "crm", "text", "xml", "json", "yaml", "ini", "python"}
    assert [(each.page, each.line) for each in all_blocks() if each.language not in languages] == []


def test_shell_blocks_are_valid_shell() -> None:
    for each in shell_blocks():
        done = subprocess.run(["bash", "-n"], input=each.text, capture_output=True, text=True, check=False)
        assert (done.returncode, done.stderr) == (0, ""), f"{each.page}:{each.line}"


def test_no_command_is_followed_by_prose_without_a_comment_sign() -> None:
    lines = [command.splitlines()[0] for each in shell_blocks() for command in each.commands]
    assert [line for line in lines if re.search(r"\S {2,}[^#\s]", line)] == []


def test_destructive_steps_do_not_run_after_a_failed_step() -> None:
    """A destructive command is either first in its block or chained to all earlier commands with `&&`."""
    destructive = re.compile(r"(?m)(^ *|&& )(rm|mkfs\S*|dd|wipefs|drbdadm .*(create-md|--force|--discard\S*)) ")
    assert [command for each in shell_blocks() for command in each.commands[1:] if destructive.search(command)] == []


def test_no_page_gains_a_procedure_that_no_test_runs() -> None:
    taken = set(taken_by_tests())
    left = [
        f"{each.page}:{each.line}: {each.commands[0]}"
        for each in procedures()
        if each not in taken and (each.page, " ".join(each.commands[0].split()[:5])) not in NOT_RUN
    ]
    assert left == [], "a lab test must run each of these blocks with tests.manual.block"


@pytest.mark.parametrize(
    ("line", "changes"),
    [
        ("systemctl disable --now redis-server", True),
        ("cd /etc; sed -i s/a/b/ file", True),
        ("/opt/pacekeeper/bin/pip install .", True),
        ("crm -F cluster remove n3", True),
        ("cat >>/etc/redis/redis.conf <<'END'", True),
        ("crm cluster health; echo $?", False),
        ("crm configure primitive ip IPaddr2 ip=192.0.2.1", False),
        ("deadtime 10", False),
    ],
)
def test_what_counts_as_changing_a_machine(line: str, changes: bool) -> None:
    assert bool(CHANGES_A_MACHINE.search(line)) == changes


def test_blocks_are_split_into_commands(tmp_path, monkeypatch) -> None:
    first = "```sh\n# A comment\nfirst n1 n10\n\nsecond \\\n  n1 &&\n  third\n```\n"
    second = "```sh\ncat >file <<'END'\n# kept\nEND\nlast\n```\n"
    (tmp_path / "page.md").write_text(f"# Title\n{first}\nThen, in\nwords:\n\n{second}")
    monkeypatch.setattr(manual, "PAGES", tmp_path)
    commands = block("page.md", "# Title").replacing({"n1": "a"}).commands
    assert commands == ["first a n10", "second \\\n  a &&\n  third"]
    assert block("page.md", "in words").commands == ["cat >file <<'END'\n# kept\nEND", "last"]
    with pytest.raises(AssertionError, match="has 'elsewhere' 0 times"):
        block("page.md", "elsewhere")
