"""`crm resource param`, `meta` and `utilization`, which set, delete or show one value."""

from __future__ import annotations

from collections.abc import Callable

from crmsh.levels.framework.autocommit import edit_and_report
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import name_interruptions
from crmsh.levels.framework.json_documents import Value
from crmsh.levels.framework.stray_arguments import reject_stray
from ipc import exit_codes
from ipc.access.secret_masking import shown
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.change.review import Review
from manage.configuration.change.single_value import check_parameters
from manage.configuration.checks.verify import verify
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import (
    Written,
    delete_parameter,
    find_resource,
    get_parameter,
    set_parameter,
)
from manage.resources.replication.postgresql_settings import merged_settings


def _value_command(tag: str) -> Callable[[ShellSession, list[str]], None]:
    def run(session: ShellSession, arguments: list[str]) -> None:
        resource, verb, name = arguments[:3]
        if verb == "show":
            reject_stray(session, arguments[3:])
            value = get_parameter(find_resource(read_copy(session.backend), resource), tag, name)
            if value is None:
                session.info(f"'{name}' is not set directly on '{resource}'")
            session.report(Value(value), value or "")
            return
        has_value = verb == "set" or (verb, tag) == ("merge", "instance_attributes")
        if not (has_value or verb == "delete") or has_value != (len(arguments) == 4):
            raise CommandError("expected: RSC set NAME VALUE, RSC delete NAME or RSC show NAME")

        def change(copy: WorkingCopy) -> list[str]:
            element = find_resource(copy, resource)
            if verb == "delete":
                written = delete_parameter(copy, element, tag, name)
                if written is not None:
                    done.append(f"Deleted '{resource}' option: id={written.pair_id} name={name}")
            else:
                value = arguments[3] if verb == "set" else merged_settings(element, name, arguments[3])
                written = set_parameter(copy, element, tag, name, value)
                _validate_value(session, copy, written)
                done.append(set_sentence(written))
            if session.backend.live or tag == "instance_attributes":
                force = session.force or not session.backend.live
                for sentence in check_parameters(copy, session.backend, force=force):
                    session.warning(sentence)
            committed[:] = [copy]
            return []

        done: list[str] = []
        committed: list[WorkingCopy] = []
        edit_and_report(session, change)
        session.out("\n".join(done))
        name_interruptions(session, Review(committed[0], session.backend))

    return run


def _validate_value(session: ShellSession, copy: WorkingCopy, written: Written) -> None:
    """Check a newly set resource value.

    If it is invalid, so that the cluster would ignore it, raise ActionError. With -F, print a warning instead.
    `check_parameters` prints that warning for a live cluster.
    """
    for report in verify(copy.document):
        if report.id == written.pair_id and report.severity == "error" and not session.force:
            raise ActionError(exit_codes.CONFIG, f"'{written.resource}': {report.text}")
        if report.id == written.pair_id and not session.backend.live:
            session.warning(f"'{written.resource}': {report.text}")


def set_sentence(written: Written) -> str:
    """Return the confirmation that Pacemaker's crm_resource prints after setting a value, without secrets."""
    inside = f" set={written.set_id}" if written.made else ""
    value = shown(written.name, written.value)
    return f"Set '{written.resource}' option: id={written.pair_id}{inside} name={written.name} value={value}"


param = _value_command("instance_attributes")
meta = _value_command("meta_attributes")
utilization = _value_command("utilization")
