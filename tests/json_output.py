"""Checks the output of `crm --json` against the documented types."""

import json

import msgspec

from crmsh.invocation.json_output import Outcome
from crmsh.shell.dry_run_report import DryRun
from docs.json_catalogue import documents


def checked(line: str, output: str) -> dict:
    """Return a reporting command's output, after checking that it consists of the command's documents."""
    found = json.loads(output)
    (kinds,) = (kinds for command, kinds in documents().items() if f"{line} ".startswith(f"{command} "))
    common = {*Outcome.__struct_fields__, *DryRun.__struct_fields__}
    documented, errors = set(), []
    for kind, condition in kinds.items():
        try:
            msgspec.convert(found, kind, dec_hook=lambda kind, value: value if kind is object else kind(value))
            documented.update(kind.__struct_encode_fields__)
        except msgspec.ValidationError as error:
            if not condition:
                raise AssertionError((line, found)) from error
            errors.append(error)
    assert set() < found.keys() - common <= documented, (line, errors, found)
    return found
