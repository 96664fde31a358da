"""Change and compare secret parameter values, which are stored in files on each node instead of the CIB.

A tool changes the local files, and the controller replicates them. Nodes that the controller cannot serve are reached
with shell commands.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress

from msgspec import Struct

from crmd.client import Client, ClientError, names_server
from crmd.secret_sync import shell_transfer
from crmd.secret_sync.messages import (
    TOPIC,
    CompareSecret,
    SecretsFailure,
    SecretsOutcome,
    SyncSecrets,
    TransferError,
    decode,
    encode,
)
from crmd.secret_sync.records import Records, SecretKey, describe_difference, newest, updates_for
from crmd.secret_sync.store import LocalSecrets
from ipc import exit_codes
from ipc.access.secret_files import BYTES_MAX, NoSecret, read_secret, secret_path, secrets_directory
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.nodes.remote_execution.run_on_nodes import command_error_text, is_local_node, known_nodes, run_on

_TIMEOUT_S = 30.0


class Delivery(Struct, frozen=True):
    """The nodes that did not receive a change."""

    failures: list[str]
    """An error message for each node that failed."""
    offline: list[str]
    """The nodes that receive the change when they join."""

    @property
    def offline_notice(self) -> str:
        return f"offline nodes receive the change when they join the cluster: {', '.join(self.offline)}"


class Secret(Struct, frozen=True):
    """A resource parameter whose value is stored in a file on each node. All methods raise Failure."""

    resource: str
    name: str

    @property
    def path(self) -> str:
        """The path of the secret's file, which is the same on all nodes."""
        with _converted_errors():
            return str(secret_path(NodeDirectories.from_environment(), self.resource, self.name))

    def read(self) -> str:
        """Return the value stored on this node."""
        with _converted_errors():
            return read_secret(NodeDirectories.from_environment(), self.resource, self.name)

    def has_value(self, value: str, nodes: Sequence[str]) -> bool:
        """Return whether this node and the online nodes among `nodes` store the given value."""
        try:
            return self.read() == value and not any(self.compare(nodes, with_offline=False).values())
        except Failure:
            return False

    def write(self, value: str, nodes: Sequence[str], *, force: bool = False) -> Delivery:
        """Store the value on this node and on `nodes`."""
        content = value.encode()
        if len(content) > BYTES_MAX:
            text = f"the value of '{self.name}' has {len(content)} bytes, but a secret can have at most {BYTES_MAX}"
            raise Failure(exit_codes.DATA_ERROR, text)
        return self._change(content, nodes, force)

    def remove(self, nodes: Sequence[str], *, force: bool = False) -> Delivery:
        """Delete the secret from this node and from `nodes`."""
        return self._change(None, nodes, force)

    def compare(self, nodes: Sequence[str], *, with_offline: bool = True) -> dict[str, str]:
        """Return for each node how its value differs from the local one, or "" if the values are equal."""
        self.read()
        key = (self.resource, self.name)
        with _converted_errors():
            own = _local().load()
        outcome = _ask_controller(CompareSecret(key), nodes)
        copies, errors = _fetch(_remaining(nodes, outcome, with_offline=with_offline))
        found = outcome.reached | {node: describe_difference(own, other, key) for node, other in copies.items()}
        found |= {node: f"could not be checked: {error}" for node, error in errors.items()}
        return {node: found[node] for node in nodes if node in found}

    def _change(self, value: bytes | None, nodes: Sequence[str], force: bool) -> Delivery:
        with _converted_errors(exit_codes.ERROR if value is None else exit_codes.CANNOT_CREATE):
            _local().load()  # Reject an unprivileged user before other nodes are contacted.
            if nodes and not force and not names_server() and _lacks_quorum():
                text = (
                    f"the secret '{self.name}' of '{self.resource}' was not changed, because this node has no quorum "
                    "for configuration changes and could overwrite a newer value"
                )
                way = "Run the command on a node that has quorum. To override this check, use 'crm -F resource secret'."
                raise Failure(exit_codes.QUORUM, text, (way,))
            key = (self.resource, self.name)
            _synchronise(nodes, {key})  # The new version must exceed all known ones, even if this clock is behind.
            _local().change(key, value)
            return _synchronise(nodes, {key})


def other_nodes(backend: Backend) -> list[str]:
    """Return the other nodes that store secrets. A CIB file has none, because it may describe another cluster."""
    return [node for node in known_nodes(backend) if not is_local_node(node)] if backend.live else []


def synchronise_all(nodes: Sequence[str]) -> Delivery:
    """Give this node and `nodes` the newest secrets, using SSH for offline nodes. Raises Failure."""
    with _converted_errors():
        _local().prefer_unversioned()
        keys = set(_local().load())
        return _synchronise(nodes, keys, with_offline=True)


def exchange_with_members(directories: NodeDirectories, timeout_s: float) -> SecretsOutcome | None:
    """Have the local controller replicate all secrets now. Return None if it is stopped or cannot replicate."""
    with suppress(ClientError), Client.connect(directories, timeout_s) as client:
        reply = decode(client.inspect_node(client.state().node, TOPIC, encode(SyncSecrets())).out)
        return reply if isinstance(reply, SecretsOutcome) else None
    return None


def _lacks_quorum() -> bool:
    """Return whether the local controller runs in a partition that may not change the configuration."""
    with suppress(ClientError), Client.connect() as client:
        return not client.state().config_writes
    return False


def _synchronise(nodes: Sequence[str], keys: set[SecretKey], *, with_offline: bool = False) -> Delivery:
    """Have the controller replicate all secrets, and exchange `keys` directly with the nodes where that fails.

    Other secrets are not stored here, because this machine may not be a member.
    """
    outcome = _ask_controller(SyncSecrets(), nodes)
    remaining = _remaining(nodes, outcome, with_offline=with_offline)
    copies, errors = _fetch(remaining if keys else ())
    own = _local().load()
    current = {key: record for key, record in newest([own, *copies.values()])[0].items() if key in keys}
    _local().merge(updates_for(own, current))
    directory = secrets_directory(NodeDirectories.from_environment())
    for key, record in current.items():
        behind = [node for node, other in copies.items() if updates_for(other, {key: record})]
        command, given = shell_transfer.write_command(directory, record)
        errors |= {ran.node: command_error_text(ran) for ran in run_on(behind, command, _TIMEOUT_S, given) if ran.code}
    if copies:
        _ask_controller(SyncSecrets(), nodes)  # This forwards the fetched values, and clears failures on those nodes.
    failures = [f"{node}: {_reasons(outcome.failed.get(node, ''), error)}" for node, error in errors.items()]
    return Delivery(failures, [node for node in nodes if node not in (*outcome.reached, *remaining)])


def _reasons(of_controller: str, of_command: str) -> str:
    return f"{of_controller}. Copying the file also failed: {of_command}" if of_controller else of_command


def _ask_controller(request: SyncSecrets | CompareSecret, nodes: Sequence[str]) -> SecretsOutcome:
    """Send a request to the local controller. If it is stopped or cannot replicate, all nodes count as failed."""
    if nodes and not names_server():
        with suppress(ClientError), Client.connect() as client:
            reply = decode(client.inspect_node(client.state().node, TOPIC, encode(request)).out)
            if isinstance(reply, SecretsOutcome):
                return reply
            if isinstance(reply, SecretsFailure):
                return SecretsOutcome({}, dict.fromkeys(nodes, reply.reason))
    return SecretsOutcome({}, dict.fromkeys(nodes, ""))


def _remaining(nodes: Sequence[str], outcome: SecretsOutcome, *, with_offline: bool) -> list[str]:
    return [node for node in nodes if node in outcome.failed or (with_offline and node not in outcome.reached)]


def _fetch(nodes: Sequence[str]) -> tuple[dict[str, Records], dict[str, str]]:
    """Read the secrets of nodes with a shell command. Return the records and the errors, by node."""
    copies, errors = {}, {}
    command = shell_transfer.read_command(secrets_directory(NodeDirectories.from_environment()))
    for ran in run_on(nodes, command, _TIMEOUT_S):
        if ran.code:
            errors[ran.node] = command_error_text(ran)
            continue
        try:
            copies[ran.node] = shell_transfer.parse_output(ran.out)
        except TransferError as error:
            errors[ran.node] = str(error)
    return copies, errors


def _local() -> LocalSecrets:
    return LocalSecrets(NodeDirectories.from_environment())


@contextmanager
def _converted_errors(code: int = exit_codes.NO_PERMISSION) -> Iterator[None]:
    try:
        yield
    except NoSecret as error:
        raise Failure(exit_codes.NO_SUCH, str(error)) from None
    except OSError as error:
        raise Failure(code, f"cannot access {error.filename or 'the secret files'}: {error.strerror}") from None
