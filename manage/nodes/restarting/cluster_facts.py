"""Collect from the running cluster the facts that `manage.nodes.restarting.risks` needs."""

from __future__ import annotations

from contextlib import suppress

from msgspec.structs import replace

from cib.configuration import cluster_options, voters
from crmd.client import Client, ClientError
from heartbeat.config.corosync_conf import BadConf, encoded, parse
from heartbeat.config.ha_cf import read_ha_cf
from heartbeat.corosync import config_files
from heartbeat.corosync.quorum_settings import read_quorum
from heartbeat.corosync.runtime_config import RingUnusable, check_file
from heartbeat.file_changes import ReloadResult
from ipc.files.node_directories import NodeDirectories
from manage.cib_backend import LiveBackend
from manage.drill.quorum import Votes, corosync_votes
from manage.nodes.restarting.risks import ClusterFacts, rings_in


def member_trials(client: Client) -> dict[str, ReloadResult]:
    """Have all members check their ha.cf and authkeys in a dry-run reload, and return the results by node.

    The result is empty if there is no DC. Raises ClientError.
    """
    members = client.change_files(None, trial=True).members if client.state().dc else ()
    return {member.node: member.taken for member in members}


def gather(client: Client) -> ClusterFacts:
    """Collect the cluster state that is needed to judge whether a restart is safe.

    The quorum settings are read from this node's configuration files. Raises ClientError or Failure.
    """
    trials: dict[str, ReloadResult] = {}
    with suppress(ClientError):  # quorum can be checked without them
        trials = member_trials(client)
    state, document = client.state(), LiveBackend(client=client).parsed()
    needs_quorum = state.quorate and cluster_options(document).configured_quorum_policy != "ignore"
    facts = ClusterFacts(state.members, voters(document), needs_quorum, Votes(), False, bool(state.node_ids), trials)
    if not facts.on_corosync:
        config = read_ha_cf(NodeDirectories.from_environment().config / "ha.cf", state.node).config
        # The arbiter's vote replaces the wait for the other node of a pair.
        waits = config is not None and config.wait_for_all and not (config.arbiter and len(facts.voters) == 2)
        return replace(facts, wait_for_all=waits)
    names = tuple(name for name, _ in state.node_ids)
    try:
        conf = parse(config_files.read_conf(config_files.CONF))
        votes, waits = corosync_votes(conf, state.node_ids), read_quorum(conf).wait_for_all
    except OSError, BadConf:
        return replace(facts, voters=names, wait_for_all=True)
    if any(ring.device != "votes" for ring in rings_in(trials).values()):
        votes = votes.without_device(names)
    return replace(facts, voters=names, votes=votes, wait_for_all=waits)


def corosync_start_errors(node: str) -> list[str]:
    """Return why Corosync would not start with this machine's corosync.conf."""
    try:
        text = config_files.read_conf(config_files.CONF)
        root = parse(text)
        check_file(root, node)
        errors = [*read_quorum(root).startup_errors, *config_files.validation_errors(encoded(text))]
    except BadConf as error:
        errors = [error.at(config_files.CONF)]
    except (OSError, RingUnusable) as error:
        errors = [str(error)]
    return [f"Corosync would fail to restart on {node}: {text}" for text in errors]
