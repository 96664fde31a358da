"""`crm resource secret`: store parameter values in a file on each node instead of in the CIB."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Callable
from typing import Literal

from msgspec import Struct

from crmsh.invocation.cib_selection import reject_on_trial_copy
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.shared_syntax import SECRET_USAGE
from crmsh.levels.setup.remote_administration import ask_secret
from ipc.access.secret_files import MARK
from ipc.files.node_directories import NodeDirectories
from manage.actions.edit_configuration import ActionError, edit, read_copy
from manage.actions.resource_parameters import delete_parameter, find_resource, get_parameter, set_parameter
from manage.actions.secrets import Delivery, Secret, other_nodes
from manage.configuration.working_copy import WorkingCopy

_TAG = "instance_attributes"


class SecretResult(Struct, frozen=True):
    """The result of `crm resource secret` with the subcommand `set` or `store`."""

    result: Literal["changed", "unchanged"]


class SecretValue(Struct, frozen=True):
    """The value of a secret on this node."""

    value: str


class SecretComparison(Struct, frozen=True):
    """The result of comparing this node's value of a secret resource parameter with the other nodes' values."""

    identical: dict[str, bool]
    """For each other node, whether it is known to have the same value."""


def secret(session: ShellSession, arguments: list[str]) -> None:
    """Run a `secret` subcommand: set, store, stash, unstash, delete, show or check."""
    resource, verb, name = arguments[:3]
    run = _VERBS.get(verb)
    if run is None or (len(arguments) == 4 and verb != "set"):
        raise CommandError(f"usage: {SECRET_USAGE}")
    if verb != "store":
        _require_primitive(session, resource)
    run(session, Secret(resource, name), arguments[3:])


def _require_primitive(session: ShellSession, resource: str) -> None:
    try:
        if find_resource(read_copy(session.backend), resource).tag not in ("primitive", "template"):
            raise CommandError(f"'{resource}' is not a primitive, so it has no agent parameters")
    except ActionError as error:
        raise CommandError(error.text, rc=error.rc) from None


def _failures(session: ShellSession, delivery: Delivery) -> list[str]:
    """Report the offline nodes, and return the errors of the other nodes."""
    if delivery.offline:
        session.info(delivery.offline_notice)
    return delivery.failures


def _in_cib(session: ShellSession, of: Secret) -> str | None:
    return get_parameter(find_resource(read_copy(session.backend), of.resource), _TAG, of.name)


def _write(session: ShellSession, of: Secret, value: str | None) -> None:
    """Set the parameter in the CIB, or delete it if `value` is None."""

    def change(copy: WorkingCopy) -> None:
        element = find_resource(copy, of.resource)
        if value is None:
            delete_parameter(copy, element, _TAG, of.name)
        else:
            set_parameter(copy, element, _TAG, of.name, value, join=True)

    edit(session.backend, change, session.force)


def _may_change_files(session: ShellSession, instead: str) -> bool:
    """Return whether the files that store resource secrets may be changed.

    In a dry run, print the message `instead` and return False. Raise Failure if the session uses a shadow CIB or
    another copy, because changing the files would affect the live cluster.
    """
    if session.dry_run:
        session.info(instead)
        return False
    reject_on_trial_copy(session.backend, "'resource secret'")
    return True


def _distribute(session: ShellSession, of: Secret, value: str) -> None:
    """Write a secret parameter's value to its file on every online node.

    Call this before the CIB refers to the secret. Report an error for each node where the write fails.
    """
    if not _may_change_files(session, f"dry run: the value of '{of.name}' would be written to a file on each node"):
        return
    for failure in _failures(session, of.write(value, other_nodes(session.backend))):
        session.error(f"{failure}: that node does not have the new value. Fix the problem, then run 'cibsecret sync'")


def _store(session: ShellSession, of: Secret, words: list[str]) -> None:
    """Write the secret files. The resource need not exist yet."""
    if not session.dry_run:
        reject_on_trial_copy(session.backend, "'resource secret'")
    value = words[0] if words else ask_secret(f"{of.name} of {of.resource}")
    if not value and not words:
        raise CommandError(f"no value was given for '{of.name}': nothing was changed")
    if words and session.is_single and sys.stdin.isatty():
        session.warning(
            "the value was visible in the process list and is in your shell history: to be prompted "
            f"instead, run 'crm resource secret {of.resource} set {shlex.quote(of.name)}'"
        )
    is_same, is_replaced = of.has_value(value, other_nodes(session.backend)), os.path.exists(of.path)
    if not (is_same and session.dry_run):
        _distribute(session, of, value)  # Even an unchanged value must replace the value of an offline node.
    session.report(SecretResult("unchanged" if is_same else "changed"))
    if is_replaced and not is_same:
        session.info(
            f"the cluster does not detect a changed secret: run 'crm resource restart {of.resource}' to apply it"
        )


def _set(session: ShellSession, of: Secret, words: list[str]) -> None:
    _store(session, of, words)
    if _in_cib(session, of) != MARK:
        _write(session, of, MARK)
        session.report(SecretResult("changed"))


def _stash(session: ShellSession, of: Secret, _: list[str]) -> None:
    value = _in_cib(session, of)
    if value is None:
        raise CommandError(f"'{of.resource}' has no parameter '{of.name}'")
    if value == MARK:
        raise CommandError(f"'{of.name}' is already stored as a secret")
    _distribute(session, of, value)
    _write(session, of, MARK)
    if session.backend.live:
        run, name = NodeDirectories.from_environment().run, of.resource
        session.info(
            "each node now removes the plain-text value from its archived configurations. To remove it "
            f"from {run}/lrmd too, run 'crm resource restart {name}' and 'crm resource refresh {name}'. "
            "Change the password if others could read saved files, backups or nodes running version "
            "0.1.0, because these may still contain it (see 'crm help secrets')"
        )


def _unstash(session: ShellSession, of: Secret, _: list[str]) -> None:
    if _in_cib(session, of) != MARK:
        raise CommandError(f"'{of.name}' is not stored as a secret")
    _remove_files(session, of, of.read())


def _delete(session: ShellSession, of: Secret, _: list[str]) -> None:
    if _in_cib(session, of) != MARK:
        raise CommandError(
            f"'{of.name}' is not stored as a secret: run 'crm resource param {of.resource} delete "
            f"{shlex.quote(of.name)}' "
            "to delete it"
        )
    _remove_files(session, of, None)


def _remove_files(session: ShellSession, of: Secret, value: str | None) -> None:
    """Stop storing a parameter as a secret.

    Set it to `value` in the CIB (None deletes it), then remove its secret file from every node. Raise CommandError if a
    file cannot be removed.
    """
    removes = _may_change_files(session, f"dry run: the secret file for '{of.name}' would be removed from each node")
    if removes:
        _refuse_unpermitted(of)
    _write(session, of, value)
    failures = _failures(session, of.remove(other_nodes(session.backend))) if removes else []
    for failure in failures:
        session.warning(f"{failure}: the secret file was not removed")
    if failures:
        way = f"fix the problem, then run 'cibsecret -C delete {of.resource} {shlex.quote(of.name)}'"
        raise CommandError(f"the configuration is changed, but the value is still on some nodes: {way}")


def _refuse_unpermitted(of: Secret) -> None:
    """Raise CommandError if the user cannot remove the local secret file. Call this before changing the CIB."""
    try:
        os.stat(of.path)
    except FileNotFoundError:
        return
    except PermissionError:
        pass
    if not os.access(os.path.dirname(of.path), os.W_OK | os.X_OK):
        raise CommandError(f"only root can remove {of.path}: nothing was changed")


def _show(session: ShellSession, of: Secret, _: list[str]) -> None:
    value = of.read()
    session.report(SecretValue(value), value)


def _check(session: ShellSession, of: Secret, _: list[str]) -> None:
    found = of.compare(other_nodes(session.backend))
    session.report(SecretComparison({node: not wrong for node, wrong in found.items()}))
    for node, wrong in found.items():
        session.out(f"{node}: {wrong or 'identical'}")
    if any(found.values()):
        raise CommandError(
            f"the secret is not the same on all nodes: run 'crm resource secret {of.resource} set "
            f"{shlex.quote(of.name)}'"
        )


_VERBS: dict[str, Callable[[ShellSession, Secret, list[str]], None]] = {
    "set": _set,
    "store": _store,
    "stash": _stash,
    "unstash": _unstash,
    "delete": _delete,
    "show": _show,
    "check": _check,
}
