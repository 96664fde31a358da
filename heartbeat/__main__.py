"""Entry point of the heartbeat daemon: `python -m heartbeat --node NAME [--bind ADDRESS]`.

The `heartbeat` command starts this process and passes the node's directories in the environment. Exit codes follow LSB
init scripts: 6 for an invalid configuration and 1 for any other startup failure.
"""

from ipc.startup_imports import startup_imports
lazy from heartbeat.corosync.runtime_config import RingUnusable, query_ring
lazy from heartbeat.daemon.corosync_stack import CorosyncDaemon
lazy from heartbeat.daemon.native_stack import HeartbeatDaemon

with startup_imports(__name__):
    import asyncio
    import os
    import sys
    import threading
    from collections.abc import Callable
    from pathlib import Path
    from typing import Any

    from heartbeat.config.cluster_stack import record_engine, recorded_engine
    from heartbeat.config.log_destinations import agents_log, facility_of, logfile_of
    from heartbeat.daemon.base_daemon import BaseDaemon, LocalNode
    from heartbeat.daemon.log import Log
    from heartbeat.daemon.state_file import StateUnreadable, read_state
    from heartbeat.lock_file import take_lock
    from heartbeat.preflight_checks import check_files
    from heartbeat.realtime_scheduling import release_large_blocks_eagerly
    from heartbeat.supervision.child_processes import CommandOf
    from heartbeat.systemd_unit import notify
    from ipc.files.executor_state import active_resources
    from ipc.files.node_directories import NodeDirectories
    from ipc.files.start_problem import record_start_failure
    from ipc.log.record import Note
    from ipc.log.rotation import OUTPUT_VARIABLE, reopen_output
    from ipc.log.syslog import FACILITY_VARIABLE
    from ipc.module_command import module_command
    from ipc.node_options import start_state
    from ipc.system.node_name import local_node_name, publish_node_name, store_node_name

NOT_CONFIGURED = 6
FAILED = 1


def main(arguments: list[str], command_of: CommandOf = module_command) -> int:
    """Run the daemon and return its exit code. `command_of` supplies the command lines of its child processes."""
    options = dict(zip(arguments[::2], arguments[1::2], strict=False))
    directories = NodeDirectories.from_environment()
    machine = local_node_name()
    name = options.get("--node") or machine
    place = LocalNode(name, directories, options.get("--bind"), is_machine=name == machine)
    os.umask(0o027)
    release_large_blocks_eagerly()
    try:
        lock = take_lock(directories.run / "heartbeat.lock")
        saved = read_state(directories.state)
    except (OSError, StateUnreadable) as error:
        return _fail(str(error))
    if lock is None:
        sys.stderr.write(f"heartbeat: another heartbeat daemon is already using the run directory {directories.run}\n")
        return FAILED
    checked = check_files(directories, name, unavailable=None)  # the daemon waits for unavailable links
    if checked.config is None or checked.keys is None:
        for line in checked.lines:
            sys.stderr.write(line + "\n")
        return NOT_CONFIGURED
    config = checked.config
    debugfile = None if config.debugfile is None else Path(config.debugfile)
    facility = facility_of(config, os.environ)
    try:
        log = Log(name, logfile_of(config, directories), debugfile, facility, directories.log / "ha-log")
    except OSError as error:
        return _fail(f"cannot open the log file: {error}")
    log.set_debug(config.debug)
    os.environ.update(agents_log(config, directories, name) | {FACILITY_VARIABLE: facility})
    for line in checked.lines:
        log.note(Note("notice", "config.problem", line))
    if place.is_machine:
        _keep_name(place, log)
    try:
        directories.cib_loaded.unlink(missing_ok=True)
        # Standby would stop the resources that the node has left running, as soon as maintenance ends.
        if start_state(os.environ) and not (start_state(os.environ) == "standby" and active_resources(directories)):
            directories.start_state_pending.touch()
        daemon: BaseDaemon[Any, Any]
        if config.engine == "corosync":
            try:
                daemon = CorosyncDaemon(place, config, checked.keys, saved, query_ring(name), log, command_of)
            except RingUnusable as error:
                _fail(str(error))
                return NOT_CONFIGURED
        else:
            daemon = HeartbeatDaemon(place, config, checked.keys, saved, log, command_of)
        if recorded_engine(directories.state) != config.engine:  # first start; `check_files` rejects later changes
            record_engine(directories.state, config.engine)
        return asyncio.run(daemon.run(_when_ready(log)))
    except OSError as error:
        return _fail(str(error))
    finally:
        log.close()


def _keep_name(place: LocalNode, log: Log) -> None:
    """Store the node's name, for nodes that were set up by hand."""

    def write() -> None:
        for store in (publish_node_name, store_node_name):
            try:
                store(place.directories, place.name)
            except OSError as error:
                log.note(Note("warning", "config.problem", f"Cannot store the node name: {error}"))

    threading.Thread(target=write, name="node name", daemon=True).start()  # a stalled disk must not delay the start


def _when_ready(log: Log) -> Callable[[], None]:
    """Return a callback that reports readiness to systemd and redirects later output, such as tracebacks, to
    the log.
    """

    def ready() -> None:
        notify(os.environ.pop("NOTIFY_SOCKET", ""), "READY=1")
        if not os.isatty(2):
            os.environ[OUTPUT_VARIABLE] = str(log.children)
            reopen_output()

    return ready


def _fail(text: str) -> int:
    sys.stderr.write(f"heartbeat: {text}\n")
    record_start_failure(NodeDirectories.from_environment().run, text)
    return FAILED


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
