"""The steps of an import before its commit: conversion, checks on the nodes, and installation of files."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers import active_nodes
from manage.importers.apply import apply_proposal, put_files, unmet_requirements
from manage.importers.format_detection import propose
from manage.importers.proposal import Proposal, Source


class PreparedImport(Struct, frozen=True):
    """A converted configuration whose objects are in a working copy."""

    proposal: Proposal
    plan: active_nodes.StartPlan
    bans: dict[str, list[str]]
    """The IDs of the constraints that keep each group on its planned node until it has started."""
    is_live: bool
    """Whether the target is a running cluster. Otherwise, no node is contacted."""


class NodeReadiness(Struct, frozen=True):
    """The results of the preflight checks. `problems` are reasons to reject the import."""

    warnings: list[str]
    problems: list[str]


def prepare_import(
    copy: WorkingCopy, sources: list[Source], start_on: Sequence[str], *, is_live: bool
) -> PreparedImport:
    """Add the converted objects to a working copy, and choose each service's first node.

    `start_on` holds the user's choices as `[GROUP=]NODE`. Raises Failure or LanguageError.
    """
    proposal = propose(sources, copy)
    apply_proposal(copy, proposal)
    requested = active_nodes.requested_nodes(proposal.services, start_on)
    evidence = active_nodes.collect_evidence(proposal.services) if is_live else {}
    plan = active_nodes.plan_start(proposal.services, requested, evidence)
    bans = active_nodes.ban_other_nodes(copy, proposal.services, plan)
    return PreparedImport(replace(proposal, remarks=(*plan.notes, *proposal.remarks)), plan, bans, is_live)


def check_nodes(prepared: PreparedImport) -> NodeReadiness:
    """Check whether the nodes can take over the imported services."""

    def unmet(*, advisory: bool) -> list[str]:
        chosen = [each for each in prepared.proposal.requirements if each.is_advisory == advisory]
        return unmet_requirements(chosen) if chosen and prepared.is_live else []

    plan = prepared.plan
    return NodeReadiness([*plan.warnings, *unmet(advisory=True)], [*unmet(advisory=False), *plan.problems])


def install_files(prepared: PreparedImport, members: Sequence[str]) -> None:
    """Write the common files to all members, and each service's own files to its first node. Raises Failure."""
    if not prepared.is_live:
        return
    put_files(prepared.proposal.files, members)
    for service in prepared.proposal.services:
        if node := prepared.plan.nodes.get(service.group):
            put_files(service.files, [node])
