"""Saves and restores the files that `crm resource files` lists."""

from __future__ import annotations

import math
import os
import re
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import ExitStack
from pathlib import PurePosixPath

from cib.document import Document
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.backups import corosync_files, required_files
from manage.backups.archive import Backup, SavedServices, SavedTree
from manage.health.failover_readiness.dependencies import primitives_of
from manage.health.failover_readiness.local_checks import check_local_node
from manage.health.failover_readiness.node_facts import Scope
from manage.nodes.file_transfer.file_installation import backup_directory, install
from manage.nodes.file_transfer.packed_files import PackedFile, pack
from manage.nodes.joining.messages import Finding, Machine
from manage.resources.service_files.examination import Examiner
from manage.resources.service_files.items import Item, Question
from manage.resources.service_files.path_rules import token_pattern
from ocf.lib.mounts import is_within
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.nodes import find_node

_HEADER_BYTES = 3072
"""An upper bound for the headers and padding of an archive member, apart from its name and attributes."""


def collect(
    document: Document, more: Iterable[str], bytes_max: int, own: NodeDirectories, warn: Callable[[str], None]
) -> SavedServices:
    """Read the files of all resources on this node, and the files in `more`.

    A file or tree that is unreadable, or does not fit into `bytes_max`, is left out as a whole and named to `warn`.
    """

    def is_own(path: str) -> bool:
        """Return whether a file is one of those that a restore must adapt to the machine, or not restore at all."""
        cluster = (own.config, own.state, corosync_files.CONF, *required_files.PLACED)
        return any(is_within(path, str(each)) for each in cluster)

    here = local_node_name()
    items, names, addresses = _listed(document, warn)
    items += (Item("content", path) for path in more)
    examiner = Examiner(Question(items, names, addresses))
    found: dict[Item, dict[str, PackedFile]] = {}
    sizes: dict[Item, tuple[int, list[str]]] = {}
    for item in items:
        if item.kind == "content" and not item.is_guess and not is_own(item.name):
            try:
                paths = [each for each in _paths(examiner, item) if not is_own(each)]
                sizes[item] = sum(os.lstat(each).st_size for each in paths), paths
            except (Failure, OSError) as error:
                warn(f"{item.name} is not in the backup: {error}")
    # Small items come first, so that a large application cannot displace the units and keys.
    for item, (size, paths) in sorted(sizes.items(), key=lambda each: each[1][0]):
        try:
            files = pack(here, paths) if size <= bytes_max else {}
        except Failure as error:
            warn(f"{item.name} is not in the backup: {error}")
            continue
        if (size := max(size, _size(files))) > bytes_max:
            warn(f"{item.name} is not in the backup: its {size >> 20} MiB exceed the backup's size limit")
        else:
            found[item], bytes_max = files, bytes_max - size
    files = {path: file for each in found.values() for path, file in each.items()}
    written = [each.name for each in items if each.kind == "data" and not each.is_guess and _is_local(examiner, each)]
    parents = {str(parent) for path in (*files, *written) for parent in PurePosixPath(path).parents[:-1]}
    real = {path: os.path.realpath(path) for path in sorted({*parents, *written} - files.keys())}
    directories = pack(here, real.values())
    return SavedServices(
        tuple(SavedTree(each.name, each.excluded) for each, saved in found.items() if saved),
        tuple(sorted(each.name for each in items if each.kind == "package")),
        tuple(addresses),
        files | {path: directories[target] for path, target in real.items()},
    )


def _listed(document: Document, warn: Callable[[str], None]) -> tuple[list[Item], list[str], list[str]]:
    """Return the items of all resources, the names of the nodes, and this node's addresses."""
    # Without the status, no filesystem of the cluster counts as mounted, so none of its files is listed.
    configuration = Document.from_bytes(document.to_disk_bytes(), "the CIB")
    cluster, here = read_cluster(unpack(configuration, process_zone()), int(time.time())), local_node_name()
    resources = [each.base_id for top in cluster.resources for each in primitives_of(top) if not each.is_fence_device]
    if not resources:
        return [], [], []
    if (node := find_node(cluster, here, here)) is None:
        warn(f"the resources' files are not in the backup: {here} is not a node of the configuration")
        return [], [], []
    items: dict[Item, None] = {}
    addresses: list[str] = []
    for part in check_local_node(cluster, node, math.inf, Scope(resources, source=node.name)):
        addresses += part.addresses
        for name, facts in part.resources.items():
            items |= dict.fromkeys(facts.items)
            if reason := next((each.text for each in facts.unmet if each.kind in ("agent", "inspection", "unit")), ""):
                warn(f"the backup may lack files of {name}: {reason}")
    return list(items), sorted(_short_and_long(each.name for each in cluster.nodes)), addresses


def _short_and_long(names: Iterable[str]) -> set[str]:
    return {each for name in names for each in (name, name.partition(".")[0])}


def _paths(examiner: Examiner, item: Item) -> list[str]:
    """Return the local paths of a file or tree. Raises OSError."""
    examined = examiner.examine(item)
    if examined.not_checked:
        raise OSError(examined.not_checked)
    return [os.fsdecode(path) for path, state in examined.states.items() if state.value != "network filesystem"]


def _is_local(examiner: Examiner, item: Item) -> bool:
    state = examiner.examine(item).states.get(os.fsencode(item.name))
    return state is not None and state.value != "network filesystem"


def _size(files: dict[str, PackedFile]) -> int:
    texts = (f"{path}{file.header.linkname}{file.header.pax_headers}" for path, file in files.items())
    return sum(len(file.content) + _HEADER_BYTES for file in files.values()) + sum(map(len, map(os.fsencode, texts)))


def missing_packages(services: SavedServices) -> Iterator[Finding]:
    """Report the packages that the resources need and this machine lacks."""
    packages = [Item("package", name) for name in services.packages]
    examiner = Examiner(Question(packages, [], []))
    for item in packages:
        if not examiner.examine(item).states:
            yield Finding(f"a resource needs {item.name}, which is missing", f"install the package {item.name}")


def restore(
    backup: Backup,
    here: Machine,
    nodes: Collection[str],
    undo: ExitStack,
    tell: Callable[[str], None],
) -> list[str]:
    """Write the resources' files, and add a step to `undo` that reverts this. Return the warnings."""
    services = backup.services
    if not services.files:
        return []
    node, tops = local_node_name(), {each.path for each in services.trees}
    files = {
        path: file
        for path, file in services.files.items()
        if not tops.isdisjoint((path, *map(str, PurePosixPath(path).parents)))
    }
    directories = {path: file for path, file in services.files.items() if path not in files}
    warnings = []
    own = [*_short_and_long([here.name]), *(each.address for each in here.interfaces)]
    foreign = {*_short_and_long([backup.origin.node]), *services.addresses}.difference(own)
    for path, file in list(files.items()):
        if not file.header.isdir() and os.path.isdir(path) and not os.path.islink(path):
            del files[path]
            warnings.append(f"{path} was not restored, because it is a directory here: replace it yourself")
        elif foreign and b"\0" not in file.content and (word := re.search(_pattern(foreign), file.content)):
            if _is_own_version(path, file.content, [*foreign, *own, *_short_and_long(nodes)]):
                del files[path]
            else:
                warnings.append(f"{path} contains {word[0].decode()}: check whether this node needs another value")
    extra = _extra_files(services, nodes)
    present = [path for path in (*files, *extra) if os.path.lexists(path)]
    kept = {path for path, file in files.items() if file.header.isdir() and os.path.isdir(path)}
    created = [path for path, file in files.items() if file.header.isdir() and path not in kept]
    created += (path for path in (*files, *directories) if not os.path.lexists(path))
    undo.callback(install, node, pack(node, present), replaced_links=present, requires_accounts=False)
    undo.callback(install, node, {}, removed=created)
    done = install(
        node,
        files,
        if_missing=directories,
        replaced_links=files.keys() - kept,
        removed=extra,
        backup=backup_directory("restore"),
        requires_accounts=False,
    )
    if done.backup:
        tell(f"restored the resources' files; the files that were replaced or deleted are in {done.backup}")
    return warnings


def _pattern(words: Collection[str]) -> bytes:
    return token_pattern(words).encode()


def _is_own_version(path: str, saved: bytes, identities: Sequence[str]) -> bool:
    """Return whether the local file differs from the saved one, but only in the nodes' names and addresses."""
    if not os.path.isfile(path):
        return False
    with open(path, "rb") as file:
        local = file.read()
    return local != saved and re.split(_pattern(identities), local) == re.split(_pattern(identities), saved)


def _extra_files(services: SavedServices, nodes: Collection[str]) -> list[str]:
    """Return the files in saved configuration directories that the backup lacks, such as a package's default site."""
    trees = [Item("content", each.path, each.excluded) for each in services.trees if is_within(each.path, "/etc")]
    examiner = Examiner(Question(trees, sorted(_short_and_long(nodes)), []))
    paths = {os.fsdecode(path) for tree in trees for path in examiner.examine(tree).states} - services.files.keys()
    return sorted(each for each in paths if os.path.islink(each) or not os.path.isdir(each))
