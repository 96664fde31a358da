"""Checks the recipes that need kernel support for NFS, DRBD or IPVS, without starting a cluster.

The NFS and DRBD pages must have the same commands as the wizards, which the tests on emulated machines run.
"""

from pathlib import Path

from tests.lab.wizard_pages import page
from tests.manual import Block, block
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


def words(*scripts: str) -> list[str]:
    """Return the words of shell scripts, ignoring line continuations and chaining."""
    return [word for script in scripts for word in script.split() if word not in ("\\", "&&")]


def assert_same_as_wizard(examples: list[Block], wizard: str, *optional_parameters: str) -> None:
    expected = page(wizard, *optional_parameters)
    preparation = [commands for _, commands in expected.steps]
    assert words(*(each.text for each in examples)) == words(*preparation, expected.command)


def test_the_nfs_page_has_the_commands_of_the_wizard() -> None:
    assert_same_as_wizard([block("nfs.md", "stop the NFS server"), block("nfs.md", "run the wizard")], "nfsserver")


def test_the_drbd_page_has_the_commands_of_the_wizard() -> None:
    examples = [block("drbd.md", "run the wizard without `disk`")]
    assert_same_as_wizard(examples, "drbd", "filesystem:directory", "filesystem:fstype")


def test_the_drbd_constraints_and_the_ipvs_group_are_valid(tmp_path: Path) -> None:
    cib, examples = tmp_path / "cib.xml", tmp_path / "examples.crm"
    cib.write_text(TWO_NODES)
    examples.write_text(
        "primitive drbd-data-fs ocf:pacekeeper:Dummy\n"
        + block("drbd.md", "add two constraints").text
        + block("load-balancers.md", "## IPVS").text
    )
    assert run(cib, f"configure load update {examples}").err == ""
    assert all(f'id="{name}"' in cib.read_text() for name in ("site-with-data", "data-before-site", "balancer"))
