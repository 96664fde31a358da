"""Performs the steps of a wizard that need root: checking the nodes, and storing generated passwords as secrets."""

from __future__ import annotations

from collections.abc import Mapping

from console.privileged.messages import FENCING
from manage.cib_backend import LiveBackend
from manage.configuration.change.edit_configuration import read_copy
from manage.resources.secrets.new_secrets import store_secrets
from manage.resources.secrets.secrets import Secret
from manage.wizards.apply import apply_wizard
from manage.wizards.arguments import fill
from manage.wizards.autodetect import with_detected_values
from manage.wizards.definition import load
from manage.wizards.generated_secrets import generated_secrets
from manage.wizards.parameter_types import is_valid
from manage.wizards.postgresql_checks import Checked
from manage.wizards.preflight import check_nodes


def prepare_wizard(name: str, values: Mapping[str, str]) -> Checked:
    """Run a wizard's checks, and store its secrets if they pass. Raises Failure, LanguageError or ValueError.

    The wizard rejects an ID that is in use, so this cannot replace the secret of an existing resource.
    """
    if name == FENCING:
        return _store_device_secrets(values)
    backend = LiveBackend()
    copy = read_copy(backend)
    nodes = copy.node_names()
    filled = fill(load(name), with_detected_values(name, values, nodes), nodes, uses_secrets=True)
    apply_wizard(copy, filled)
    checked = check_nodes(backend, copy, filled)
    if not checked.problems:
        store_secrets(backend, generated_secrets(filled))
    return checked


def _store_device_secrets(values: Mapping[str, str]) -> Checked:
    """Store the passwords of new fence devices, whose keys have the form `DEVICE/PARAMETER`."""
    backend = LiveBackend()
    copy = read_copy(backend)
    secrets = {Secret(*key.partition("/")[::2]): value for key, value in values.items()}
    for secret in secrets:
        if not is_valid("resource", secret.resource) or copy.find(secret.resource) is not None:
            raise ValueError(f"'{secret.resource}' is not the ID of a new resource")
    store_secrets(backend, secrets)
    return Checked()
