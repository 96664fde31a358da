"""Store the passwords that a wizard generates as cluster secrets."""

from __future__ import annotations

import os

from ipc import exit_codes
from ipc.tool_error import Failure
from manage import controller_connection
from manage.actions.secret_parameters import store_secret
from manage.actions.secrets import Secret
from manage.cib_backend import Backend
from manage.wizards.arguments import FilledWizard


def can_store_secrets(backend: Backend) -> bool:
    """Return whether this process can write the secret files of the cluster that it configures."""
    return (backend.live or backend.is_dry_run) and os.geteuid() == 0 and not controller_connection.is_remote()


def store_secrets(backend: Backend, filled: FilledWizard) -> None:
    """Write the secret files to which the wizard's configuration refers. Call this before the commit.

    Raises Failure if an online node cannot store them.
    """
    for name, value in filled.passwords.items() if filled.uses_secrets else ():
        if failures := store_secret(backend, Secret(filled.texts["id"], name), value).delivery.failures:
            text = f"nothing was configured, because some nodes could not store the secret '{name}'"
            raise Failure(exit_codes.CANNOT_CREATE, text, tuple(failures))
