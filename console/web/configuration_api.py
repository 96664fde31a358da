"""Read-only API endpoints for the active configuration, agents and wizards."""

from __future__ import annotations

import msgspec
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from cib.tree.xml import Element
from console.web.api_documents import (
    AgentList,
)
from console.web.draft_route_helpers import DraftContext
from console.web.error_responses import API
from ipc import exit_codes
from ipc.access.secret_masking import PATTERNS
from ipc.tool_error import Failure
from manage.configuration.editing.as_json import exported
from manage.configuration.editing.show import select, xml_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.agent_names import full_name
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.drafts.agent_metadata import agent_named, all_agents
from manage.frontend.drafts.seen_versions import version_number
from manage.frontend.drafts.text_editing import lines_of, object_of
from manage.wizards.definition import load as load_wizard
from manage.wizards.descriptions import wizard_details, wizard_list

LINES, XML = ("text/x-crm", "text/plain"), ("application/xml", "text/xml")
_V1 = f"{API}v1"


class Configuration:
    """The API endpoints for the configuration, agents and wizards."""

    def __init__(self, room: DraftContext) -> None:
        self._room = room

    def routes(self) -> list[Route]:
        return [
            self._room.route(f"{_V1}/configuration", self._all),
            self._room.route(f"{_V1}/configuration/{{name}}", self._one),
            self._room.route(f"{_V1}/agents", self._agents),
            self._room.route(f"{_V1}/agents/{{name:path}}", self._agent),
            self._room.route(f"{_V1}/wizards", self._wizards),
            self._room.route(f"{_V1}/wizards/{{name}}", self._wizard),
        ]

    async def _all(self, request: Request) -> Response:
        """Return the active configuration as JSON, crm syntax or XML."""

        def make(snapshot: Snapshot) -> Response:
            self._room.remember_version(request, snapshot)
            return negotiated_response(request, snapshot.copy, None)

        return await self._room.run(request, make)

    async def _one(self, request: Request) -> Response:
        """Return one object of the active configuration."""

        def make(snapshot: Snapshot) -> Response:
            self._room.remember_version(request, snapshot)
            return negotiated_response(request, snapshot.copy, object_of(snapshot.copy, request.path_params["name"]))

        return await self._room.run(request, make)

    async def _agents(self, request: Request) -> Response:
        """List the agents installed on this node."""
        return _json(AgentList(all_agents()))

    async def _agent(self, request: Request) -> Response:
        """Return an agent's metadata."""
        agent = agent_named(request.path_params["name"])
        await self._room.preload_agents(request, lambda snapshot: [agent])
        metadata = self._room.agents.lookup(agent)
        if metadata is None:
            raise Failure(exit_codes.NO_SUCH, f"no metadata is available for the agent '{request.path_params['name']}'")
        return _json({**msgspec.to_builtins(metadata), "name": full_name(request.path_params["name"])})

    async def _wizards(self, request: Request) -> Response:
        """List all wizards."""
        return _json(wizard_list())

    async def _wizard(self, request: Request) -> Response:
        """Return a wizard's parameters."""
        return _json(wizard_details(load_wizard(request.path_params["name"]), {}))


def etag(copy: WorkingCopy) -> str:
    """Return the ETag of the active configuration: `admin_epoch.epoch` in quotes."""
    return f'"{version_number(copy.base)}"'


def negotiated_response(request: Request, copy: WorkingCopy, element: Element | None) -> Response:
    """Return one object, or all, in the format that the Accept header selects. Secrets are masked."""
    accepted = request.headers.get("accept", "")
    elements = select(copy, []) if element is None else [element]
    headers = {"etag": etag(copy), "vary": "accept"}
    # Editing a draft does not change the version that it is based on.
    if "draft" not in request.path_params and request.headers.get("if-none-match") == headers["etag"]:
        return Response(status_code=304, headers=headers)
    if any(kind in accepted for kind in LINES):
        return Response(lines_of(copy, elements), headers=headers, media_type=LINES[0])
    if any(kind in accepted for kind in XML):
        return Response(xml_of(copy, elements, PATTERNS), headers=headers, media_type=XML[0])
    found = exported(elements, PATTERNS)
    return Response(
        msgspec.json.encode(found if element is None else found.objects[0]), headers=headers,
        media_type="application/json",
    )  # fmt: skip


def _json(value: object) -> Response:
    return Response(msgspec.json.encode(value), media_type="application/json")
