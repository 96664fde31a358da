"""Checks the documentation on a node that has the Debian package or the RPM."""

from collections.abc import Callable

from manage.installation.commands import COMMANDS, DAEMONS
from tests.manual import PAGES, ROOT


def assert_documentation_is_installed(shell: Callable[[str], str]) -> None:
    """Check the manual, alert scripts and man pages. `shell` runs a command on the node and returns its output."""
    manual = "/usr/share/doc/pacekeeper/manual"
    assert set(shell(f"cd {manual} && ls *.md").split()) == {page.name for page in PAGES.glob("*.md")}
    title = (PAGES / "tutorial.md").read_text(encoding="utf-8").splitlines()[0].removeprefix("# ")
    assert title in shell("crm help manual tutorial")

    scripts = shell("find /usr/share/pacekeeper/alerts/ -type f -perm -555 -printf '%f '").split()
    assert set(scripts) == {script.name for script in (ROOT / "examples/alerts").iterdir()}
    monitoring = shell("ls /usr/share/pacekeeper/monitoring/").split()
    assert set(monitoring) == {file.name for file in (ROOT / "examples/monitoring").iterdir()}

    pages = ["man5/ha.cf.5", *(f"man8/{name}.8" for name in ("pacekeeper", *COMMANDS.keys() - DAEMONS.keys()))]
    report_missing = "zcat /usr/share/man/$page.gz | grep -qi '^.TH.*pacekeeper' || echo $page"
    assert shell(f"for page in {' '.join(pages)}; do {report_missing}; done") == ""
