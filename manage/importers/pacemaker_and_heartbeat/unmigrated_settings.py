"""Names the Pacemaker variables and cluster properties that lose or change their effect in a migration."""

from __future__ import annotations

from collections.abc import Iterator

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.legacy_option_names import CLUSTER_NAMES_OF_3
from cib.checking.ignored_settings import check_ignored_settings
from cib.configuration import cluster_options
from cib.document import Document
from crmd.recorded.transition_actions import jobs_max
from heartbeat.environment_file import Assignment
from ipc import node_options

PREFIXES = ("PCMK_", "VALGRIND")
"""The name prefixes of the variables that configure Pacemaker itself, rather than resource agents."""
_ALTERNATIVES = {
    ("logfile",): "logfile in ha.cf selects the log file",
    ("logfacility", "logpriority"): "logfacility in ha.cf controls the system log",
    ("debug", "trace_", "blackbox", "stderr"): "debug in ha.cf enables detailed logs",
    ("ca_file", "cert_file", "key_file", "tls_", "dh_"): "see 'crm help manual remote-administration' for TLS",
    ("authkey_", "remote_"): "see 'crm help manual remote-nodes'",
}
_PACEMAKER_DEFAULTS = {"fencing-reaction": "stop", "dc-deadtime": "20s", "pe-input-series-max": "4000"}
"""The defaults that differ from Pacekeeper's."""


def variable_warning(variable: Assignment) -> str:
    """Return the warning about a variable in Pacemaker's environment, or "" if it keeps its effect."""
    subject, option = f"{variable.place}: {variable.name}", variable.name.partition("_")[2]
    if variable.unread:
        return f"{subject} has no effect, because {variable.unread}"
    if variable.name == node_options.CRL_FILE:
        return f"{subject} applies only to remote administration, and must come from the CA in remote/ca.pem"
    if variable.name.startswith("HA_") and f"PCMK_{option}" in node_options.NAMES:
        return f"{subject} is ignored; rename it to PCMK_{option}"
    advice = next((f"; {text}" for names, text in _ALTERNATIVES.items() if option.startswith(names)), "")
    is_of_pacemaker = variable.name.startswith("PCMK_") or (variable.name.startswith("HA_") and advice)
    return f"{subject} is ignored{advice}" if is_of_pacemaker and variable.name not in node_options.NAMES else ""


def property_warnings(document: Document) -> Iterator[str]:
    """Yield the warnings that a verification of the CIB omits. It reports unknown properties and invalid values."""
    root = document.root
    yield from (each.text for each in check_ignored_settings(root))
    for properties in root.iterfind("configuration/crm_config/cluster_property_set"):
        names = [pair.get("name", "") for pair in properties.iterchildren("nvpair")]
        for name in names:
            if name in CLUSTER_NAMES_OF_3 and (why := OPTION_BY_NAME[CLUSTER_NAMES_OF_3[name]].ignored):
                yield f"{name} is accepted but has no effect: {why}"
    if root.get("remote-clear-port", "0") != "0":
        yield "remote-clear-port is ignored, because remote administration requires TLS"
    if root.get("remote-tls-port", "0") != "0":
        yield (
            "remote-tls-port no longer accepts Pacemaker's clients or system passwords; "
            "see 'crm help manual remote-administration'"
        )


def changed_defaults(document: Document) -> Iterator[str]:
    """Yield a line for each unset cluster property whose default changes."""
    configured = cluster_options(document).values
    for name, theirs in _PACEMAKER_DEFAULTS.items():
        if configured.keys().isdisjoint(OPTION_BY_NAME[name].names):
            yield f"the property {name} defaults to {OPTION_BY_NAME[name].default} instead of {theirs}"
    if configured.get("node-action-limit", "0") == "0":
        yield f"a node runs up to {jobs_max(0)} operations at once instead of two per CPU core (node-action-limit)"
