"""`crm resource secret`: store parameter values in a file on each node instead of in the CIB."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Callable
from functools import partial
from typing import Literal

from msgspec import Struct

from crmd.client import names_server
from crmsh.invocation.cib_selection import reject_on_trial_copy
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.dry_run import dry_run_backend_for
from crmsh.levels.framework.shared_syntax import SECRET_USAGE
from crmsh.levels.setup.remote_administration import ask_secret
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.configuration.change.edit_configuration import read_copy
from manage.resources.secrets.secret_parameters import (
    StoredSecret,
    copy_secrets,
    remove_secret,
    require_primitive,
    set_secret,
    stash_secret,
    store_secret,
)
from manage.resources.secrets.secrets import Delivery, Secret, other_nodes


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
        require_primitive(session.backend, resource)
    if verb not in ("show", "check") and not session.dry_run:
        reject_on_trial_copy(session.backend, "'resource secret'")  # The files belong to the live cluster.
    run(session, Secret(resource, name), arguments[3:])


def follow_rename(session: ShellSession, old: str, new: str, names: list[str]) -> None:
    """Copy the secrets `names` of a renamed primitive to its new ID. Raise Failure or CommandError."""
    backend = dry_run_backend_for(session, session.backend) if session.dry_run else session.backend
    try:
        if names_server():
            raise Failure(exit_codes.ERROR, "secrets can be changed only on a cluster member")
        if not session.dry_run:
            reject_on_trial_copy(backend, "copying a secret")
        deliveries = copy_secrets(backend, old, new, names)
        if failures := [failure for each in deliveries for failure in _failures(session, each)]:
            raise Failure(exit_codes.ERROR, "; ".join(failures))
    except Failure as failure:
        problem = f"the secrets of '{old}' ({', '.join(names)}) cannot be copied to '{new}': {failure.text}"
        command = f"crm resource secret {shlex.quote(new)} set NAME"
        if backend.live and not session.force:  # A file may describe another cluster, and `cib commit` checks a shadow.
            way = f"To rename it anyway, use 'crm -F', and then run '{command}' for each secret."
            raise CommandError(f"'{old}' was not renamed, because {problem}", (way,)) from None
        session.warning(f"{problem}. '{new}' cannot start until you run '{command}' for each secret")
        return
    for name in () if session.dry_run else names:
        remove = f"cibsecret -C delete {shlex.quote(old)} {shlex.quote(name)}"
        session.info(f"the secret '{name}' was copied to '{new}'. After the commit, run '{remove}'")


def _failures(session: ShellSession, delivery: Delivery) -> list[str]:
    """Report the offline nodes, and return the errors of the other nodes."""
    if delivery.offline:
        session.info(delivery.offline_notice)
    return delivery.failures


def _report_delivery(session: ShellSession, of: Secret, stored: StoredSecret) -> None:
    if session.dry_run and stored.is_changed:
        session.info(f"dry run: the value of '{of.name}' would be written to a file on each node")
    for failure in _failures(session, stored.delivery):
        session.error(f"{failure}: that node does not have the new value. Fix the problem, then run 'cibsecret sync'")


def _store(session: ShellSession, of: Secret, words: list[str], *, refers: bool) -> None:
    """Store a value. With `refers`, also set the parameter in the CIB."""
    value = words[0] if words else ask_secret(f"{of.name} of {of.resource}")
    if not value and not words:
        raise CommandError(f"no value was given for '{of.name}': nothing was changed")
    if words and session.is_single and sys.stdin.isatty():
        session.warning(
            "the value was visible in the process list and is in your shell history: to be prompted "
            f"instead, run 'crm resource secret {of.resource} set {shlex.quote(of.name)}'"
        )
    stored = (set_secret if refers else store_secret)(session.backend, of, value, force=session.force)
    _report_delivery(session, of, stored)
    session.report(SecretResult("changed" if stored.is_changed else "unchanged"))
    if stored.is_replaced and not _is_applied_by_monitor(session, of):
        session.info(
            f"the cluster does not detect a changed secret: run 'crm resource restart {of.resource}' to apply it"
        )


def _is_applied_by_monitor(session: ShellSession, of: Secret) -> bool:
    resource = read_copy(session.backend).find(of.resource)
    return resource is not None and (resource.get("provider"), resource.get("type")) == ("pacekeeper", "postgresql")


def _stash(session: ShellSession, of: Secret, _: list[str]) -> None:
    _report_delivery(session, of, stash_secret(session.backend, of, force=session.force))
    if session.backend.live:
        run, name = NodeDirectories.from_environment().run, of.resource
        session.info(
            f"the parameter has changed, so the cluster restarts or reloads {name} if it is running. "
            "Each node now removes the plain-text value from its archived configurations. To remove it "
            f"from {run}/lrmd too, run 'crm resource restart {name}' and 'crm resource refresh {name}'. "
            "Change the password if others could read saved files or backups, because these may still contain it "
            "(see 'crm help secrets')"
        )


def _remove(session: ShellSession, of: Secret, _: list[str], *, unstash: bool) -> None:
    failures = _failures(session, remove_secret(session.backend, of, unstash=unstash, force=session.force))
    if session.dry_run:
        session.info(f"dry run: the secret file for '{of.name}' would be removed from each node")
    for failure in failures:
        session.warning(f"{failure}: the secret file was not removed")
    if failures:
        way = f"fix the problem, then run 'cibsecret -C delete {of.resource} {shlex.quote(of.name)}'"
        raise CommandError(f"the configuration is changed, but the value is still on some nodes: {way}")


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
    "set": partial(_store, refers=True),
    "store": partial(_store, refers=False),
    "stash": _stash,
    "unstash": partial(_remove, unstash=True),
    "delete": partial(_remove, unstash=False),
    "show": _show,
    "check": _check,
}
