"""The documents that each `crm` command reports with `--json`. A test checks that no command is missing."""

from __future__ import annotations

from msgspec import Struct

from crmsh.invocation.preferences import PREFERENCES
from crmsh.levels import cluster
from crmsh.levels.configuration import (
    agent_commands,
    cib,
    cibstatus,
    configure_apply,
    configure_commit,
    configure_import,
    configure_queries,
    configure_recover,
    configure_undo,
    generated_configuration,
    template,
    wizards,
)
from crmsh.levels.fencing import fencing_wizard, sbd
from crmsh.levels.framework.json_documents import Diff, Files, Names, Settings, Text, Value
from crmsh.levels.operation import (
    alert,
    cluster_check,
    cluster_drill_random,
    cluster_files,
    cluster_health,
    cluster_services,
    node,
)
from crmsh.levels.resources import (
    ra,
    resource_failures,
    resource_files,
    resource_reload,
    resource_secrets,
    resource_status,
)
from crmsh.levels.setup import console_service, remote_administration, unattended_setup
from crmsh.levels.stack import corosync, corosync_link, timing_documents
from crmsh.shell import history_filters, history_incidents, history_log, history_transition
from crmsh.tools.crm_resource_operations import OperationHistory
from manage.access.remote_users import NewToken
from manage.configuration.editing.as_json import ConfigurationObjects
from manage.drill.failover_forecast import Forecast, Loss
from manage.drill.live import report as live_drill
from manage.fencing.devices.fence_device_checks import FencingTest
from manage.installation.upgrade_check.on_nodes import UpgradeFindings
from manage.nodes.rolling_restart.control import Progress
from manage.nodes.setup.machine_state import MachineSetup, SetupResult
from manage.resources.agents.metadata import AgentMetadata
from manage.state.simulation.json_output import Prediction
from manage.state.simulation.placement_explanation import ExplainedPlacement
from manage.state.status.conditions import Answer
from manage.state.status.failures import Failures
from manage.state.status.json_html_output import Status
from manage.state.status.model import TicketView
from manage.wizards.descriptions import WizardDetails, WizardList

_DOCUMENTS: tuple[tuple[str, type[Struct], str], ...] = (
    ("status", Status, ""),
    ("verify, configure verify", configure_commit.Problems, ""),
    ("report", Files, ""),
    ("explain, configure explain, history explain", ExplainedPlacement, ""),
    ("console", console_service.ConsoleAddresses, "`enable`, `open`, `status`"),
    ("console", console_service.ApiTokens, "`token`"),
    ("console", NewToken, "`token USER`"),
    ("alert test", alert.AlertDeliveries, ""),
    ("cib archives", cib.Archives, ""),
    ("cib divergences", cib.ConflictingCopies, ""),
    ("cib diff, configure diff, history diff, history wdiff", Diff, ""),
    ("cib list, node server, ra list, ra providers", Names, ""),
    ("cibstatus origin", Value, ""),
    ("cibstatus run, cibstatus simulate, configure ptest, resource scores", Prediction, ""),
    ("cibstatus simulate", cibstatus.SimulatedStatus, ""),
    ("cibstatus show, corosync log, corosync show, template show", Text, ""),
    ("cluster add", unattended_setup.JoinCommand, ""),
    ("cluster backup", Files, "with `--dry-run`"),
    ("cluster check", cluster_check.CheckFindings, ""),
    ("cluster copy, cluster run, corosync push", cluster_services.NodeResults, ""),
    (
        "cluster disable, cluster enable, cluster restart, cluster start, cluster stop",
        cluster_services.NodeResults,
        "with nodes or `--all`",
    ),
    ("cluster diff, corosync diff", cluster_files.FileComparisons, ""),
    ("cluster upgrade-check", UpgradeFindings, ""),
    ("cluster rolling-restart", Progress, ""),
    ("cluster drill", Forecast, "without nodes"),
    ("cluster drill", Loss, "with nodes"),
    ("cluster drill", cluster_drill_random.RandomDrill, "`--random`, `--seed`"),
    ("cluster drill", live_drill.Report, "`--move`, `--stop`, `--reset`"),
    ("cluster drill", live_drill.Plan, "a live drill with `--dry-run`"),
    ("cluster engine, configure schema, history source", Value, "without arguments"),
    ("cluster fence-setup", fencing_wizard.FencingSuggestions, "without arguments"),
    ("cluster fence-setup", fencing_wizard.DeviceTests, "with an agent"),
    ("cluster fence-test", FencingTest, ""),
    ("cluster health", cluster_health.ClusterHealth, ""),
    ("cluster health", Diff, "`knet --fix` with `--dry-run`"),
    ("cluster info", MachineSetup, ""),
    ("cluster init, cluster join, cluster remove", SetupResult, ""),
    ("cluster init", unattended_setup.JoinCommand, "if it invites a node"),
    ("cluster remote show", remote_administration.RemoteAccess, ""),
    ("cluster status", cluster.Membership, ""),
    ("cluster timing", timing_documents.Timing, "native stack"),
    ("cluster timing", timing_documents.CorosyncTiming, "Corosync"),
    ("configure apply", configure_apply.ApplyReport, ""),
    ("configure checkpoints", configure_undo.Checkpoints, "without arguments"),
    ("configure get_property", Settings, "with names"),
    ("configure get_property", Names, "without names"),
    ("configure graph, history graph", Text, "without a file"),
    ("configure import, script verify", generated_configuration.GeneratedConfiguration, ""),
    ("configure import", configure_import.ImportNotes, ""),
    ("configure operations", configure_queries.OperationTimeouts, ""),
    ("configure recover", configure_recover.RecoverableSessions, "without arguments"),
    ("configure rsctest", agent_commands.ResourceTest, ""),
    ("configure save", Text, "to `-`"),
    ("configure show, resource constraints", ConfigurationObjects, ""),
    ("configure validate-all, maintenance action, ra validate", agent_commands.AgentResult, ""),
    ("corosync add-node, corosync del-node, corosync edit, corosync pull, corosync set", Diff, "with `--dry-run`"),
    ("corosync get", corosync.CorosyncValues, ""),
    ("corosync link add, corosync link remove, corosync link update", Diff, "with `--dry-run`"),
    ("corosync link show", corosync_link.CorosyncLinks, ""),
    ("corosync status", corosync.StackStatus, "native stack"),
    ("corosync status", Text, "Corosync"),
    ("history availability", history_incidents.AvailabilityReport, ""),
    ("history events, history latest, history log, history node, history resource", history_log.Log, ""),
    ("history exclude, history session", Names, "without arguments"),
    ("history incidents", history_incidents.IncidentReport, ""),
    ("history info", history_filters.HistoryOverview, ""),
    ("history latest", history_transition.Transition, ""),
    ("history peinputs, history transitions", history_transition.Transitions, ""),
    ("history resource", Failures, "on a running node"),
    ("history show", ConfigurationObjects, "without `status`"),
    ("history show", Status, "with `status`"),
    ("history transition", history_transition.Transition, "by default"),
    ("history transition", history_log.Log, "`log`"),
    ("history transition", Names, "`tags`"),
    ("history transition", Text, "`showdot`"),
    ("node attribute, node status-attr, node utilization", Value, "`show`"),
    ("node show, node status", node.ConfiguredNodes, ""),
    ("options show", Settings, ""),
    ("query node, query resource", Answer, ""),
    ("ra classes", ra.AgentClasses, ""),
    ("ra info", AgentMetadata, ""),
    ("ra test", agent_commands.AgentChecks, ""),
    ("resource accept-differences", resource_files.FileDifferences, ""),
    ("resource copy-files", resource_files.CopiedFiles, ""),
    ("resource diff-files", resource_files.FileDifferences, ""),
    ("resource files", resource_files.FileListing, ""),
    ("resource failcount", resource_failures.FailCountAttributes, "`show`"),
    ("resource failures", Failures, ""),
    ("resource locate", resource_status.Locations, ""),
    ("resource meta, resource param, resource utilization", Value, "`show`"),
    ("resource operations", OperationHistory, ""),
    ("resource reload", resource_reload.ReloadReport, ""),
    ("resource secret", resource_secrets.SecretResult, "`set`, `store`"),
    ("resource secret", resource_secrets.SecretValue, "`show`"),
    ("resource secret", resource_secrets.SecretComparison, "`check`"),
    ("resource status", Status, "without arguments"),
    ("resource status", resource_status.Locations, "with resources"),
    ("sbd configure", sbd.SbdStatus, "`show`"),
    ("sbd status", sbd.SbdStatus, ""),
    ("script json", wizards.WizardReplies, ""),
    ("script list", WizardList, ""),
    ("script show", WizardDetails, ""),
    ("site ticket", TicketView, "`show`, `time`"),
    ("template list", template.Templates, ""),
)
"""The commands, their document, and the condition under which they report it."""

_WITHOUT_DOCUMENT = {
    "assist": "template weak-bond",
    "cib": "apply-edit commit delete discard-edit import new reset use",
    "cibstatus": "load node op quorum save ticket",
    "cluster": "address adopt geo_init geo_init_arbitrator geo_join leave rename restore rotate-key wait_for_startup",
    "cluster remote": "certificate copy delete disable enable password role trust",
    "configure": "commit default-timeouts delete edit erase filter load modgroup redo refresh rename set undo upgrade",
    "corosync": "reload",
    "history": "detail limit refresh setnodes",
    "maintenance": "off on",
    "node": "add clearstate delete fence maintenance online ready standby",
    "options": " ".join(("reset", "save", "set", *PREFERENCES)),
    "resource": "ban cleanup clear demote maintenance manage move promote refresh restart start stop trace "
    "force-promote unmanage untrace",
    "sbd": "device purge",
    "script": "run",
    "template": "apply delete edit load new",
}
ACTIONS = frozenset(f"{level} {name}" for level, names in _WITHOUT_DOCUMENT.items() for name in names.split())
"""The commands that only change something. They report the common keys."""


def documents() -> dict[str, dict[type[Struct], str]]:
    """Return the documents of each reporting command, with the condition of each."""
    found: dict[str, dict[type[Struct], str]] = {}
    for commands, document, condition in _DOCUMENTS:
        for command in commands.split(", "):
            found.setdefault(command, {})[document] = condition
    return dict(sorted(found.items()))
