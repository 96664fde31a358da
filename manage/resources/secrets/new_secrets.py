"""Stores the passwords of the resources that a command creates as cluster secrets."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Collection, Mapping

from ipc import exit_codes
from ipc.access.placeholders import MARK, MASK
from ipc.access.secret_masking import is_secret, shown
from ipc.tool_error import Failure
from manage import controller_connection
from manage.cib_backend import Backend
from manage.configuration.editing.sections import configuration_in, primitives
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.secrets.secret_parameters import store_secret
from manage.resources.secrets.secrets import Secret


def can_store_secrets(backend: Backend) -> bool:
    """Return whether this process can write the secret files of the cluster that it configures."""
    return (backend.live or backend.is_dry_run) and os.geteuid() == 0 and not controller_connection.is_remote()


def extract_secrets(copy: WorkingCopy, resources: Collection[str] | None = None) -> dict[Secret, str]:
    """Replace the passwords of primitives with references to secrets, and return their values.

    `resources` defaults to the primitives that the change adds. A parameter stays in the configuration if it has
    several values, because a resource has only one secret per name.
    """
    if resources is None:
        resources = set(primitives(copy.root)) - set(primitives(configuration_in(copy.base)))
    found = {}
    for primitive in (each for each in copy.root.iter("primitive") if each.get("id") in resources):
        pairs = primitive.findall("instance_attributes/nvpair")
        counts = Counter(pair.get("name") for pair in pairs)
        for pair in pairs:
            name, value = pair.get("name", ""), pair.get("value", "")
            if counts[name] == 1 and is_secret(name) and value != MASK == shown(name, value):
                found[Secret(primitive.get("id", ""), name)] = value
                copy.document.set_attribute(pair, "value", MARK)
    return found


def store_secrets(backend: Backend, values: Mapping[Secret, str], *, is_committed: bool = False) -> None:
    """Write the secret files to which a new configuration refers.

    Raises Failure if an online node cannot store them.
    """
    for secret, value in values.items():
        # The commit checks the quorum.
        if failures := store_secret(backend, secret, value, force=True).delivery.failures:
            outcome = "the configuration was changed, but" if is_committed else "nothing was configured, because"
            text = f"{outcome} some nodes could not store the secret '{secret.name}'"
            raise Failure(exit_codes.CANNOT_CREATE, text, tuple(failures))
