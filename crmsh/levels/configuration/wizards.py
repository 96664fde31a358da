"""The `script` level: wizards that generate a verified configuration from a few parameters."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec import Struct, to_builtins

from crmsh.levels.configuration.change_review import plan_as_comments
from crmsh.levels.configuration.commit_dialogue import ShellDialogue, print_problems
from crmsh.levels.configuration.configure_commit import commit_generated, review_pending
from crmsh.levels.configuration.generated_configuration import generated_configuration
from crmsh.levels.framework.command_framework import (
    Cancelled,
    Command,
    CommandError,
    Completion,
    Level,
    ShellSession,
    commands,
)
from crmsh.levels.framework.confirmations import can_prompt
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.shell.completion_sources import REQUIRED, source
from ipc.lazy_import import on_demand
from ipc.tool_error import Failure
from manage.common.option_parser import named_values
from manage.configuration.change.review import Review
from manage.configuration.editing.sections import RESOURCES, kind_of, object_id
from manage.configuration.editing.show import changed_objects, text_of
from manage.resources.secrets.new_secrets import can_store_secrets, store_secrets
from manage.state.command_outcomes.goals import Goal, Wanted
from manage.state.status.queries import active_nodes
from manage.wizards.apply import apply_wizard
from manage.wizards.arguments import FilledWizard, WizardError, fill, is_wanted, problem_of
from manage.wizards.autodetect import with_detected_values
from manage.wizards.definition import NamedParameter, Wizard, all_parameters, load, names
from manage.wizards.descriptions import list_text, page_text, wizard_details, wizard_list
from manage.wizards.drbd_request import request_of
from manage.wizards.generated_secrets import generated_secrets

if TYPE_CHECKING:
    from crmsh.levels.operation import cluster_health
    from manage.fencing.sbd.setup import timing as sbd_timing
    from manage.wizards import drbd_checks, drbd_setup, preflight
    from manage.wizards.postgresql_checks import Checked
else:
    drbd_checks = on_demand("manage.wizards.drbd_checks")
    drbd_setup = on_demand("manage.wizards.drbd_setup")
    preflight = on_demand("manage.wizards.preflight")
    sbd_timing = on_demand("manage.fencing.sbd.setup.timing")
    cluster_health = on_demand("crmsh.levels.operation.cluster_health")

_LONGEST_DIALOG = 5
"""The maximum number of attempts to answer one prompt."""


class WizardReplies(Struct, frozen=True):
    """The values that `crm script json` otherwise prints one per line, in crmsh's format."""

    replies: list[dict[str, Any]]


def list_wizards(session: ShellSession, arguments: list[str]) -> None:
    """List the wizards, with or without their summaries."""
    if arguments not in ([], ["all"], ["names"]):
        raise CommandError(f"list: expected no argument, 'all' or 'names', not '{arguments[0]}'")
    if session.json:
        session.report(wizard_list())
    else:
        session.out("\n".join(names()) if arguments == ["names"] else list_text())


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print a wizard's purpose, parameters and node preparation steps."""
    name, *words = arguments
    if len(words) == 1 and "=" not in words[0]:  # accept crmsh's `all`; everything is always shown
        reject_stray(session, words, ("all",))
        words = []
    with wizard_errors(name):
        wizard, given = load(name), named_values(words)
        if session.json:
            session.report(wizard_details(wizard, given))
        else:
            session.out(page_text(wizard, given))


class Prepared(NamedTuple):
    """A wizard whose objects are in the session's working copy."""

    filled: FilledWizard
    text: str
    """The new objects in crm syntax."""
    checked: Checked
    plan: drbd_checks.DrbdPlan | None
    """The disk that must be set up before the commit."""


def prepare(session: ShellSession, wizard: Wizard, given: dict[str, str], *, force: bool = False) -> Prepared:
    """Add the wizard's objects to a fresh working copy. Raise Failure or LanguageError."""
    session.drop_copy()
    with wizard_errors(wizard.name):
        values = with_detected_values(wizard.name, given, session.copy.node_names())
        uses_secrets = can_store_secrets(session.backend)
        filled = fill(wizard, values, session.copy.node_names(), uses_secrets=uses_secrets, prepares_disks=True)
        request = request_of(filled)
        apply_wizard(session.copy, filled)
    checked = preflight.check_nodes(session.backend, session.copy, filled)
    if checked.problems and not (force or session.force):
        text = f"{wizard.name}: nothing was changed. Correct these problems, or add 'force' to ignore them"
        raise CommandError(text, tuple(f"  {each}" for each in checked.problems))
    preflight.apply_findings(session.copy, checked)
    for note in checked.notes:
        session.info(note)
    for doubt in (*checked.problems, *checked.warnings, *filled.warnings()):
        session.warning(doubt)
    plan = None if request is None else drbd_checks.plan_setup(session.backend, session.copy, request)
    if plan is not None:
        session.info(f"the wizard will {plan.summary}")
    return Prepared(filled, text_of(session.copy, changed_objects(session.copy), session.style), checked, plan)


def _commit(
    session: ShellSession,
    prepared: Prepared,
    ask: Callable[[Review], None],
    *,
    force: bool,
    refusal: str,
) -> None:
    """Commit a prepared wizard, after setting up its disk. `ask` can cancel the run by raising an exception."""
    filled, _, checked, plan = prepared

    def commit(ask: Callable[[Review], None]) -> None:
        def confirm(review: Review) -> None:
            ask(review)
            store_secrets(session.backend, generated_secrets(filled))

        commit_generated(session, ShellDialogue(session, confirm), force=force, refusal=refusal, stores_secrets=True)

    if plan is None or session.dry_run:
        commit(ask)
        # Automatic timing could remove the delay that the administrator has just chosen.
        wants_timing = filled.wizard.name == "sbd" and not filled.texts.get("delay")
        if wants_timing and session.backend.live and not session.dry_run:
            sbd_timing.enable_for_new_device(session)
        return
    review = review_pending(session, stores_secrets=True)
    if review.errors and not (force and review.can_be_forced):
        print_problems(session, review.problems)
        raise CommandError(refusal)
    ask(review)
    with drbd_setup.data_on_drbd(session, plan):
        session.drop_copy()
        apply_wizard(session.copy, filled)
        preflight.apply_findings(session.copy, checked)
        drbd_setup.end_stop(session.copy, plan)
        commit(lambda review: None)


@contextmanager
def wizard_errors(name: str) -> Iterator[None]:
    """Convert a WizardError about invalid parameters into a CommandError."""
    try:
        yield
    except WizardError as error:
        if len(error.problems) == 1:
            raise CommandError(f"{name}: {error.problems[0]}") from None
        lines = tuple(f"  {problem}" for problem in error.problems)
        raise CommandError(f"{name}: {len(lines)} parameters are invalid", lines) from None


def verify(session: ShellSession, arguments: list[str]) -> None:
    """Print the configuration that a wizard would generate, its errors and its effect on the cluster."""
    wizard = load(arguments[0])
    try:
        text = prepare(session, wizard, named_values(arguments[1:])).text
        if not session.json:
            session.out(text)
        review = review_pending(session, stores_secrets=True)
        print_problems(session, review.problems)
        if session.json:
            session.report(generated_configuration(session, review))
        else:
            session.out(plan_as_comments(review))
        if review.errors:
            raise CommandError("this configuration has errors")
    finally:
        session.drop_copy()


def run(session: ShellSession, arguments: list[str]) -> None:
    """Run a wizard and commit its configuration atomically."""
    force = session.force or "force" in arguments
    name, *words = [word for word in arguments if word != "force"] or [""]
    if name == "health":
        cluster_health.health(session, words)
        return
    wizard = load(name)
    given = _ask_for_missing(session, wizard, named_values(words))
    try:
        prepared = prepare(session, wizard, given, force=force)
        _, text, _, plan = prepared

        def confirm(review: Review) -> None:
            if session.interactive and not session.dry_run:
                session.out(f"{text}{plan_as_comments(review)}")
                if wizard.preparations and plan is None:
                    advice = f"run 'crm script show {wizard.name}' for the steps"
                    session.info(f"the nodes must be prepared first: {advice}")
                if not session.confirm("Commit this configuration?"):
                    raise Cancelled("nothing was configured")

        made = _made(session)
        resources = (each for each in changed_objects(session.copy) if each.tag in RESOURCES)
        session.goals = [Goal(Wanted.AVAILABLE, object_id(each)) for each in resources]
        if plan is not None and active_nodes(session.copy.cib, plan.request.service):
            session.goals.append(Goal(Wanted.AVAILABLE, plan.request.service))
        refusal = "nothing was configured: fix the errors, or use force to commit despite them"
        _commit(session, prepared, confirm, force=force, refusal=refusal)
        if not session.dry_run:
            session.info(f"configured: {made}")
    finally:
        session.drop_copy()


def _made(session: ShellSession) -> str:
    return ", ".join(f"{kind_of(element)} {object_id(element)}" for element in changed_objects(session.copy))


def _ask_for_missing(session: ShellSession, wizard: Wizard, given: dict[str, str]) -> dict[str, str]:
    """On a terminal, prompt for missing required parameters and for recommended optional components."""
    missing = [s for s in all_parameters(wizard) if s.required and is_wanted(s, given) and not given.get(s.name)]
    if not missing or not can_prompt(session):
        return given
    session.info(f"{wizard.summary}. An empty answer cancels the wizard.")
    answers = {**given, **{slot.name: _answer(session, slot) for slot in missing}}
    for part in wizard.includes:
        asked = [s for s in all_parameters(wizard) if s.part is part and s.required and not is_wanted(s, answers)]
        if part.if_missing and asked and (first := _answer(session, asked[0], may_be_empty=True)):
            answers |= {asked[0].name: first, **{slot.name: _answer(session, slot) for slot in asked[1:]}}
    return answers


def _answer(session: ShellSession, slot: NamedParameter, *, may_be_empty: bool = False) -> str:
    assert session.ask is not None
    example = f", for example {slot.parameter.example}" if slot.parameter.example else ""
    for _ in range(_LONGEST_DIALOG):
        text = session.ask(f"{slot.parameter.summary}{example}{' (empty: none)' if may_be_empty else ''}: ").strip()
        if not text and may_be_empty:
            return ""
        if not text:
            break
        problem = problem_of(slot, text, session.copy.node_names())
        if not problem and slot.parameter.kind == "resource" and session.copy.find(text) is not None:
            problem = f"the id '{text}' is in use: choose another"
        if not problem:
            return text
        session.warning(problem)
    raise CommandError(f"nothing was configured: {slot.name} is missing")


def answer_json(session: ShellSession, arguments: list[str]) -> None:
    """Run a wizard command given as JSON, and print one JSON value per line."""
    try:
        replies = _values(session, _request(arguments[0]))
        session.report(WizardReplies(replies), "\n".join(json.dumps(value, sort_keys=True) for value in replies))
    except Failure as error:
        reply = {"error": "\n".join([error.text, *error.details])}
        session.report(WizardReplies([reply]), json.dumps(reply))
        raise


def _request(text: str) -> list[Any]:
    expected = 'expected ["list"], ["show", NAME], ["verify", NAME, {PARAMETERS}] or ["run", NAME, {PARAMETERS}]'
    try:
        request = json.loads(text)
    except ValueError as error:
        raise CommandError(f"invalid JSON: {error}; {expected}") from None
    match request:
        case ["list"] | ["show", str()]:
            return [*request]
        case ["verify" | "run", str(), dict() as given] if all(
            isinstance(value, str | int) for value in given.values()
        ):
            return [*request]
    raise CommandError(expected)


def _values(session: ShellSession, request: list[Any]) -> list[dict[str, Any]]:
    if request[0] == "list":
        return [to_builtins(each) for each in wizard_list().wizards]
    wizard = load(request[1])
    if request[0] == "show":
        return [to_builtins(wizard_details(wizard, {}))]
    given = {name: _text(value) for name, value in request[2].items()}
    step = {"shortdesc": "Configure cluster resources"}
    try:
        prepared = prepare(session, wizard, given)
        refusal = "this configuration has errors"
        if request[0] == "verify":
            review = review_pending(session, stores_secrets=True)
            print_problems(session, review.problems)
            if review.errors:
                raise CommandError(refusal)
            return [{**step, "longdesc": "", "name": "cib", "nodes": "", "text": prepared.text}]
        _commit(session, prepared, lambda review: None, force=session.force, refusal=refusal)
        return [{**step, "output": "", "rc": True}]
    finally:
        session.drop_copy()


def _text(value: str | int) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def complete_parameters(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    """Complete a wizard name, a parameter that has not been given yet, or a parameter's value."""
    if not before:
        return source(session, "wizard")
    if before[0] not in names():
        return []
    found = all_parameters(load(before[0]))
    name, equals, _ = text.partition("=")
    if equals:
        return [Completion(f"{name}={value}") for slot in found if slot.name == name for value in _known(session, slot)]
    given = {word.partition("=")[0] for word in before[1:]}
    return [
        Completion(f"{slot.name}=", (REQUIRED if slot.required else "") + slot.parameter.summary)
        for slot in found
        if slot.name not in given
    ]


def _known(session: ShellSession, slot: NamedParameter) -> list[str]:
    match slot.parameter.kind:
        case "boolean":
            return ["yes", "no"]
        case "node":
            return session.copy.node_names()
    return [value for value in (slot.parameter.example, slot.default) if value and "{" not in value]


LEVEL = Level(
    name="script",
    summary="configure common services with wizards",
    commands=commands(
        Command("list", list_wizards, "list [all|names]", "list the wizards", maximum=1, arguments=("all|names",),
                example="list"),
        Command("show", show, "show NAME [PARAMETER=VALUE…]", "describe a wizard, its parameters and its prerequisites",
                minimum=1, complete=complete_parameters, example="show virtual-ip"),
        Command("verify", verify, "verify NAME [PARAMETER=VALUE…]", "preview a wizard's configuration and its effects",
                minimum=1, complete=complete_parameters, example="verify virtual-ip id=vip ip=192.0.2.10"),
        Command("run", run, "run NAME [PARAMETER=VALUE…] [force]", "run a wizard and commit its configuration",
                minimum=1, changes=True, complete=complete_parameters,
                example="run apache id=web virtual-ip:ip=192.0.2.10"),
        Command("json", answer_json, "json '[COMMAND, NAME, {PARAMETERS}]'",
                "run a wizard command with JSON input and output", minimum=1, maximum=1,
                example="json '[\"show\", \"apache\"]'"),
    ),
)  # fmt: skip
