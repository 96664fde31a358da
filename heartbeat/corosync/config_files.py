"""Replace corosync.conf and Corosync's key on a running node, and compare the files with the active configuration.

These functions block, so the daemon calls them in a worker thread.
"""

import hashlib
import os
import tempfile
import threading
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from heartbeat.config.corosync_conf import BYTES_MAX, BadConf, Section, config_digest, decoded, parse
from heartbeat.config.corosync_nodes import ListedNode, listed
from heartbeat.corosync.library_bindings import Cfg, Cmap, CorosyncError, Value, VoteFlag, Votequorum, call_with_timeout
from heartbeat.corosync.quorum_settings import read_quorum
from heartbeat.corosync.runtime_config import CONFIGURATION, is_encrypted
from heartbeat.file_changes import BadBox, CorosyncSnapshot, DeviceState, PutRingFiles
from ipc.files.atomic_write import replace_file
from ipc.system.programs import ProgramError, ProgramNotFound, ProgramTimeout, run_program
from ipc.system.waiting import wait_for

if TYPE_CHECKING:  # Tools that only read corosync.conf do not need the large cryptography library.
    from heartbeat.crypto.key_wrapping import WrappingKeyPair

CONF = Path(CONFIGURATION)
DIRECTORY, KEY = CONF.parent, CONF.with_name("authkey")
PROGRAM = Path("/usr/sbin/corosync")
_TEST_S = 30.0
_LEAVES_S_MAX = 3600.0
"""How long to wait for a removed node to stop its resources and leave the ring."""
LOG_TO_STDERR = b"\nlogging {\nto_stderr: yes\nto_syslog: no\nto_logfile: no\n}\n"
"""Logging settings that keep `corosync -t` from writing an exit message to Corosync's real log."""
_NO_LOG_FILE = b"logging {\nlogfile: /dev/null\n}\n"
"""Corosync opens its log file even if it does not use it. Only root can check that the real file can be opened."""
_NODES = "nodelist.node."
_STARTUP_OPTIONS = VoteFlag.LAST_MAN_STANDING | VoteFlag.AUTO_TIE_BREAKER | VoteFlag.ALLOW_DOWNSCALE


def read_conf(path: Path) -> str:
    """Read corosync.conf.

    Reading stops just past the maximum allowed size, so that the parser can reject an oversized file. Raises OSError.
    """
    with path.open("rb") as file:
        return decoded(file.read(BYTES_MAX + 1))


def listed_nodes() -> list[ListedNode]:
    """Return the nodes in corosync.conf, or an empty list if the file is missing or invalid."""
    try:
        return listed(parse(read_conf(CONF)))
    except OSError, BadConf:
        return []


def key_file(root: Section) -> Path:
    """Return the path of the key file that a Corosync configuration uses."""
    return Path(root.get("totem.keyfile", str(KEY)))


def validation_errors(conf: bytes) -> list[str]:
    """Return why Corosync would not start with this file on this machine."""
    if errors := _test_run(conf):
        return errors
    try:
        return list(read_quorum(parse(decoded(conf))).startup_errors)
    except BadConf as error:
        return [error.text]


def _test_run(conf: bytes) -> list[str]:
    """Return the errors that `corosync -t` finds in `conf`, or an empty list if Corosync is not installed."""
    with tempfile.NamedTemporaryFile(prefix="corosync.conf.") as file:
        file.write(conf + LOG_TO_STDERR + (_NO_LOG_FILE if os.geteuid() else b""))
        file.flush()
        try:
            done = run_program([PROGRAM, "-t", "-c", file.name], check=False, timeout_s=_TEST_S)
        except ProgramNotFound:
            return []
        except ProgramTimeout:
            return [
                f"'corosync -t' timed out after {_TEST_S:.0f} s; check that all host names in the file can be resolved"
            ]
        except ProgramError as error:
            return [error.text]
    if done.code == 0:
        return []
    lines = (done.output + done.errors).replace(file.name, CONF.name).splitlines()
    said = [line.rpartition("] ")[2] for line in lines if "exiting" not in line]
    return list(dict.fromkeys(said)) or [f"'corosync -t' exited with status {done.code}"]


def replace_files(change: PutRingFiles, node: str, lock: WrappingKeyPair, *, trial: bool) -> tuple[str, ...]:
    """Replace this node's corosync.conf and Corosync key file, and return any errors.

    With `trial`, only validate the change. Reloading Corosync is a separate step.
    """
    try:
        new = parse(decoded(change.conf))
        if config_digest(parse(read_conf(CONF))) not in (change.replaces, config_digest(new)):
            return (
                f"{CONF} differs on this node: run 'crm corosync diff' to compare the copies and 'crm "
                "corosync push' to synchronise them",
            )
        box = next((box.content for box in change.boxes if box.node == node), None)
        if change.boxes and box is None:
            return ("the key rotation request contains no copy of the new key for this node",)
        key = None if box is None else lock.open(box)
        if change.leaving and change.leaving == call_with_timeout(_own_id):
            return ()  # the leaving node must stay listed in its own file until it stops
        if trial:
            return tuple(f"Corosync would reject the file: {line}" for line in validation_errors(change.conf))
        if key is not None:
            replace_file(key_file(new), key, 0o400)
        replace_file(CONF, change.conf)
    except BadConf as error:
        return (error.at(CONF),)
    except (BadBox, CorosyncError) as error:
        return (str(error),)
    except OSError as error:
        return (f"{error.filename or CONF}: {error.strerror}",)
    if change.leaving:
        threading.Thread(target=_reload_without, args=(change.leaving,), daemon=True).start()
    return ()


def _own_id() -> int:
    with Cfg() as cfg:
        return cfg.local_node()


def _reload_without(leaving: int) -> None:
    """Wait until the node with id `leaving` has left the Corosync ring, then reload corosync.conf.

    Reloading earlier would stall the ring until that node timed out. The reload is not left to the client that
    requested the removal, because that client may have gone by then.
    """
    with suppress(CorosyncError), Cmap() as cmap, Cfg() as cfg:
        if not wait_for(lambda: leaving not in _ring(cmap), _LEAVES_S_MAX, 0.2):
            return  # the health check reports the unapplied file
        if cfg.local_node() == min(_ring(cmap), default=0):
            cfg.reload()


def _ring(cmap: Cmap) -> list[int]:
    members = cmap.below("runtime.members.")
    return [int(key.split(".")[2]) for key, value in members.items() if key.endswith(".status") and value == "joined"]


def ring_now() -> CorosyncSnapshot:
    """Return the current state of the local Corosync and its configuration files."""
    try:
        root = parse(read_conf(CONF))
        trouble = _defects(root)
    except BadConf as error:
        root, trouble = None, error.at(CONF)
    except OSError as error:
        root, trouble = None, f"cannot read {CONF}: {error.strerror}"
    try:
        now = call_with_timeout(lambda: _query_corosync(root))
    except CorosyncError as error:
        now, trouble = CorosyncSnapshot(), trouble or str(error)
    if root is None:
        return msgspec.structs.replace(now, trouble=trouble)
    return msgspec.structs.replace(now, trouble=trouble, conf=config_digest(root), key=_key_fingerprint(root))


def _defects(root: Section) -> str:
    quorum = read_quorum(root)
    if quorum.startup_errors:
        return f"Corosync cannot restart with the current {CONF}: {'; '.join(quorum.startup_errors)}"
    return quorum.hazard


def _key_fingerprint(root: Section) -> bytes:
    try:
        return hashlib.sha256(b"pacekeeper mark" + key_file(root).read_bytes()).digest()[:8]
    except OSError:
        return b""


def _query_corosync(root: Section | None) -> CorosyncSnapshot:
    with Cmap() as cmap, Votequorum() as votequorum:
        keys = cmap.below("totem.") | cmap.below("quorum.") | cmap.below(_NODES)
        places = {int(str(value)): key.removesuffix("nodeid") for key, value in keys.items() if _is_id(key)}
        names = {
            node: str(keys.get(f"{place}name") or keys.get(f"{place}ring0_addr")) for node, place in places.items()
        }
        ring, votes = _ring(cmap), votequorum.votes()
        return CorosyncSnapshot(
            not_in_force=tuple(not_in_force(root, keys)) if root is not None else (),
            ring=tuple(sorted(names.get(node, f"node {node}") for node in ring)),
            is_encrypted=is_encrypted(keys),
            token_ms=int(str(cmap.get("runtime.config.totem.token") or 0)),
            consensus_ms=int(str(cmap.get("runtime.config.totem.consensus") or 0)),
            votes=votes.total,
            needed=votes.needed,
            device=_device(votes.flags) if "quorum.device.model" in keys else "",
            startup_options=tuple(str(flag.name).lower() for flag in votes.flags & _STARTUP_OPTIONS),
        )


def _is_id(key: str) -> bool:
    return key.startswith(_NODES) and key.endswith(".nodeid")


def _device(flags: VoteFlag) -> DeviceState:
    if not (flags & VoteFlag.QDEVICE_REGISTERED and flags & VoteFlag.QDEVICE_ALIVE):
        return "stopped"
    return "votes" if flags & VoteFlag.QDEVICE_CAST_VOTE else "withholds"


def not_in_force(root: Section, keys: Mapping[str, Value]) -> Iterator[str]:
    """Yield the membership and quorum settings in corosync.conf that the running Corosync is not using.

    `keys` holds the running Corosync's cmap values.
    """
    said = {f"totem.{entry.key}": entry.value for section in root.below("totem") for entry in section.entries}
    said |= {path: value for path, value in root.paths() if path.startswith("quorum.")}
    for number, node in enumerate(root.below("nodelist.node")):
        said |= {f"{_NODES}{number}.{entry.key}": entry.value for entry in node.entries}
    said.pop("totem.key", None)  # Corosync does not expose the key
    differing = [path for path, value in said.items() if not _is_same(value, keys.get(path))]
    # For other keys, a value removed from the file cannot be distinguished from a default.
    dropped = [key for key in keys if key not in said and (_is_id(key) or key.endswith(("_addr", ".two_node")))]
    yield from dict.fromkeys("nodelist" if path.startswith(_NODES) else path for path in (*differing, *dropped))


def _is_same(said: str, running: Value | None) -> bool:
    if isinstance(running, int):
        with suppress(ValueError):
            return int(said, 16 if said.lower().startswith("0x") else 10) == running
    return said == str(running)
