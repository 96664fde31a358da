"""Every procedure of the manual that changes a machine is taken from its page by a test, or named here."""

import ast
import re
from collections.abc import Iterator

import pytest

from tests import manual
from tests.manual import PAGES, ROOT, Block, block, blocks

_PROGRAMS = (
    "apt apt-get chmod chown cp dnf dpkg hostnamectl install ip ln mkdir mkfs modprobe mount mv pip "
    "python3 reboot rm runuser scp sed ssh systemctl tar tee touch useradd usermod"
)
CHANGES_A_MACHINE = re.compile(
    rf"(^|[;|&] )(({'|'.join(_PROGRAMS.split())}) |/\S*bin/|(cat|echo|printf) .*>"
    r"|pacekeeper (install|uninstall|place|take-back)"
    r"|(pacekeeper )?heartbeat (start|stop|restart|reload|arbiter)"
    r"|(pacekeeper )?crm (-\S+ )*(sbd (device|configure|purge)|console (enable|disable)|cluster (init|add|join|adopt"
    r"|engine |leave|remove|address|start|stop|restart|enable|disable|backup|restore|copy|rotate-key|remote enable"
    r"|fence-setup |fence-test --reset|timing set)))"
)
NOT_RUN = {
    ("fencing.md", "crm sbd device add /dev/disk/by-id/scsi-1-part1"),
}
"""By page and first words: procedures that no test takes from their page. This may only get shorter."""


def taken_by_tests() -> Iterator[Block]:
    for path in sorted((ROOT / "tests/lab").rglob("*.py")):
        source = path.read_text(encoding="utf-8")
        for call in ast.walk(ast.parse(source)) if "tests.manual" in source else ():
            if isinstance(call, ast.Call) and ast.unparse(call.func) in ("block", "manual.block"):
                yield block(*map(ast.literal_eval, call.args))


def procedures() -> Iterator[Block]:
    for page in ("README.md", *sorted(path.name for path in PAGES.glob("*.md"))):
        yield from (each for each in blocks(page) if any(map(CHANGES_A_MACHINE.search, each.text.splitlines())))


def test_no_page_gains_a_procedure_that_no_test_runs() -> None:
    taken = set(taken_by_tests())
    left = [
        f"{each.page}:{each.line}: {each.commands[0]}"
        for each in procedures()
        if each not in taken and (each.page, " ".join(each.commands[0].split()[:5])) not in NOT_RUN
    ]
    assert left == [], "a test of tests/lab has to take each of these with tests.manual.block, and run it"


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


def test_commands_are_read_as_a_person_reads_them(tmp_path, monkeypatch) -> None:
    page = "# Title\n    first n1 n10      a remark\n    second \\\n        n1\n\nThen, in\nwords:\n\n"
    (tmp_path / "page.md").write_text(f"{page}    cat >file <<'END'\n    two  blanks\n    END\n    last\n")
    monkeypatch.setattr(manual, "PAGES", tmp_path)
    assert block("page.md", "# Title").replacing({"n1": "a"}).commands == ["first a n10", "second \\\n    a"]
    assert block("page.md", "in words").commands == ["cat >file <<'END'\ntwo  blanks\nEND", "last"]
    with pytest.raises(AssertionError, match="has 'elsewhere' 0 times"):
        block("page.md", "elsewhere")
