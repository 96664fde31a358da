"""Finds the data of running services that a copy to other nodes would overwrite."""

from __future__ import annotations

import glob
import os
from collections.abc import Collection, Iterator

from cib.catalogue.resource_meta import DISPOSABLE_DATA, REPLICATED_DATA
from cib.configuration import resources
from cib.document import Document
from cib.tree.xml import Element
from manage.resources.service_files.sources import DATA_PARAMETERS
from manage.state.status.queries import active_nodes
from manage.wizards.parameter_types import split_paths
from ocf.lib.mounts import is_within


def overwritten_data(document: Document, path: str, nodes: Collection[str]) -> Iterator[str]:
    """Describe each configured data directory that overlaps a local path, and is in use on one of the nodes."""
    source = os.path.realpath(path)
    for resource, pattern in _data_paths(document):
        for directory in map(os.path.realpath, glob.glob(pattern)):
            if is_within(source, directory) or is_within(directory, source):
                users = (each for each in active_nodes(document.root, resource) if each in nodes)
                yield from (f"{resource} runs on {node}, and has its data in {directory}" for node in users)


def _data_paths(document: Document) -> Iterator[tuple[str, str]]:
    for each in resources(document):
        names = ("directory",) if each.type == "Filesystem" else DATA_PARAMETERS
        yield from ((each.id, glob.escape(each.parameters[name])) for name in names if each.parameters.get(name))
    for pair in document.root.iterfind("configuration/resources//meta_attributes/nvpair"):
        if pair.get("name") in (REPLICATED_DATA, DISPOSABLE_DATA):
            owner: Element = next(pair.iterancestors("primitive", "group", "clone", "bundle", "template", "master"))
            yield from ((owner.get("id", ""), each) for each in split_paths(pair.get("value", "")))
