"""Each scheduler stage writes only its own resource fields."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

import pengine

SOURCES = Path(pengine.__file__).parent
OWNERS = {
    "settings": {"working_set.resources", "working_set.bundles"},
    "found": {"status"},
    "placement": {"placement"},
    "work": {"transition", "incremental", "working_set.action_creation", "working_set.action_types"},
}
"""By value of a resource the rooms, or modules, that write it."""
ROLE = "placement.next_role"
"""The role that it shall have: what is configured, then what its status leaves possible, then what is chosen."""
EXCEPTIONS = {
    "working_set.resources": {ROLE, "placement.allowed", "placement.in_order"},
    "working_set.bundles": {"placement.exclusive_discovery"},
    "working_set.action_creation": {ROLE, "found.failed", "found.stop_if_failed"},
    "working_set.cluster_model": {"work.parts"},
    "status.failcounts": {"settings.failure_timeout_ms"},
    "status.operation_history": {ROLE},
    "status.migration_history": {"settings.allow_migrate"},
    "status.operation_result": {ROLE},
    "status.resource_state": {ROLE},
    "status.status_reader": {ROLE},
    "placement.assignment": {"found.orig_role"},
    "placement.locations": {"found.lock_node", "found.lock_time"},
    "placement.promotion": {"found.orig_role"},
    "placement.tickets": {"found.blocked"},
    "transition.configuration_changes": {"found.start_pending"},
    "transition.resource_actions": {ROLE, "found.migration_source", "found.migration_target"},
    "incremental.resources_in_desired_state": {ROLE},
}
"""By module what it writes of another stage's."""
CHANGES = {"append", "extend", "insert", "remove", "clear", "update", "setdefault", "pop", "sort", "add"}


def written(tree: ast.AST) -> Iterator[tuple[str, str]]:
    """Yield value and field of whatever is assigned, or changed in place."""
    for node in ast.walk(tree):
        target: ast.expr | None = None
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
            target = node
        elif isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store | ast.Del):
            target = node.value
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in CHANGES:
            target = node.func.value
        if isinstance(target, ast.Attribute) and isinstance(target.value, ast.Attribute):
            value = target.value.attr
            if value in OWNERS:
                yield value, target.attr


@pytest.mark.parametrize("path", sorted(SOURCES.rglob("*.py")), ids=lambda path: str(path.relative_to(SOURCES)))
def test_each_stage_writes_only_its_own_fields(path: Path) -> None:
    module = ".".join(path.relative_to(SOURCES).with_suffix("").parts)
    others = {
        f"{value}.{field}"
        for value, field in written(ast.parse(path.read_text()))
        if not OWNERS[value] & {module, module.partition(".")[0]}
    }
    assert others == EXCEPTIONS.get(module, set())
