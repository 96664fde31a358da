"""The published name of each schema in the OpenAPI document.

Generated clients name their classes after these strings. Keep the string when you rename or move a Python class.
"""

from __future__ import annotations

from console.privileged import accounts
from console.view_models import constraints, fencing, users_and_roles
from console.web import (
    access_pages,
    action_routes,
    api_documents,
    draft_api,
    error_responses,
    history,
    multi_cluster_page,
    peer_status,
    session_revocation,
    what_if,
)
from manage.common import suggested_fix
from manage.configuration.editing import as_json
from manage.drill import failover_forecast
from manage.frontend.actions import action_queue, definitions, job_records, preview
from manage.frontend.drafts import problems, views
from manage.frontend.history import (
    configuration_diff,
    configuration_versions,
    log_lines,
    node_history_files,
    rollback,
    timeline,
    transitions,
)
from manage.frontend.view_models import (
    action_buttons,
    health_findings,
    incidents,
    last_operations,
    nodes,
    overview,
    resource_details,
    resources,
    suggested_fixes,
)
from manage.frontend.what_if import drill_results, injected_events, scenario_simulation
from manage.health.findings import fencing_limits, health_check_results
from manage.resources.agents import metadata
from manage.resources.replication import replica_sync_state
from manage.state.history.incidents import Availability
from manage.state.history.timeline import Happening
from manage.state.simulation import placement_explanation
from manage.state.status import failover_readiness, replication_status
from manage.wizards import descriptions
from pengine.causes import incident_events
from pengine.explain import availability_types, explanation_types
from pengine.working_set import constraint_types, score_change_log
from stonith import messages

SCHEMA_NAMES: dict[str, type] = {
    "AccessScreen": users_and_roles.AccessScreen,
    "ActionView": explanation_types.ActionView,
    "ActionWait": explanation_types.ActionWait,
    "ActiveLogin": accounts.ActiveLogin,
    "AdvisedAction": metadata.AdvisedAction,
    "AgentList": api_documents.AgentList,
    "AgentMetadata": metadata.AgentMetadata,
    "AgentParameter": metadata.AgentParameter,
    "Arrival": failover_forecast.Arrival,
    "Attempt": fencing.Attempt,
    "Attribute": nodes.Attribute,
    "Availability": Availability,
    "Away": incidents.Away,
    "BeforeAfter": scenario_simulation.BeforeAfter,
    "Capacity": nodes.Capacity,
    "Certificate": accounts.Certificate,
    "Changed": views.Changed,
    "Changes": configuration_diff.Changes,
    "CheckResult": health_check_results.CheckResult,
    "Choice": action_buttons.Choice,
    "Chosen": resources.Chosen,
    "ClusterUser": users_and_roles.ClusterUser,
    "Commit": draft_api.Commit,
    "ConfigurationObjects": as_json.ConfigurationObjects,
    "Consent": action_routes.Consent,
    "Constraint": constraints.Constraint,
    "Constraints": constraints.Constraints,
    "Contradiction": views.Contradiction,
    "Contribution": score_change_log.Contribution,
    "Decision": transitions.Decision,
    "DeviceRow": fencing.DeviceRow,
    "Documents": rollback.Documents,
    "DraftChanges": api_documents.DraftChanges,
    "DraftList": api_documents.DraftList,
    "DraftProblem": problems.DraftProblem,
    "DraftProblems": api_documents.DraftProblems,
    "DraftSummary": api_documents.DraftSummary,
    "DraftView": views.DraftView,
    "EndResult": access_pages.EndResult,
    "ErrorOutput": resource_details.ErrorOutput,
    "Event": last_operations.Event,
    "ExplainedPlacement": placement_explanation.ExplainedPlacement,
    "Explanation": explanation_types.Explanation,
    "Failures": resources.Failures,
    "Fate": failover_forecast.Fate,
    "Fencing": fencing.Fencing,
    "FencingState": messages.FencingState,
    "FirstCause": explanation_types.FirstCause,
    "Happening": Happening,
    "Headline": multi_cluster_page.Headline,
    "Headlines": multi_cluster_page.Headlines,
    "Health": health_findings.Health,
    "InTheWay": rollback.InTheWay,
    "IncidentView": incidents.IncidentView,
    "Job": job_records.Job,
    "Line": log_lines.Line,
    "Lines": log_lines.Lines,
    "Loss": failover_forecast.Loss,
    "LossRow": drill_results.LossRow,
    "Losses": drill_results.Losses,
    "Lost": fencing.Lost,
    "Missing": node_history_files.Missing,
    "Node": nodes.Node,
    "NodeDetails": nodes.NodeDetails,
    "NodePreparation": descriptions.NodePreparation,
    "NodeScore": explanation_types.NodeScore,
    "Occurrence": incident_events.Occurrence,
    "OnNode": resource_details.OnNode,
    "Order": definitions.Order,
    "Overview": overview.Overview,
    "PartView": explanation_types.PartView,
    "StartRetry": constraint_types.StartRetry,
    "PastPlacement": history.PastPlacement,
    "PermittedTask": users_and_roles.PermittedTask,
    "Planned": transitions.Planned,
    "PowerOffTime": fencing_limits.PowerOffTime,
    "Preview": preview.Preview,
    "PrimitiveDetails": resource_details.PrimitiveDetails,
    "ProblemDetails": error_responses.ProblemDetails,
    "Question": what_if.Question,
    "Reach": fencing.Reach,
    "Reason": explanation_types.Reason,
    "Record": incidents.Record,
    "Remedy": suggested_fix.Remedy,
    "Resolution": draft_api.Resolution,
    "ResourceDetails": resource_details.ResourceDetails,
    "Revocation": session_revocation.Revocation,
    "Row": resources.Row,
    "Seen": peer_status.Seen,
    "ActualState": availability_types.ActualState,
    "Service": availability_types.Service,
    "ServicePart": availability_types.ServicePart,
    "Shown": action_queue.Shown,
    "Story": timeline.Story,
    "FailoverReason": failover_readiness.FailoverReason,
    "ServiceFailover": failover_readiness.ServiceFailover,
    "ReplicaStatus": replication_status.ReplicaStatus,
    "WalStatus": replication_status.WalStatus,
    "Supposed": scenario_simulation.Supposed,
    "Supposition": injected_events.Supposition,
    "Sync": replica_sync_state.Sync,
    "TokenInfo": accounts.TokenInfo,
    "TransitionList": api_documents.TransitionList,
    "Trouble": health_findings.Trouble,
    "UserRights": users_and_roles.UserRights,
    "Version": configuration_versions.Version,
    "Versions": configuration_versions.Versions,
    "Way": suggested_fixes.Way,
    "WizardDetails": descriptions.WizardDetails,
    "WizardField": descriptions.WizardField,
    "WizardList": descriptions.WizardList,
    "WizardStep": descriptions.WizardStep,
    "WizardSummary": descriptions.WizardSummary,
    "_Nodes": api_documents.NodeList,
    "_Operations": api_documents.OperationList,
    "_Plans": api_documents.PlanList,
    "_Services": api_documents.ServiceList,
}
