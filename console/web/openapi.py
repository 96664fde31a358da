"""Generates the OpenAPI document from the routes and their response types."""

from __future__ import annotations

import re
from collections.abc import Iterable

import msgspec
from starlette.routing import BaseRoute, Route

from console.actions.action_queue import Shown
from console.actions.catalogue import Order
from console.actions.job_records import Job
from console.drafts.views import DraftView
from console.history.configuration_diff import Changes
from console.history.configuration_versions import Versions
from console.history.log_lines import Lines
from console.history.timeline import Story
from console.history.transitions import Decision
from console.view_models.constraints import Constraints
from console.view_models.fencing import Fencing
from console.view_models.health_findings import Health
from console.view_models.incidents import Record
from console.view_models.last_operations import Event
from console.view_models.nodes import Node, NodeDetails
from console.view_models.overview import Overview
from console.view_models.resource_details import ResourceDetails
from console.view_models.resources import Chosen, ResourceFilter
from console.web.action_routes import Consent
from console.web.error_responses import API, ProblemDetails
from console.web.multi_cluster_page import Headlines
from console.web.peer_status import Seen
from console.web.what_if import Question
from console.what_if.drill_results import Losses
from console.what_if.scenario_simulation import Supposed
from ipc.version import VERSION
from pengine.explain.availability_types import Service


class _Nodes(msgspec.Struct):
    nodes: list[Node]


class _Operations(msgspec.Struct):
    operations: list[Event]


class _Services(msgspec.Struct):
    state: str
    services: list[Service]


class _Plans(msgspec.Struct):
    plans: list[str]


_ANSWERS: dict[str, tuple[str, type]] = {
    "/cluster": ("Cluster summary", Overview),
    "/health": ("Health findings, most severe first", Health),
    "/services": ("The state of each service", _Services),
    "/resources": ("Resources, 500 per page", Chosen),
    "/resources/{name}": ("Resource details", ResourceDetails),
    "/constraints": ("The first 500 matching constraints", Constraints),
    "/incidents": ("Incidents and service downtime", Record),
    "/nodes": ("All nodes", _Nodes),
    "/nodes/{name}": ("Node details", NodeDetails),
    "/plans": ("Planned cluster actions", _Plans),
    "/operations": ("Recent resource operations", _Operations),
    "/fencing": ("Unclean nodes, fence devices and fencing history", Fencing),
    "/elsewhere": ("Cluster status as reported by another node", Seen),
    "/clusters": ("Health summaries of other clusters", Headlines),
    "/previews": ("Preview an action", Shown),
    "/actions": ("Run a previewed action", Job),
    "/jobs/{name}": ("The progress and result of an action", Job),
    "/what-if": ("Simulate cluster events", Supposed),
    "/drill": ("The predicted effect of losing each node, link or fence device", Losses),
    "/drafts/{draft}": ("A configuration draft with its changes, problems and conflicts", DraftView),
    "/drafts/{draft}/effects": ("Preview a draft", Shown),
    "/drafts/{draft}/commit": ("Apply a draft", Job),
    "/history": ("Event timeline", Story),
    "/log": ("Log entries from all nodes", Lines),
    "/transitions/{decision}": ("A transition with its actions and outcome", Decision),
    "/versions": ("Archived configuration versions", Versions),
    "/versions/{version}/changes": ("The changes in a configuration version", Changes),
}
_QUESTIONS = {"/previews": Order, "/actions": Consent, "/what-if": Question}
_FILTERS = {
    "/resources": ResourceFilter.__struct_fields__,
    "/resources/{name}/explanation": ("node",),
    "/constraints": ("text",),
    "/incidents": ("since", "until", "text"),
}
_REF = "#/components/schemas/{name}"
_PARAMETER = re.compile(r"\{(\w+)(?::\w+)?\}")


def describe(routes: Iterable[BaseRoute]) -> dict[str, object]:
    """Return the OpenAPI document for these routes. Responses without a declared type get an empty schema."""
    prefix = f"{API}v1"
    kinds = [*(kind for _, kind in _ANSWERS.values()), *_QUESTIONS.values(), ProblemDetails]
    schemas, components = msgspec.json.schema_components(kinds, ref_template=_REF)
    named = dict(zip(kinds, schemas, strict=True))
    paths: dict[str, dict[str, object]] = {}
    for route in routes:
        if isinstance(route, Route) and route.path.startswith(prefix):
            path = _PARAMETER.sub(r"{\1}", route.path.removeprefix(prefix))
            for method in sorted((route.methods or set()) - {"HEAD"}):
                paths.setdefault(path, {})[method.lower()] = _operation(path, route, named)
    return {
        "openapi": "3.1.0",
        "info": {"title": "Pacekeeper", "version": VERSION, "description": "Times are seconds since the epoch."},
        "servers": [{"url": prefix}],
        "paths": paths,
        "components": {"schemas": components, "securitySchemes": {"user": {"type": "http", "scheme": "basic"}}},
        "security": [{"user": []}],
    }


def _operation(path: str, route: Route, named: dict[type, dict[str, object]]) -> dict[str, object]:
    words, kind = _ANSWERS.get(path, ((route.endpoint.__doc__ or path).strip().partition("\n")[0], None))
    answer = named[kind] if kind is not None else {}
    told = {"in": "path", "required": True, "schema": {"type": "string"}}
    given = [{"name": name, **told} for name in _PARAMETER.findall(path)]
    given += [{"name": name, "in": "query", "schema": {"type": "string"}} for name in _FILTERS.get(path, ())]
    found: dict[str, object] = {
        "summary": words,
        "parameters": given,
        "responses": {
            "200": {"description": words, "content": {_type_of(path): {"schema": answer}}},
            "default": {
                "description": "Error details",
                "content": {"application/problem+json": {"schema": named[ProblemDetails]}},
            },
        },
    }
    if path in _QUESTIONS:
        body = {"application/json": {"schema": named[_QUESTIONS[path]]}}
        found["requestBody"] = {"required": True, "content": body}
    return found


def _type_of(path: str) -> str:
    return "text/event-stream" if path == "/events" else "application/json"
