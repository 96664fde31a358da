"""Checks all cluster members before the `postgresql-ha` wizard changes anything."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import msgspec
from msgspec import Struct

from crmd.client import ClientError
from ipc import exit_codes
from ipc.access.secret_masking import masked_text
from ipc.transport.safe_decoding import from_json
from manage.configuration.editing.postgresql_record import find_record
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.remote_execution.node_inspection import inspect_node
from ocf import postgresql
from ocf.agent import Call
from ocf.postgres import records
from ocf.postgres.config_text import parse_settings, split_entries
from ocf.postgres.instance import Instance
from ocf.postgres.preflight import Preflight, check_node

_AT_ONCE = 8
_DEFAULT_PORT = "5432"
_HBA_METHOD = re.compile(
    r"""\s"?(?:trust|reject|scram-sha-256|md5|password|gss|sspi|ident|peer|ldap|radius|cert|pam|bsd|oauth)"?(?!\S)"""
)


class PreflightQuery(Struct, frozen=True):
    """A request to check one node."""

    resource: str
    node: str
    parameters: dict[str, str]
    peers: list[str]
    """The names or addresses at which the node would reach the other members."""
    tablespaces: list[str] = []


class Checked(Struct, frozen=True):
    """The result of the checks."""

    problems: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    outdated_ids: tuple[str, ...] = ()
    """The configuration objects that an earlier database with the same resource ID has left behind."""
    notes: tuple[str, ...] = ()
    """Informational messages, which require no action."""
    agents: dict[str, str] = {}
    """The unit that replaces an umbrella unit, by resource ID."""
    checked_addresses: dict[str, str] = {}
    """The detected `check_tcp`, by resource ID."""


def check_local_node(query: PreflightQuery) -> Preflight:
    """Run the agent's checks on this node."""
    variables = {f"OCF_RESKEY_{name}": value for name, value in query.parameters.items()}
    variables |= {"OCF_RESOURCE_INSTANCE": query.resource, "OCF_RESKEY_CRM_meta_on_node": query.node}
    call = Call({each.name: each for each in postgresql.AGENT.parameters}, variables, tolerant=True)
    return check_node(Instance(call), query.peers, query.tablespaces)


def check_database(copy: WorkingCopy, resource: str) -> Checked:
    """Check a `postgresql` primitive that is in the working copy, but not yet in the cluster. This needs root."""
    parameters = _parameters(copy, resource)
    primary, members = parameters["initial_primary"], copy.member_names()
    hosts = {name: _address(copy, name, resource) for name in members}
    problems = list(_parameter_problems(copy, resource))
    warnings: list[str] = []

    def ask(tablespaces: list[str], node: str) -> Preflight | ClientError:
        peers = [host for name, host in hosts.items() if name != node and name in online]
        return _ask(copy, PreflightQuery(resource, node, parameters, peers, tablespaces))

    online = {state.get("uname") for state in copy.cib.iterfind("status/node_state") if state.get("join") == "member"}
    first, others = ask([], primary), [name for name in members if name != primary]
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        results = pool.map(partial(ask, first.tablespaces if isinstance(first, Preflight) else []), others)
        answers = {primary: first, **dict(zip(others, results, strict=True))}
    was_standby = isinstance(first, Preflight) and first.is_standby and not first.was_replicated
    for node, answer in answers.items():
        if isinstance(answer, ClientError):
            is_serious = node == primary or answer.rc == exit_codes.UNAVAILABLE or was_standby
            (problems if is_serious else warnings).append(f"{node} could not be checked: {answer.text}")
        else:
            problems += [f"{node}: {each}" for each in answer.problems]
            warnings += [f"{node}: {each}" for each in answer.warnings]
    facts = {node: answer for node, answer in answers.items() if isinstance(answer, Preflight) and answer.version}
    if primary not in facts:
        return Checked(tuple(problems), tuple(warnings))
    problems += _differences(facts, primary, parameters["pgdata"])
    owner, record = find_record(copy, resource, facts[primary].system_id, parameters["pgdata"])
    is_current = record is not None and record.system_id == facts[primary].system_id
    if not any(each.was_replicated for each in facts.values()):
        problems += _newer_copies(facts, primary)
    elif not is_current:
        command = f"crm resource force-promote {resource}s {primary}"
        warnings.append(f"the database was replicated before, so its first promotion needs '{command}'")
    is_outdated = not is_current and copy.find(records.record_set_name(owner)) is not None
    return Checked(tuple(problems), tuple(warnings), (records.record_set_name(owner),) if is_outdated else ())


def _ask(copy: WorkingCopy, query: PreflightQuery) -> Preflight | ClientError:
    try:
        result = inspect_node(copy.document, query.node, "postgresql-preflight", msgspec.json.encode(query))
        if result.code not in (0, exit_codes.UNAVAILABLE):
            return ClientError(exit_codes.ERROR, result.err.decode(errors="replace").strip().rpartition("\n")[2])
        return from_json(result.out, Preflight)
    except ClientError as error:
        return ClientError(exit_codes.ERROR, error.text)
    except msgspec.MsgspecError:
        return ClientError(exit_codes.UNAVAILABLE, "it sent an invalid answer")


def _parameters(copy: WorkingCopy, resource: str) -> dict[str, str]:
    element = copy.find(resource)
    pairs = () if element is None else element.iterfind("instance_attributes/nvpair")
    return {each.get("name", ""): each.get("value", "") for each in pairs if each.get("name") != "replication_password"}


def _address(copy: WorkingCopy, name: str, resource: str) -> str:
    node = copy.find_node(name)
    pair = None if node is None else node.find(f"instance_attributes/nvpair[@name='{records.address_name(resource)}']")
    return name if pair is None else pair.get("value", name)


def _parameter_problems(copy: WorkingCopy, resource: str) -> Iterator[str]:
    own = _parameters(copy, resource)
    try:
        parse_settings(own.get("settings", ""))
    except ValueError as error:
        yield f"settings: {error}"
    for rule in split_entries(own.get("hba", ""), '"'):
        if rule.startswith(("host", "local")) and not _HBA_METHOD.search(rule):
            yield f"hba: '{masked_text(rule)}' has no known authentication method, such as scram-sha-256"
    for element in copy.root.iterfind("resources//primitive[@type='postgresql'][@class='ocf']"):
        if (name := element.get("id", "")) != resource:
            other = _parameters(copy, name)
            for key, default in (("port", _DEFAULT_PORT), ("pgdata", "")):
                if other.get(key, default) == own.get(key, default):
                    yield f"{key} {own.get(key, default)} is already used by the resource '{name}'"


def _differences(facts: Mapping[str, Preflight], primary: str, pgdata: str) -> Iterator[str]:
    first = facts[primary]
    for node, each in facts.items():
        if each.system_id and not first.system_id:
            yield f"{node} has a database in {pgdata}, but {primary} has none. Name the node that has the data"
        elif each.system_id not in ("", first.system_id):
            yield f"{node}: {pgdata} holds another database than on {primary}. If it is unused, move it away"
        elif each.version != first.version:
            yield f"{node} has PostgreSQL {each.version}, but {primary} has {first.version}"


def _newer_copies(facts: Mapping[str, Preflight], primary: str) -> Iterator[str]:
    """Yield a problem if the first promotion would discard the commits of another node's copy."""
    progress = {
        node: (each.checkpoint, each.writes_after_checkpoint)
        for node, each in facts.items()
        if each.checkpoint and each.system_id == facts[primary].system_id
    }
    if primary in progress and progress[newest := max(progress, key=progress.__getitem__)] > progress[primary]:
        yield f"{newest} has newer data than {primary}, and its commits would be lost. Use node={newest}"
