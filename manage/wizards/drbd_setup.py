"""Creates a DRBD device with an ext4 filesystem on two nodes, and copies a service's directories to it.

The original directories are never changed. Until the commit, the service can therefore always continue on them, and a
later run can bring the copy up to date. `drbd_record` decides whether that run may overwrite the disks.
"""

from __future__ import annotations

import os
import re
import secrets
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress

from msgspec.structs import replace

from ipc import exit_codes
from ipc.change_intent import intending
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.remote_execution.run_on_nodes import (
    put_file,
    require_success,
    run_everywhere,
    run_on,
    script,
    systemctl,
)
from manage.procedures.procedure import ProcedureContext, ProcedureError, clean_exit_on_signal, exclusive, settle
from manage.procedures.temporary_stops import end_temporary_stops, stop_temporarily
from manage.resources.replication.drbd import DrbdState, parse_status, status_command
from manage.state.status.queries import active_nodes
from manage.wizards import drbd_record
from manage.wizards.drbd_checks import COPY_S, DrbdPlan, handlers, shared_disk_text
from manage.wizards.drbd_request import DrbdRequest
from ocf.lib import process_table
from ocf.lib.mounts import is_within

_CONNECT_S, _EXIT_S, _PROGRESS_S, _POLL_S = 60.0, 30.0, 10.0, 0.5
_FILES_VANISHED = 24
"""An exit status of rsync."""
_RSYNC = (
    "rsync", "-aHAXS", "--numeric-ids", "--delete", "--relative", "--info=progress2", "--no-inc-recursive",
    "--modify-window=-1",  # A file can change twice within a second and keep its size.
)  # fmt: skip
_DOWN = """\
if mountpoint -q "$2"; then umount "$2"; udevadm settle; fi
[ ! -d "$2" ] || rmdir "$2"
[ ! -e /sys/module/drbd ] || ! drbdsetup events2 --now "$1" | grep -q '^exists resource' || drbdsetup down "$1"
"""
_CREATE_VOLUME = """\
lvs "$1/$2" >/dev/null 2>&1 || lvcreate --yes --wipesignatures y --name "$2" --size "$3" "$1"
"""
_UNMOUNT = 'umount "$1"; rmdir "$1"'


def resource_file(plan: DrbdPlan) -> str:
    """Return the text of DRBD's configuration file, with a new secret that authenticates the peer."""
    request, fencing = plan.request, "fencing resource-and-stonith;"
    lines = [
        f"device /dev/drbd{plan.record.minor};",
        f'disk "{request.backing_device}";',
        "meta-disk internal;",
        "options { auto-promote no; }" if plan.is_drbd_9 else f"disk {{ {fencing} }}",
        "net {",
        "    protocol C;",
        "    cram-hmac-alg sha256;",
        f'    shared-secret "{secrets.token_hex(24)}";',
        *[f"    {fencing}"] * plan.is_drbd_9,
        "}",
        "handlers {",
        *(f"    {name} {path};" for name, path in handlers(is_drbd_9=plan.is_drbd_9).items()),
        "}",
        *(
            f"on {node} {{ address {f'ipv6 [{address}]' if ':' in address else address}:{plan.record.port}; }}"
            for node, address in plan.addresses.items()
        ),
    ]
    return "".join([f"resource {request.name} {{\n", *(f"    {line}\n" for line in lines), "}\n"])


@contextmanager
def data_on_drbd(context: ProcedureContext, plan: DrbdPlan) -> Iterator[None]:
    """Stop the service and copy its data. The `with` block must call `end_stop` and commit. Raises Failure."""
    setup = _Setup(context, plan)
    with exclusive(context, "DRBD setup"), clean_exit_on_signal():
        # Another command may have changed the disks since the checks.
        can_continue = drbd_record.require_overwritable(plan.request, drbd_record.read_record(plan.request))
        try:
            setup.start_device(is_new=not can_continue)
            setup.copy_data()
        except BaseException:
            setup.give_up()
            raise
        try:
            yield
        except BaseException as error:
            setup.recover_from_commit(error)
            raise
        drbd_record.delete_record(plan.request)
    context.info(
        f"the original files remain on {plan.request.node}, hidden below the mounts on "
        f"{', '.join(plan.request.directories)}. They are no longer updated"
    )


def end_stop(copy: WorkingCopy, plan: DrbdPlan) -> None:
    """Let the service start in the commit that adds its storage, so that no interruption leaves it stopped."""
    service = plan.request.service
    if active_nodes(copy.cib, service):
        raise ProcedureError(f"{service} was started during the copy, so the copy is outdated")
    end_temporary_stops(copy, [service])


class _Setup:
    def __init__(self, context: ProcedureContext, plan: DrbdPlan) -> None:
        self._context, self._plan, self._request, self._record = context, plan, plan.request, plan.record
        self._here = [plan.request.node]
        self._staging = f"/run/pacekeeper-drbd-{plan.request.name}"
        self._stopped_units: list[str] = []

    def start_device(self, *, is_new: bool) -> None:
        request, name = self._request, self._request.name
        self._context.info(
            f"{'creating' if is_new else 'continuing with'} the DRBD device {name} on {' and '.join(request.nodes)}"
        )
        self._record = replace(self._record, mounts=0) if is_new else self._record
        drbd_record.write_record(request, self._record)
        self._stop_device()
        written = put_file(request.nodes, request.resource_file, resource_file(self._plan).encode(), 0o600)
        require_success(f"cannot write {request.resource_file}", written)
        if is_new:
            self._create_metadata()
        run_everywhere(request.nodes, script("drbd-up", 'modprobe drbd; drbdadm up "$1"', name), "cannot start DRBD")
        # The fence handler needs the clone. Without it, a lost connection would block the copy forever.
        self._drbdadm(
            self._here, "net-options" if self._plan.is_drbd_9 else "disk-options", "--fencing=dont-care", name
        )
        self._wait_for_connection()
        if is_new:
            # Both disks are empty, so the initial synchronisation is skipped.
            self._drbdadm(self._here, "new-current-uuid", "--clear-bitmap", f"{name}/0")
        self._wait_until_in_sync()
        self._drbdadm(self._here, "primary", name)
        linked = script("drbd-link", 'udevadm settle; test -b "$1"', request.device)
        run_everywhere(
            request.nodes, linked, f"udev has not created {request.device}", advice="Install DRBD's udev rules."
        )
        if is_new:
            making = ["mkfs.ext4", "-q", "-F", "-E", "nodiscard", "-U", self._record.filesystem, request.device]
            run_everywhere(self._here, making, "cannot create the filesystem", COPY_S)

    def copy_data(self) -> None:
        request = self._request
        self._mount()
        self._context.info(f"copying {', '.join(request.directories)} ({self._plan.data_bytes >> 20} MiB)")
        copy_directories(self._context, request.directories, self._staging, is_final=False)
        run_everywhere(self._here, ["sync", "--file-system", self._staging], "cannot flush the copy", COPY_S)
        self._stop_service()
        if not wait_for(lambda: not processes_using(request.directories), _EXIT_S, _POLL_S):
            users = ", ".join(processes_using(request.directories))
            raise ProcedureError(f"the directories are still in use by {users}. Stop these processes")
        self._context.info("copying the last changes")
        began = time.time()
        copy_directories(self._context, request.directories, self._staging, is_final=True)
        run_everywhere(self._here, script("unmount", _UNMOUNT, self._staging), "cannot unmount the copy", COPY_S)
        self._drbdadm(self._here, "adjust", request.name)  # This enables the fence handler.
        self._wait_until_in_sync()
        newer = ["find", *request.directories, "-newerct", f"@{began:.6f}", "-print", "-quit"]
        if changed := run_everywhere(self._here, newer, "cannot check the copy", COPY_S)[request.node].strip():
            raise ProcedureError(f"{changed} changed while the service was stopped. Stop the program that writes it")
        # DRBD stays primary here, so that the cluster keeps it promoted and starts the service on this node.

    def give_up(self) -> None:
        """Let the service continue on its original data, and stop DRBD."""
        try:
            if self._stopped_units:
                systemctl(self._here, "start", "--", *self._stopped_units, timeout_s=COPY_S)
            elif not self._plan.units:
                edit(self._context.backend, lambda copy: end_temporary_stops(copy, [self._request.service]))
            self._stop_device()
        except Failure as error:
            self._context.warning(" ".join([error.text, *map(str.strip, error.details)]))
        self._context.warning("the service keeps its original data. To continue the setup, repeat the command")

    def recover_from_commit(self, error: BaseException) -> None:
        """Give up only if the commit has certainly failed. Otherwise the service could write to outdated data."""
        is_rejected = isinstance(error, Exception) and getattr(error, "rc", 0) != exit_codes.TIMEOUT
        with suppress(Failure):
            pairs = read_copy(self._context.backend).root.iterfind(".//nvpair[@name='drbd_resource']")
            if is_rejected and all(each.get("value") != self._request.name for each in pairs):
                self.give_up()
                return
        self._context.warning("the commit may have taken effect. If 'crm status' shows no DRBD, repeat the command")

    def _drbdadm(self, nodes: Sequence[str], *words: str) -> None:
        run_everywhere(nodes, ["drbdadm", *words], f"'drbdadm {' '.join(words)}' failed")

    def _stop_device(self) -> None:
        for node in self._request.nodes:  # The primary stops first, because it would otherwise fence its peer.
            run_everywhere([node], script("drbd-down", _DOWN, self._request.name, self._staging), "cannot stop DRBD")

    def _create_metadata(self) -> None:
        request = self._request
        if request.size:
            creating = script("create-volume", _CREATE_VOLUME, request.disk, request.name, request.size)
            for node in request.nodes:  # One after the other, in case the nodes share the volume group.
                run_everywhere([node], creating, f"cannot create {request.backing_device}")
        erasing = script(
            "erase", 'wipefs --all "$1"; dd if=/dev/zero of="$1" bs=1M count=1 conv=fsync', request.backing_device
        )
        run_everywhere(request.nodes, erasing, f"cannot erase {request.backing_device}")
        self._drbdadm(self._here, "create-md", "--force", request.name)
        if drbd_record.read_content(request, request.peer).signatures:  # Virtual disks often have no WWN to compare.
            run_on(self._here, erasing, _CONNECT_S)
            raise ProcedureError(shared_disk_text(request))
        self._drbdadm([request.peer], "create-md", "--force", request.name)

    def _wait_for_connection(self) -> None:
        request = self._request
        if not wait_for(lambda: _state(request, request.node).connection == "Connected", _CONNECT_S, _POLL_S):
            raise ProcedureError(
                f"DRBD did not connect within {_CONNECT_S:g} s. Allow TCP port {self._record.port} between "
                f"{' and '.join(self._plan.addresses.values())}, and read the kernel log"
            )

    def _wait_until_in_sync(self) -> None:
        def states() -> list[DrbdState]:
            return [_state(self._request, node) for node in self._request.nodes]

        while not wait_for(lambda: all(each.is_in_sync for each in states()), _PROGRESS_S, _POLL_S):
            own, other = states()
            if own.connection == "Connected" and own.replication:
                self._context.info(f"DRBD is synchronising: {own.percent_in_sync}%")
            elif not (own.is_in_sync and other.is_in_sync):
                raise ProcedureError(
                    f"DRBD is not in sync: the connection is {own.connection}, and the disks are {own.disk} and "
                    f"{other.disk}. Read the kernel log on both nodes"
                )

    def _mount(self) -> None:
        mounts = drbd_record.read_content(self._request, self._request.node).mounts
        self._record = replace(self._record, mounts=mounts + 1)
        drbd_record.write_record(self._request, self._record)
        # Only root may enter the top directory, because the parents of an original may have restricted the access.
        mounting = script(
            "mount", 'mkdir "$2"; mount -t ext4 "$1" "$2"; chmod 700 "$2"', self._request.device, self._staging
        )
        run_everywhere(self._here, mounting, "cannot mount the new filesystem")

    def _stop_service(self) -> None:
        request, backend = self._request, self._context.backend
        if units := self._plan.units:
            states = systemctl(self._here, "is-active", "--", *units, check=False)[0].out.split()
            is_stopped = (each in ("inactive", "failed") for each in states)
            self._stopped_units = [unit for unit, stopped in zip(units, is_stopped, strict=True) if not stopped]
            self._context.info(f"stopping {', '.join(units)}")
            for unit in reversed(units):
                systemctl(self._here, "stop", "--", unit, timeout_s=COPY_S)
            return

        def stop(copy: WorkingCopy) -> None:
            if others := set(active_nodes(copy.cib, request.service)) - {request.node}:
                raise ProcedureError(f"{request.service} has moved to {min(others)}, so the copy is outdated")
            stop_temporarily(copy, request.service, "restart")

        self._context.info(f"stopping {request.service}")
        with intending(f"stopped {request.service} to copy its data"):
            edit(backend, stop)
        settle(self._context)
        if active_nodes(read_copy(backend).cib, request.service):
            raise ProcedureError(f"{request.service} did not stop. Run 'crm status' for details")


def _state(request: DrbdRequest, node: str) -> DrbdState:
    return parse_status(run_everywhere([node], status_command(request.name), "cannot query DRBD")[node])


def copy_directories(context: ProcedureContext, directories: Sequence[str], target: str, *, is_final: bool) -> None:
    """Make the directories' paths below `target` exact copies, and report the progress. Raises Failure."""
    command, reported = [*_RSYNC, "--", *directories, f"{target}/"], time.monotonic()
    with (
        tempfile.TemporaryFile() as errors,
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, text=True) as rsync,
    ):
        try:
            for line in rsync.stdout or ():
                if time.monotonic() - reported >= _PROGRESS_S and (percent := re.search(r"\d+%", line)):
                    context.info(f"copied {percent[0]}")
                    reported = time.monotonic()
        except BaseException:
            rsync.terminate()
            raise
        if rsync.wait() not in ((0,) if is_final else (0, _FILES_VANISHED)):
            errors.seek(0)
            lines = errors.read().decode(errors="replace").splitlines()
            raise ProcedureError("rsync could not copy the directories", tuple(f"  {each}" for each in lines[:5]))


def processes_using(directories: Sequence[str]) -> list[str]:
    """Describe the local processes that work in the directories, and would keep using the originals after a mount."""

    def is_user(process: process_table.ProcessInfo) -> bool:
        links = ["cwd", "root"]
        with suppress(OSError):
            links += [f"fd/{number}" for number in os.listdir(process.path("fd"))]
        paths = [*map(process.link, links), *re.findall(r"(?m)^\S+ .w.s .*? (/.*)$", process.memory_map())]
        return any(is_within(path, directory) for path in paths for directory in directories)

    return [f"{each.name} (PID {each.pid})" for each in process_table.scan() if is_user(each)]
