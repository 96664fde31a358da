"""Collects the observations that a failover prediction needs in addition to the CIB.

They describe the past, so they guarantee nothing about a future failover.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import fencing_devices
from cib.document import Document
from cib.errors import CibError
from cib.values.attribute_names import base_name
from cib.values.scalars import leading_integer
from crmd.client import Client, ClientError, names_server
from crmd.incidents.operation_timings import TASKS, Starts, Timed
from crmd.messages import Disks, FencingChecked
from heartbeat.messages import Status
from ipc.files.node_directories import NodeDirectories, other_corosync_conf
from ipc.system.node_name import local_node_name
from manage.cib_backend import Backend
from manage.drill.quorum import Votes, corosync_votes
from manage.nodes.remote_execution.run_on_nodes import map_nodes
from manage.resources.replication.replica_sync_state import Reading
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.model import FencingView
from pengine.working_set.cluster_model import Cluster
from stonith.agent_metadata import FenceAgentMetadata, MetadataError, parse_metadata
lazy from crmd.incidents.storage import ONLY_STARTS, NodeIncidents
lazy from heartbeat.config.corosync_conf import BadConf, parse
lazy from heartbeat.config.ha_cf import read_ha_cf
lazy from heartbeat.corosync import config_files, library_bindings
lazy from heartbeat.corosync.timeouts import read_timeouts
lazy from manage.fencing.sbd.inspection.disks_and_daemons import longest_wait
lazy from manage.resources.replication.state_collection import query_instances
lazy from manage.state.history.incidents import decode_incidents
lazy from manage.state.status.controller_status import fencing_views


class Evidence(Struct, frozen=True):
    """Observations from a running cluster that are used to predict failovers. All fields are empty for a CIB file."""

    starts: tuple[Starts, ...] = ()
    """The past resource operations that each member has recorded."""
    checks: tuple[FencingChecked, ...] = ()
    """The result of each member's last fencing device test."""
    fencings: tuple[FencingView, ...] = ()
    """The fencing history, newest first."""
    messaging: Status | None = None
    deadtime_ms: int = 0
    """The deadtime, or 0 if it is unknown."""
    stop_grace_ms: int = 0
    waits_for_stops: bool = False
    """Whether a failover without fencing waits for the stop timeouts, because ha.cf does not set `stop-grace`."""
    arbiter: str = ""
    """The host of the arbiter or, with Corosync, of the quorum device."""
    is_arbiter_silent: bool = False
    votes: Votes | None = None
    """Corosync's quorum rules. None if the native stack is used or corosync.conf could not be read."""
    readings: tuple[Reading, ...] = ()
    """The replication states that the database instances report."""
    quorum_device_ms: int = 0
    """How long Corosync may wait for its quorum device."""
    msgwait_s: int = 0
    """The longest msgwait of the SBD disks, or 0 if it is unknown."""
    failover: tuple[ServiceFailover, ...] = ()
    """The failover readiness that the health check has found on the nodes."""
    acknowledgement_age_ms: int = 0
    """See `Layout.acknowledgement_age_ms`."""
    fence_agents: dict[str, FenceAgentMetadata] = {}
    """The metadata of each fence agent that could be read."""

    def quorum_rules(self, voters: Collection[str]) -> Votes:
        """Return the quorum rules that apply now, without the votes of a quorum device that is not responding."""
        votes = self.votes or Votes()
        return votes.without_device(voters) if self.is_arbiter_silent else votes

    def keeps_quorum(self, cluster: Cluster, lost: Collection[str]) -> bool:
        """Return whether the cluster has quorum after the `lost` nodes fail together."""
        voters = {node.name: node for node in cluster.nodes if not node.is_remote_kind}
        members = [name for name, node in voters.items() if node.online]
        left = [name for name in members if name not in lost]
        if len(left) == len(members) or not cluster.quorate:
            return cluster.quorate
        return self.quorum_rules(voters).has_quorum(left, members, voters)


def quorum_evidence(backend: Backend) -> Evidence:
    """Collect only what `Evidence.keeps_quorum` needs from a running cluster. No other node is contacted."""
    try:
        found = Evidence(messaging=backend.client().messaging())
    except ClientError:
        return Evidence()
    return found if names_server() else with_ha_cf(found)


def gather(backend: Backend, *, replication: bool = True) -> Evidence:
    """Collect the observations that the members have recorded, as input for failover predictions.

    No fencing device is contacted, and failed queries are skipped.
    """
    if not backend.live:
        return Evidence()
    client = backend.client()
    try:
        members, fencings, messaging = client.state().members, client.fence_history(), client.messaging()
    except ClientError:
        return Evidence()
    told = [each for answers in map_nodes(lambda member: list(_ask(member)), members).values() for each in answers]
    starts = tuple(each for each in told if isinstance(each, Starts))
    checks = tuple(each for each in told if isinstance(each, FencingChecked))
    found = Evidence(starts, checks, tuple(fencing_views(fencings)), messaging, messaging.deadtime_ms)
    with suppress(ClientError):
        found = with_disks(found, client.disks())
    for name, agent in fence_agent_names(backend.parsed()).items():
        with suppress(ClientError):
            found = with_fence_agent(found, name, client.metadata(agent))
    if replication:
        found = with_readings(found, backend.parsed())
    return found if names_server() else with_ha_cf(found)


def with_disks(evidence: Evidence, disks: Disks | None) -> Evidence:
    """Return `evidence` with the msgwait of a member's SBD disks added."""
    return replace(evidence, msgwait_s=longest_wait(disks.sbd)) if disks and disks.sbd else evidence


def fence_agent_names(document: Document) -> dict[str, str]:
    """Return the full name of each configured fence agent, such as `stonith:fence_ipmilan`, by its type."""
    return {each.type: f"stonith:{each.type}" for each in fencing_devices(document)}


def with_fence_agent(evidence: Evidence, name: str, xml: bytes) -> Evidence:
    """Return `evidence` with the metadata of a fence agent added, if the metadata is valid."""
    try:
        return replace(
            evidence, fence_agents=evidence.fence_agents | {name: parse_metadata(xml.decode(errors="replace"))}
        )
    except MetadataError:
        return evidence


def with_readings(evidence: Evidence, document: Document) -> Evidence:
    """Query the replicated databases of the running cluster, and return `evidence` with their replication
    state added.
    """
    try:
        return replace(evidence, readings=query_instances(document))
    except CibError:  # the forecast reports an unusable configuration
        return evidence


def _ask(member: str) -> Iterator[Starts | FencingChecked]:
    try:
        with Client.connect() as client:
            yield client.check_fencing(member, last=True)
            yield from _starts(client, member)
    except ClientError:
        return


def _starts(client: Client, member: str) -> Iterator[Starts]:
    account = decode_incidents(client.incidents(member, ONLY_STARTS))
    if isinstance(account, NodeIncidents) and account.starts is not None:
        yield account.starts


def recorded_starts(member: str) -> list[Timed]:
    """Return the past operations that a member has recorded, or nothing if it does not answer."""
    with suppress(ClientError), Client.connect() as client:
        return [one for each in _starts(client, member) for one in each.operations]
    return []


def with_ha_cf(evidence: Evidence) -> Evidence:
    """Return `evidence` with the settings from the local ha.cf added, and those from corosync.conf if
    Corosync is used.
    """
    config = read_ha_cf(NodeDirectories.from_environment().config / "ha.cf", local_node_name()).config
    if config is None:
        return evidence
    evidence = replace(evidence, stop_grace_ms=config.stop_grace, waits_for_stops=config.settings().waits_for_stops)
    status = evidence.messaging
    if config.engine == "heartbeat":
        arbiter = config.arbiter.name if config.arbiter is not None else ""
        is_silent = status is not None and status.is_arbiter_silent
        deadtime_ms = evidence.deadtime_ms or config.deadtime
        evidence = replace(evidence, acknowledgement_age_ms=config.keepalive)
        return replace(evidence, deadtime_ms=deadtime_ms, arbiter=arbiter, is_arbiter_silent=is_silent)
    if status is None:
        return evidence
    try:
        conf = parse(config_files.read_conf(other_corosync_conf() or config_files.CONF))
        votes = corosync_votes(conf, status.node_ids)
        timeouts = read_timeouts(conf)
    except OSError, BadConf:
        return evidence
    evidence = replace(
        evidence, quorum_device_ms=timeouts.device_ms, acknowledgement_age_ms=timeouts.acknowledgement_age_ms
    )
    arbiter = conf.get("quorum.device.net.host", "of Corosync") if votes.device else ""
    evidence = replace(evidence, deadtime_ms=status.deadtime_ms, votes=votes, arbiter=arbiter)
    try:
        counted = library_bindings.call_with_timeout(_query_votes)
    except library_bindings.CorosyncError:  # Corosync accepts only root and the users that its configuration allows.
        return evidence
    is_silent = bool(votes.device) and library_bindings.VoteFlag.QDEVICE_CAST_VOTE not in counted.flags
    return replace(evidence, votes=replace(votes, expected=counted.expected), is_arbiter_silent=is_silent)


def _query_votes() -> library_bindings.Votes:
    with library_bindings.Votequorum() as votequorum:
        return votequorum.votes()


def operations_in_status(document: Document) -> Iterator[Timed]:
    """Yield the timing of the successful operations in the CIB's status section."""
    status = document.section("status")
    wanted = " or ".join(f"@operation='{task}'" for task in TASKS)
    for state in status.iterchildren("node_state") if status is not None else ():
        for entry in state.xpath(f"lrm/lrm_resources/lrm_resource/lrm_rsc_op[@rc-code='0'][{wanted}]"):
            name = base_name(entry.getparent().get("id", ""))
            at, took = (leading_integer(entry.get(each)) or 0 for each in ("last-rc-change", "exec-time"))
            yield Timed(name, state.get("uname", ""), entry.get("operation", ""), at, took)
