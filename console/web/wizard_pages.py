"""The wizard pages, which turn a short form into a draft for review."""

from __future__ import annotations

import secrets
import zlib
from collections.abc import Callable

import msgspec
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from cib.configuration import fenceable_nodes
from console.privileged.messages import FENCING
from console.web.draft_route_helpers import PLACE, DraftContext, reasons, submission_of
from console.web.request_bodies import form_of
from console.web.request_context import context_of
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import AgentSpec
from manage.fencing.devices.fence_agent_detection import suggest_agents
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.drafts.draft import Draft
from manage.frontend.drafts.form_fields import FieldGroup
from manage.frontend.drafts.wizards import (
    all_wizards,
    fencing_advice,
    fencing_parts,
    first_steps,
    place_fencing,
    place_wizard,
    wizard_parts,
    wizard_values,
)
from manage.health.findings.fencing_limits import SetupAdvice
from manage.resources.agents.metadata import AgentMetadata, agent_types
from manage.resources.secrets.new_secrets import extract_secrets
from manage.wizards.definition import Wizard
from manage.wizards.definition import load as load_wizard
from manage.wizards.descriptions import preparations
from manage.wizards.postgresql_checks import Checked
from manage.wizards.preflight import CHECKED_WIZARDS

WIZARDS = "/wizards"
_UNCHECKED = (
    "the nodes cannot be checked from this console, and the generated password will be stored in the configuration. "
    "To avoid both, use the console of a cluster member"
)
_CANNOT_PREPARE = (
    "This session can neither check the nodes nor store the generated password as a secret. "
    "Log in as a user with full access, or run the wizard as root on a cluster member"
)


class _Warnings(Failure):
    """The wizard has warnings that the user has not seen yet."""

    def __init__(self, warnings: tuple[str, ...]) -> None:
        super().__init__(exit_codes.DATA_ERROR, "To accept these warnings, select Preview again:", warnings)
        self.digest = str(zlib.crc32(repr(warnings).encode()))


class WizardPages:
    """The routes for wizards. The `draft` parameter adds the result to an existing draft."""

    def __init__(self, room: DraftContext) -> None:
        self._room = room

    def routes(self) -> list[Route]:
        return [
            self._room.route(WIZARDS, self._all),
            self._room.route(f"{WIZARDS}/fencing", self._fencing, "GET", "POST"),
            self._room.route(f"{WIZARDS}/{{name}}", self._one, "GET", "POST"),
        ]

    async def _all(self, request: Request) -> Response:
        draft = request.query_params.get("draft", "")

        def make(snapshot: Snapshot) -> Response:
            copy = self._copy(request, snapshot, draft)
            return self._room.page(
                request, snapshot, "wizards.html", steps=first_steps(copy), wizards=all_wizards(), draft=draft
            )

        return await self._room.run(request, make)

    def _copy(self, request: Request, snapshot: Snapshot, draft: str) -> WorkingCopy:
        if not draft:
            return snapshot.copy
        return self._room.drafts.find(draft, context_of(request).user).view(snapshot.copy.base).copy

    async def _one(self, request: Request) -> Response:
        wizard = load_wizard(request.path_params["name"])
        given = await form_of(request) if request.method == "POST" else {}
        checked = await self._prepare(request, wizard, given) if wizard.name in CHECKED_WIZARDS and given else None

        def place(copy: WorkingCopy, given: dict[str, str]) -> None:
            place_wizard(copy, wizard, given, checked)
            if checked is None and wizard.secrets and context_of(request).account is not None:
                raise Failure(exit_codes.NO_PERMISSION, _CANNOT_PREPARE)
            if checked is not None and checked.problems:
                raise Failure(exit_codes.DATA_ERROR, "Correct these problems first:", checked.problems)
            warnings = checked.warnings if checked is not None else (_UNCHECKED,) if wizard.secrets else ()
            if warnings and (unseen := _Warnings(warnings)).digest != given.get("accepted"):
                raise unseen

        return await self._filled(
            request,
            given,
            wizard.summary,
            wizard.description,
            lambda copy, given: wizard_parts(wizard, given, copy.node_names()),
            place,
            lambda: preparations(wizard, {}),
        )

    async def _prepare(self, request: Request, wizard: Wizard, given: dict[str, str]) -> Checked | None:
        """Have the privileged process check the nodes and store the secrets. Return None if this session cannot."""
        context = context_of(request)
        if context.account is None or self._room.drafts.duplicate(submission_of(given), context.user) is not None:
            return None
        try:
            result = await context.account.prepare_wizard(wizard.name, wizard_values(wizard, given))
        except Failure as error:
            return Checked(problems=(error.text,))
        return None if result is None else msgspec.json.decode(result, type=Checked)

    async def _fencing(self, request: Request) -> Response:
        """Show the choice of fence agents, or the form for the selected agent."""
        agent = request.query_params.get("agent", "")
        if not agent:
            found, installed = suggest_agents(), agent_types("stonith")
            return await self._room.run(
                request,
                lambda snapshot: self._room.page(
                    request, snapshot, "wizardfencing.html", choices=found, installed=installed,
                    draft=request.query_params.get("draft", ""),
                ),
            )  # fmt: skip
        device = AgentSpec("stonith", "", agent)
        await self._room.preload_agents(request, lambda snapshot: [device])
        metadata = self._room.agents.lookup(device)
        if metadata is None:
            near = did_you_mean(agent, agent_types("stonith"))
            raise Failure(exit_codes.NO_SUCH, f"there is no fence agent '{agent}' on this machine{near}")
        known: AgentMetadata = metadata
        given = await form_of(request) if request.method == "POST" else {}
        is_stored = await self._store_passwords(request, given, lambda copy: place_fencing(copy, agent, known, given))

        def place(copy: WorkingCopy, given: dict[str, str]) -> None:
            place_fencing(copy, agent, known, given, uses_secrets=is_stored)

        return await self._filled(
            request,
            given,
            f"Fencing with {agent}",
            "This wizard configures fencing for all nodes, so that a lost node's services can fail over "
            "safely. After you apply the draft, test the devices on the Fencing page.",
            lambda copy, given: fencing_parts(known, fenceable_nodes(copy.document), given),
            place,
            advice=lambda copy, snapshot: fencing_advice(
                copy, agent, known, has_arbiter=bool(snapshot.evidence.arbiter)
            ),
        )

    async def _store_passwords(
        self, request: Request, given: dict[str, str], place: Callable[[WorkingCopy], None]
    ) -> bool:
        """Store the passwords of the devices that `place` adds as secrets. Return False if this session cannot."""
        context = context_of(request)
        if not given or context.account is None or self._room.drafts.duplicate(submission_of(given), context.user):
            return False

        def passwords(snapshot: Snapshot) -> dict[str, str]:
            copy = WorkingCopy(self._copy(request, snapshot, given.get("draft", "")).cib, with_status=False)
            try:
                place(copy)
            except Failure:
                return {}  # The form reports the error.
            return {f"{secret.resource}/{secret.name}": value for secret, value in extract_secrets(copy).items()}

        values = await self._room.run(request, passwords)
        return bool(values) and await context.account.prepare_wizard(FENCING, values) is not None

    async def _filled(
        self,
        request: Request,
        given: dict[str, str],
        title: str,
        about: str,
        form: Callable[[WorkingCopy, dict[str, str]], list[FieldGroup]],
        place: Callable[[WorkingCopy, dict[str, str]], None],
        before: Callable[[], list[tuple[str, str]]] = list,
        advice: Callable[[WorkingCopy, Snapshot], SetupAdvice] | None = None,
    ) -> Response:
        """Show a wizard's form or save it to a draft. Submitted values are preserved on errors."""
        name = given.get("draft") or request.query_params.get("draft", "")

        def make(snapshot: Snapshot) -> Response:
            user = context_of(request).user
            why: list[str] = []
            submission = submission_of(given)
            if (done := self._room.drafts.duplicate(submission, user)) is not None:
                return RedirectResponse(f"{PLACE}/{done.name}", 303)
            if not given and (sent := self._room.drafts.sent(request.query_params.get("once", ""), user)):
                return RedirectResponse(f"{PLACE}/{sent[0].name}", 303)  # The user went back to a saved form.
            now = snapshot.copy.base
            accepted = ""
            draft = self._room.drafts.find(name, user) if name else Draft(user, now)
            copy = draft.view(now).copy
            parts = form(copy, given)
            is_wrong = any(field.problem for part in parts for field in (*part.fields, *part.more))
            if given and not is_wrong:
                try:
                    draft.change(now, title, lambda copy: place(copy, given))
                    draft.sent.append(submission)
                    if not name:
                        self._room.drafts.keep(draft)
                    return RedirectResponse(f"{PLACE}/{draft.name}", 303)
                except Failure as error:
                    why = reasons(error)
                    accepted = error.digest if isinstance(error, _Warnings) else ""
            return self._room.page(
                request, snapshot, "wizard.html", 422 if given else 200, title=title, about=about, parts=parts, why=why,
                wrong=is_wrong, once=submission.form or secrets.token_hex(8), draft=name,
                nodes=copy.node_names(), before=before(),
                accepted=accepted, advice=advice(copy, snapshot) if advice else None,
            )  # fmt: skip

        return await self._room.run(request, make)
