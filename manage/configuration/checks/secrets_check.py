"""Checks that a change leaves no resource or alert with only a placeholder for its secret."""

from __future__ import annotations

import os
import shlex
from pathlib import Path

from cib.access.new_masks import new_masks
from cib.tree.nvpairs import values_of
from cib.values.validation_reports import Report
from ipc.access.secret_files import MARK, NoSecret, secret_path
from ipc.files.node_directories import NodeDirectories
from manage import controller_connection
from manage.cib_backend import Backend
from manage.configuration.editing.changed_objects import short_list
from manage.configuration.editing.sections import configuration_in, primitives
from manage.configuration.editing.working_copy import WorkingCopy

NOT_STORED = "secret.not-stored"
_DIFFERENT = "secret.different"
_TAG = "instance_attributes"


def check_secrets(copy: WorkingCopy, backend: Backend) -> list[Report]:
    """Report the masks and the references to missing secrets that a change adds."""
    reports = check_masks(copy)
    # A CIB file may describe another cluster, and the dry run of a rename copies no secrets.
    if backend.live and not (backend.is_dry_run and copy.confirmed_removals):
        reports += check_stored_secrets(copy)
    return reports


def check_masks(copy: WorkingCopy) -> list[Report]:
    """Report each mask that a change would store instead of the real value. The controller rejects these too."""
    return new_masks(configuration_in(copy.base), copy.root)


def check_stored_secrets(copy: WorkingCopy) -> list[Report]:
    """Report the new references to stored secrets that this machine's cluster lacks.

    A script may load a configuration first, and store its secrets afterwards. A missing secret is therefore an error
    only if the change removes a resource that had it, as a change of the ID does.
    """
    if not copy.root.xpath("boolean(.//nvpair[@value=$mark])", mark=MARK):
        return []
    reports, base, removed = [], WorkingCopy(copy.base, with_status=False), _removed_secrets(copy)
    for resource in primitives(copy.root):
        for name in sorted({*stored_parameters(copy, resource)} - {*stored_parameters(base, resource)}):
            store = shlex.join(("cibsecret", "-C", "set", resource, name))
            if is_stored := _is_stored(resource, name):
                former = [_stored_value(each, name) for each in removed.get(name, ())]
                if former and _stored_value(resource, name) not in former:
                    text = f"the secret {name} differs from that of {short_list(removed[name])}, which this change "
                    text += f"removes. If the value is outdated, run '{store}'"
                    reports.append(Report(_DIFFERENT, "warning", text, "primitive", resource))
            elif name in removed:
                text = f"the secret {name} belongs to {short_list(removed[name])}, which this change removes. "
                text += f"Use 'crm configure rename' to change the ID, or first run '{store}'"
                if is_stored is None:
                    text += ". If you have done so, force the change: only root on a cluster member can check it"
                reports.append(Report(NOT_STORED, "error", text, "primitive", resource))
            elif is_stored is not None:
                text = f"the secret {name} is not stored, so the resource cannot start until you run '{store}'"
                reports.append(Report(NOT_STORED, "warning", text, "primitive", resource))
    return reports


def stored_parameters(copy: WorkingCopy, resource: str) -> list[str]:
    """Return the parameters that a primitive reads from its secret files, including inherited and referenced ones."""
    primitive = copy.find(resource)
    if primitive is None or primitive.tag != "primitive":
        return []
    template = copy.find(name) if (name := primitive.get("template")) else None
    sources = [primitive] if template is None else [primitive, template]
    # Any set with a rule may apply on some node.
    ruled = [each.get("id-ref") or each.get("id", "") for source in sources for each in source.iterfind(_TAG)]
    values = (values_of(sources, _TAG, active=[active]) for active in ruled)
    return sorted({name for each in values for name, value in each.items() if value == MARK})


def _removed_secrets(copy: WorkingCopy) -> dict[str, list[str]]:
    """Return the primitives that a change removes, by the names of their stored secrets."""
    kept, owners = set(primitives(copy.root)), dict[str, list[str]]()
    if removed := [each for each in primitives(configuration_in(copy.base)) if each not in kept]:
        base = WorkingCopy(copy.base, with_status=False)
        for resource in removed:
            for name in stored_parameters(base, resource):
                owners.setdefault(name, []).append(resource)
    return owners


def _is_stored(resource: str, name: str) -> bool | None:
    """Return whether this node stores a secret, or None if this process cannot check the cluster's secrets."""
    if controller_connection.is_remote():
        return None
    try:
        os.stat(secret_path(NodeDirectories.from_environment(), resource, name))
    except FileNotFoundError, NoSecret:
        return False
    except OSError:
        return None
    return True


def _stored_value(resource: str, name: str) -> bytes | None:
    try:
        return Path(secret_path(NodeDirectories.from_environment(), resource, name)).read_bytes()
    except OSError, NoSecret:
        return None
