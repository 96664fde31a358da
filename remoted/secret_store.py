"""Store secrets received from a member in the remote node's run directory for as long as they are needed."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from crmd.remote_messages import Secrets
from ipc.access.secret_files import MARK, RECEIVED_SECRETS_DIRECTORY, NoSecret, received_secret_path
from ipc.files.directory_writer import DirectoryWriter
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from lrmd.messages import Cancel, ControllerToExecutor, Execute, ExecutorToController, Finished
from remoted.secret_lifetimes import SecretNeeds

_WRITE_S = 0.5


class SecretStore:
    """Stores the secret parameters that a remote node receives from the cluster in files, for as long as they are
    needed.

    Secrets are written only if the operation that they were sent for is actually executed.
    """

    def __init__(self, directories: NodeDirectories, note: Callable[[Note], None]) -> None:
        self._directories = directories
        self._note = note
        self._writer = DirectoryWriter(directories.run, _WRITE_S)
        self._needs = SecretNeeds()
        self._written: set[str] = set()
        self._last = Secrets("", {})

    def receive(self, secrets: Secrets) -> None:
        """Keep received secret parameter values in memory for the next action request from the cluster."""
        self._last = secrets

    def before_request(self, message: ControllerToExecutor) -> None:
        """Write or remove secrets as required before a message is sent to the executor."""
        if isinstance(message, Cancel):
            self._needs.cancelled(message)
            self._sweep()
        elif isinstance(message, Execute) and MARK in message.operation.parameters.values():
            secrets, self._last = self._last, Secrets("", {})
            self._needs.requested(message.operation)
            if secrets.resource == (message.operation.secrets_of or message.operation.resource):
                self._write(secrets)

    def reported(self, message: ExecutorToController) -> None:
        """Remove the secrets that are no longer needed after an operation has finished."""
        if isinstance(message, Finished) and self._written:
            self._needs.finished(message)
            self._sweep()

    def clear(self) -> None:
        """Delete all stored secret parameters. Call this only while no executor is running.

        Resources that were left running are not affected, because the executor keeps its own copy of their secrets.
        """
        self._needs, self._written = SecretNeeds(), set()
        self._remove(self._directories.run / RECEIVED_SECRETS_DIRECTORY)

    def _write(self, secrets: Secrets) -> None:
        try:
            for name, value in secrets.values.items():
                path = received_secret_path(self._directories, secrets.resource, name)
                self._written.add(secrets.resource)
                self._writer.write(path, partial(_store, path, value))
        except (OSError, NoSecret) as error:
            self._note(Note("error", "secrets.failed", f"cannot store the secrets of {secrets.resource}: {error}"))

    def _sweep(self) -> None:
        for resource in self._written - self._needs.needed():
            self._written.remove(resource)
            self._remove(self._directories.run / RECEIVED_SECRETS_DIRECTORY / resource)

    def _remove(self, directory: Path) -> None:
        with suppress(OSError):
            self._writer.write(directory, partial(shutil.rmtree, directory, ignore_errors=True))


def _store(path: Path, value: str) -> None:
    for directory in (path.parent.parent, path.parent):
        directory.mkdir(mode=0o700, exist_ok=True)
    new = path.parent.with_name(".new")
    with open(new, "wb", opener=lambda file, flags: os.open(file, flags, 0o600)) as stream:
        stream.write(f"{value}\n".encode())
    new.replace(path)
