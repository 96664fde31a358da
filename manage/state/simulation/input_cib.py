"""Parse, validate and upgrade the input CIB of a simulation into a modifiable tree.

This module imports lxml, which read-only simulations avoid.
"""

from __future__ import annotations

from cib.errors import CibError
from cib.schema import validate_root
from cib.tree.source_positions import located
from cib.tree.xml import Element, add_element, parse_cib
from cib.upgrade.in_memory_upgrade import upgrade_with_status
from ipc import exit_codes
from ipc.tool_error import Failure

_SHOWN_MAX = 20
"""The maximum number of validation errors to show."""
_NO_VALIDATION = (
    'Schema validation of configuration is disabled (support for validate-with set to "none" is deprecated and '
    "will be removed in a future release)"
)


def read_document(name: str, data: bytes) -> tuple[Element, list[str]]:
    """Return the upgraded `cib` element and any warnings. `name` identifies the source in messages.

    Raises Failure if the CIB is invalid.
    """
    root = parse_cib(data, name)
    reports = validate_root(root)
    errors = [report for report in reports if report.severity == "error"]
    if errors:
        sentences = [report.sentence() for report in located(errors[:_SHOWN_MAX], root, data, name)]
        if len(errors) > _SHOWN_MAX:
            sentences.append(f"and {len(errors) - _SHOWN_MAX} more")
        raise Failure(exit_codes.CONFIG, f"{name} is not a valid configuration", tuple(sentences))
    warnings = [_NO_VALIDATION] if root.get("validate-with") == "none" else []
    try:
        root, changes = upgrade_with_status(root)
    except CibError as error:
        raise Failure(error.rc, f"{name}: {error.text}", error.details) from None
    warnings += [report.sentence() for report in changes]
    if root.find("status") is None:
        add_element(root, "status")
    return root, warnings
