"""Checks a node's configuration files for errors before the node starts."""

from cib.disk.startup_recovery import file_errors
from cib.document import Document
from cib.errors import CibError
from cib.schema import validate
from crmd.classic_import.import_plan import ImportPlan
from crmd.classic_import.input_files import HaCfUnusable, read_ha_cf_in_subprocess, read_plan
from crmd.classic_import.to_cib import ImportRefused, describe
from ipc.files.node_directories import NodeDirectories


class UnusableConfiguration(ValueError):
    """Raised if the configuration files are invalid. `lines` has one message per problem."""

    def __init__(self, lines: list[str]) -> None:
        super().__init__("\n".join(lines))
        self.lines = tuple(lines)


def problems(directories: NodeDirectories, node: str) -> list[str]:
    """Return all errors in ha.cf, haresources and cib.xml, each with its file name and line number."""
    found: list[str] = []
    try:
        plan_of(directories, node)
    except UnusableConfiguration as error:
        found += error.lines
    return found + cib_problems(directories)


def preview(directories: NodeDirectories, node: str) -> tuple[list[str], tuple[str, ...]]:
    """Return the configuration that the cluster would import from haresources at its first start, in crm syntax, along
    with any warnings.

    Raise `UnusableConfiguration` if the files are invalid.
    """
    plan = plan_of(directories, node)
    if plan is None:
        return [], (f"{directories.config / 'haresources'}: no resources to import",)
    return describe(plan), plan.warnings


def plan_of(directories: NodeDirectories, node: str) -> ImportPlan | None:
    """Return the configuration to import from haresources, or None if there is no haresources file.

    Raise `UnusableConfiguration` if the files are invalid.
    """
    try:
        return read_plan(directories.config, read_ha_cf_in_subprocess(directories.config, node))
    except (HaCfUnusable, ImportRefused) as error:
        raise UnusableConfiguration(str(error).splitlines()) from error


def cib_problems(directories: NodeDirectories) -> list[str]:
    """Return all errors in cib.xml, each with its file name and line number."""
    path = directories.cib / "cib.xml"
    try:
        content = path.read_bytes()
        document = Document.from_bytes(content, str(path))
    except FileNotFoundError:
        return []
    except OSError as error:
        return [f"{path}: cannot be read: {error.strerror}"]
    except CibError as error:
        return [error.text, *error.details]
    return [report.sentence() for report in file_errors(document, content, validate, str(path))]
