"""The parameters, request bodies and responses of the API's operations, for the OpenAPI document."""

from __future__ import annotations

from typing import Any

from msgspec import Struct

from console.view_models.constraints import Constraints
from console.view_models.fencing import Fencing
from console.view_models.users_and_roles import AccessScreen, UserRights
from console.web.access_pages import EndResult
from console.web.action_routes import Consent
from console.web.api_documents import (
    AgentList,
    DraftChanges,
    DraftList,
    DraftProblems,
    NodeList,
    OperationList,
    PlanList,
    ServiceList,
    TransitionList,
)
from console.web.configuration_api import LINES, XML
from console.web.draft_api import Commit, Resolution
from console.web.history import PastPlacement
from console.web.multi_cluster_page import Headlines
from console.web.peer_status import Seen
from console.web.session_revocation import Revocation
from console.web.what_if import Question
from manage.configuration.editing.as_json import ConfigurationObjects
from manage.frontend.actions.action_queue import Shown
from manage.frontend.actions.catalogue import Order
from manage.frontend.actions.job_records import Job
from manage.frontend.drafts.views import DraftView
from manage.frontend.history.configuration_diff import Changes
from manage.frontend.history.configuration_versions import Versions
from manage.frontend.history.log_lines import Lines
from manage.frontend.history.rollback import Documents
from manage.frontend.history.timeline import Story
from manage.frontend.history.transitions import Decision
from manage.frontend.view_models.health_findings import Health
from manage.frontend.view_models.incidents import Record
from manage.frontend.view_models.nodes import NodeDetails
from manage.frontend.view_models.overview import Overview
from manage.frontend.view_models.resource_details import ResourceDetails
from manage.frontend.view_models.resources import Chosen, ResourceFilter
from manage.frontend.what_if.drill_results import Losses
from manage.frontend.what_if.scenario_simulation import Supposed
from manage.resources.agents.metadata import AgentMetadata
from manage.state.history.timeline import KINDS
from manage.state.simulation.placement_explanation import ExplainedPlacement
from manage.wizards.descriptions import WizardDetails, WizardList

JSON = "application/json"
Content = type | dict[str, object]
"""The type of a JSON body, or the type for each media type."""


class ApiOperation(Struct, frozen=True):
    """One method on one path. Generated clients name their methods after `id`, so it must not change."""

    id: str
    summary: str
    response: Content
    body: Content | None = None
    query: tuple[str, ...] = ()
    headers: tuple[str, ...] = ()
    status: int = 200
    may_preview_again: bool = False
    """Whether the operation returns status 409 with a new preview if the confirmed one is out of date."""


PARAMETERS = {
    "after": "The value of `more` from the previous page.",
    "all": "Set to 1 to include diagnostic messages.",
    "base": "The ETag of the configuration that the edit was written for. Later changes by other users are merged.",
    "kind": f"Comma-separated event types: {', '.join(KINDS)}.",
    "node": "Restricts the result to this node.",
    "since": "The start of the time range: seconds since the epoch, a date and time, or an age such as 12h.",
    "sort": "The sort order.",
    "state": "Selects resources by state.",
    "tag": "Selects the resources with this tag.",
    "text": "Selects the entries that contain this text.",
    "until": "The end of the time range, in the same formats as `since`.",
    "with": "Compares with this version, or with the active configuration for `now`.",
    "Idempotency-Key": "A repeated request with the same key returns the first response and does not run again.",
    "If-Match": "Applies the draft only to the configuration version with this ETag.",
    "If-None-Match": "Returns status 304 if the active configuration has this ETag.",
    "Last-Event-ID": "Resumes the stream after this event.",
}
"""The descriptions of the query parameters and request headers."""

_RANGE, _CACHED = ("since", "until"), ("If-None-Match",)
_BASE = ("base",)
_CRM: dict[str, object] = {LINES[0]: str}
_TEXTS = {**_CRM, XML[0]: str}
_OBJECT = {JSON: dict[str, Any], **_TEXTS}

OPERATIONS = {
    "GET /cluster": ApiOperation("getCluster", "Cluster summary", Overview),
    "GET /health": ApiOperation("getHealth", "Health findings, most severe first", Health),
    "GET /services": ApiOperation("listServices", "The state of each service", ServiceList),
    "GET /resources": ApiOperation(
        "listResources", "Resources, 500 per page", Chosen, query=ResourceFilter.__struct_fields__
    ),
    "GET /resources/{name}": ApiOperation("getResource", "Resource details", ResourceDetails),
    "GET /resources/{name}/explanation": ApiOperation(
        "explainResource", "The reasons for a resource's placement", ExplainedPlacement, query=("node",)
    ),
    "GET /constraints": ApiOperation("listConstraints", "The matching constraints", Constraints, query=("text",)),
    "GET /nodes": ApiOperation("listNodes", "All nodes", NodeList),
    "GET /nodes/{name}": ApiOperation("getNode", "Node details", NodeDetails),
    "GET /plans": ApiOperation("listPlans", "Planned cluster actions", PlanList),
    "GET /operations": ApiOperation("listOperations", "Recent resource operations", OperationList),
    "GET /fencing": ApiOperation("getFencing", "Unclean nodes, fence devices and fencing history", Fencing),
    "GET /elsewhere": ApiOperation("getPeerStatus", "Cluster status as reported by another node", Seen),
    "GET /clusters": ApiOperation("listClusters", "Health summaries of other clusters", Headlines),
    "GET /events": ApiOperation(
        "streamEvents", "Server-sent cluster events", {"text/event-stream": str}, headers=("Last-Event-ID",)
    ),
    "POST /previews": ApiOperation("previewAction", "Preview an action", Shown, Order),
    "POST /actions": ApiOperation("runAction", "Run a previewed action", Job, Consent, may_preview_again=True),
    "GET /jobs/{name}": ApiOperation("getJob", "The progress and result of an action", Job),
    "POST /what-if": ApiOperation("simulate", "Simulate cluster events", Supposed, Question),
    "GET /drill": ApiOperation("getDrill", "The predicted effect of losing each node, link or fence device", Losses),
    "GET /configuration": ApiOperation(
        "getConfiguration", "The active configuration", {JSON: ConfigurationObjects, **_TEXTS}, headers=_CACHED
    ),
    "GET /configuration/{name}": ApiOperation(
        "getConfigurationObject", "One object of the active configuration", _OBJECT, headers=_CACHED
    ),
    "GET /agents": ApiOperation("listAgents", "The agents installed on this node", AgentList),
    "GET /agents/{name}": ApiOperation("getAgent", "An agent's metadata", AgentMetadata),
    "GET /wizards": ApiOperation("listWizards", "All wizards", WizardList),
    "GET /wizards/{name}": ApiOperation("getWizard", "A wizard's parameters", WizardDetails),
    "GET /drafts": ApiOperation("listDrafts", "The user's drafts", DraftList),
    "POST /drafts": ApiOperation("createDraft", "Create a draft from crm syntax", DraftView, _CRM, _BASE, status=201),
    "GET /drafts/{draft}": ApiOperation("getDraft", "A draft with its changes, problems and conflicts", DraftView),
    "DELETE /drafts/{draft}": ApiOperation("deleteDraft", "Discard a draft", {}, status=204),
    "GET /drafts/{draft}/objects/{name}": ApiOperation("getDraftObject", "An object in a draft", _OBJECT),
    "PUT /drafts/{draft}/objects/{name}": ApiOperation(
        "setDraftObject",
        "Set an object from crm syntax, XML or form fields",
        DraftView,
        {JSON: dict[str, str], **_TEXTS},
        _BASE,
    ),
    "DELETE /drafts/{draft}/objects/{name}": ApiOperation(
        "deleteDraftObject", "Delete an object in a draft", DraftView, query=_BASE
    ),
    "POST /drafts/{draft}/lines": ApiOperation(
        "addDraftLines", "Add or update objects from crm syntax", DraftView, _CRM, _BASE
    ),
    "POST /drafts/{draft}/undo": ApiOperation("undoDraftEdit", "Undo the last edit of a draft", DraftView),
    "POST /drafts/{draft}/redo": ApiOperation("redoDraftEdit", "Redo the last undone edit of a draft", DraftView),
    "POST /drafts/{draft}/decide": ApiOperation(
        "resolveDraftConflict", "Resolve a conflict", DraftView, Resolution, _BASE
    ),
    "GET /drafts/{draft}/changes": ApiOperation("getDraftChanges", "The changes in a draft", DraftChanges),
    "GET /drafts/{draft}/problems": ApiOperation("getDraftProblems", "A draft's validation problems", DraftProblems),
    "GET /drafts/{draft}/effects": ApiOperation("previewDraft", "Preview a draft", Shown),
    "POST /drafts/{draft}/commit": ApiOperation(
        "commitDraft", "Apply a draft", Job, Commit, headers=("If-Match",), may_preview_again=True
    ),
    "GET /history": ApiOperation("getHistory", "Event timeline", Story, query=(*_RANGE, "kind", "text")),
    "GET /incidents": ApiOperation("listIncidents", "Incidents and service downtime", Record, query=(*_RANGE, "text")),
    "GET /log": ApiOperation("getLog", "Log entries from all nodes", Lines, query=(*_RANGE, "node", "all")),
    "GET /report": ApiOperation("getReport", "A report archive", {"application/gzip": Any}, query=_RANGE),
    "GET /transitions": ApiOperation("listTransitions", "Past transitions", TransitionList, query=_RANGE),
    "GET /transitions/{decision}": ApiOperation("getTransition", "A transition with its actions and outcome", Decision),
    "GET /transitions/{decision}/explanation/{resource}": ApiOperation(
        "explainPastPlacement", "The reasons for a resource's placement in a transition", PastPlacement, query=("node",)
    ),
    "GET /versions": ApiOperation("listVersions", "Archived configuration versions", Versions),
    "GET /versions/{version}/changes": ApiOperation(
        "getVersionChanges", "The changes in a configuration version", Changes, query=("with",)
    ),
    "GET /versions/{version}/documents": ApiOperation(
        "getVersionDocuments", "A version and its predecessor from this node's archive", Documents
    ),
    "GET /access": ApiOperation("getAccess", "Users, sessions and tokens", AccessScreen),
    "GET /access/users/{name}": ApiOperation("getUser", "A user's permissions", UserRights),
    "POST /access/end": ApiOperation("revokeAccess", "Revoke a session or token", EndResult, Revocation),
    "GET /openapi.json": ApiOperation("getOpenApi", "This description", {JSON: dict[str, Any]}),
}
