"""Assign keepalived.conf files to cluster nodes and read each node's settings."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ipc.system.node_name import local_node_name
from manage.common.crm_syntax_errors import did_you_mean
from manage.importers.keepalived.parser import parse
from manage.importers.keepalived.preprocessor import Reader
from manage.importers.keepalived.settings import Settings
from manage.importers.proposal import NotImported, Place, PreviewNote, Source, Verdict

ANY_NODE = ""
"""The placeholder node name for a configuration that has no nodes yet."""


def settings_by_node(
    sources: Sequence[Source], nodes: Sequence[str], remarks: list[PreviewNote]
) -> dict[str, Settings]:
    """Parse the keepalived.conf files and return the settings of each node. Raises NotImported.

    A single file applies to all nodes. If there are several files, a node that has no file is assumed not to have run
    keepalived.
    """
    nodes = nodes or [source.node for source in sources if source.node] or [ANY_NODE]
    if len(sources) > len(nodes):
        count = f"{len(nodes)} node{'s' * (len(nodes) > 1)}" if all(nodes) else "no nodes"
        text = (
            f"{len(sources)} files were given, but the cluster has {count}: first add each machine with 'crm "
            "cluster join'"
        )
        raise NotImported((Place(sources[len(nodes)].name), text))
    owners = _owners(sources, nodes, remarks)
    if len(sources) > 1:
        return {node: _read(source, _ids(source, nodes, remarks)[node], remarks) for node, source in owners.items()}
    ((owner, source),) = owners.items()
    ids = _ids(source, nodes, remarks)
    found = {node: _read(source, ids[node], remarks) for node in nodes if node in ids}
    if len(found) > 1 and not _named_ids(source):
        _derive_other_priorities(found, owner, source, remarks)
    return found


def _read(source: Source, config_id: str, remarks: list[PreviewNote]) -> Settings:
    return Settings(parse(Reader(source, config_id, remarks).lines()), remarks)


def short_name(node: str) -> str:
    """Return a node name without its domain, as used in the conditional `@NAME` lines of keepalived.conf."""
    return node.partition(".")[0]


def _owners(sources: Sequence[Source], nodes: Sequence[str], remarks: list[PreviewNote]) -> dict[str, Source]:
    """Determine which node each keepalived.conf belongs to.

    An explicit `NODE=FILE` argument is used first, then a node name in the file's path or router_id. The remaining
    files are assigned to the remaining nodes in order.
    """
    owners: dict[str, Source] = {}
    for source in (each for each in sources if each.node):
        node = next((each for each in nodes if source.node in (each, short_name(each))), None)
        if node is None or node in owners:
            wrong = "has two files" if node else f"is not a cluster node{did_you_mean(source.node, tuple(nodes))}"
            raise NotImported((Place(source.name), f"{source.node} {wrong}"))
        owners[node] = source
    left = [each for each in sources if not each.node]
    for names_of in (_names_in_path, _router_id):
        named = [
            [node for node in nodes if node not in owners and short_name(node).lower() in names]
            for names in map(names_of, left)
        ]
        found = {own[0]: each for own, each in zip(named, left, strict=True) if len(own) == 1 and named.count(own) == 1}
        owners |= found
        left = [each for each in left if all(each is not other for other in found.values())]
    free = [node for node in nodes if node not in owners]
    if len(sources) == 1:
        free.sort(key=lambda node: short_name(node) != short_name(local_node_name()))
    owners |= dict(zip(free, left, strict=False))
    if len(sources) > 1:
        whose = ", ".join(f"{source.name} belongs to {node}" for node, source in owners.items())
        guess = ". This is a guess; if it is wrong, specify the files as NODE=FILE" if left else ""
        remarks.append(PreviewNote(Verdict.TO_DO if left else Verdict.SAME, None, whose + guess))
    return {node: owners[node] for node in nodes if node in owners}


def _names_in_path(source: Source) -> set[str]:
    parts = re.split(r"[/._]", source.name.lower())
    return {part[found.end() :] for part in parts for found in re.finditer(r"^|-", part)} | {
        part[: found.start()] for part in parts for found in re.finditer(r"-", part)
    }


def _router_id(source: Source) -> set[str]:
    reader = Reader(source, "", [])
    lines = reader.lines()
    return set() if reader.ids else {short_name(Settings(parse(lines), []).router_id).lower()} - {""}


def _named_ids(source: Source) -> list[str]:
    reader = Reader(source, "", [])
    reader.lines()
    return list(reader.ids)


def _ids(source: Source, nodes: Sequence[str], remarks: list[PreviewNote]) -> dict[str, str]:
    """Return each node's keepalived config-id (`keepalived -i`), which selects the `@ID` lines that apply to the node.

    Normally this is the node's short name. If no `@ID` in the file matches a node name, the IDs are assigned to the
    nodes in order.
    """
    named = _named_ids(source)
    if not named or any(short_name(node) in named for node in nodes):
        return {node: short_name(node) for node in nodes}
    if len(named) > len(nodes):
        text = (
            f"the file has conditional lines for @{', @'.join(named)}: each @ must be followed by the name "
            f"of a cluster node ({', '.join(nodes)})"
        )
        raise NotImported((Place(source.name), text))
    ids = dict(zip(nodes, [*named, *map(short_name, nodes[len(named) :])], strict=True))
    whose = ", ".join(f"@{name} is assumed to mean {node}" for node, name in zip(nodes, named, strict=False))
    remarks.append(
        PreviewNote(
            Verdict.TO_DO,
            Place(source.name),
            f"{whose}; if this is wrong, change each @ID prefix in the file to @NODE, where NODE is the "
            "cluster node name",
        )
    )
    return ids


def _derive_other_priorities(
    found: dict[str, Settings], owner: str, source: Source, remarks: list[PreviewNote]
) -> None:
    if not found[owner].instances:
        return
    for node, settings in found.items():
        for instance in settings.instances.values() if node != owner else ():
            instance.priority -= instance.is_master
    text = (
        f"this file is assumed to belong to {owner}. The other nodes get the same settings, with the "
        "priority of MASTER instances reduced by 1. To use their real priorities, specify all files: "
        "NODE=FILE NODE=FILE"
    )
    remarks.append(PreviewNote(Verdict.TO_DO, Place(source.name), text))
