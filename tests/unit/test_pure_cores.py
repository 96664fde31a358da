"""Cores perform no I/O.

Every module is a core unless it or its subpackage is listed here as an I/O shell. A core may use `pathlib` only for
file names.
"""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
OUTSIDE = {
    "asyncio", "fcntl", "logging", "multiprocessing", "os", "queue", "random", "select", "selectors", "shutil",
    "signal", "socket", "subprocess", "tempfile", "threading", "time",
}  # fmt: skip
PLUMBING = {"ipc.system.boot_clock", "ipc.system.programs", "ipc.system.waiting"}
FILE_ACCESS = {"open", "read_text", "read_bytes", "text_or_empty", "write_text", "write_bytes", "mkdir", "unlink"}

SHELLS = {
    "cib": {"disk", "store"},
    "crmd": {
        "__main__", "alerts.agent_runner", "alerts.dispatcher", "alerts.worker",
        "classic_import.importer", "classic_import.haresources", "classic_import.input_files",
        "classic_import.unapplied_edit", "client",
        "corosync_conf", "daemon", "helper_process", "incidents.storage", "incidents.tracker", "log",
        "pacemaker_cib_mirror", "remote_access.certificate_fetch", "remote_access.client",
        "remote_access.credential_files", "remote_access.gate", "remote_access.proxy_supervisor",
        "remote_access.remote_node_certificates", "remote_access.session", "serving.api", "serving.fair_semaphore",
        "serving.file_descriptor_limit", "serving.listener", "serving.query_worker", "serving.remote_node_channels",
        "serving.sbd_drbd_status", "serving.subscription", "serving.xpath_query_process", "secret_sync.store",
    },
    "heartbeat": {
        "__main__", "arbiter_command", "client", "cluster_queries", "command", "config.authkeys",
        "config.cluster_stack", "config.ha_cf", "corosync.config_files", "corosync.connection_threads",
        "corosync.last_words", "corosync.library_bindings", "corosync.runtime_config", "corosync.service_control",
        "crypto.key_wrapping", "daemon", "last_words", "lock_file", "network.interfaces", "network.link_manager",
        "network.link_reconciler", "network.link_sender", "network.links", "network.mtu_probes",
        "network.periodic_pings", "network.pings", "network.stack_mismatch_detection",
        "network.tcp_port_check", "status_query",
        "network.tcp_streams", "preflight_checks", "realtime_scheduling", "supervision.child_processes", "systemd_unit",
        "tiebreak.arbiter_daemon", "tiebreak.arbiter_link", "environment_file", "corosync.network_wait",
        "network.name_lookup", "node_name_checks", "identity.hardware",
    },
    "lrmd": {
        "__main__", "agent_environment", "agent_finder", "agent_log_errors", "agent_path", "agent_processes",
        "agent_spawn", "agent_worker", "classes", "client", "client_connections", "containers", "daemon",
        "failed_service_logs", "metadata_cache", "python_agent_process", "saved_secrets", "saved_state_files",
        "supervisor_link", "systemd.dbus_client", "systemd.drop_in", "systemd.init_script", "systemd.journal",
        "systemd.operation", "systemd.service_check", "agent_log_relay", "target_watcher", "systemd.start_guards",
        "systemd.start_permits", "systemd.cgroups", "systemd.leftovers", "systemd.members",
    },
    "pengine": {"__main__", "local_timezone"},
    "remoted": {
        "__main__", "cli_request_relay", "crash_cleanup", "daemon", "executor_process",
        "lease_file", "secret_store", "tls_listener", "trusted_ca_certificates",
    },
    "stonith": set[str](),
}  # fmt: skip
POSTGRESQL_CORE = ("config_text", "hba_text", "promotion_rules", "records", "repair_rules", "sync_rules")


def cores() -> list[Path]:
    """Every module of the packages above that is neither one of their shells nor in a room of shells."""
    return [ROOT / f"ocf/postgres/{each}.py" for each in POSTGRESQL_CORE] + sorted(
        path
        for package, shells in SHELLS.items()
        for path in (ROOT / package).rglob("*.py")
        if not shells & {name(path), name(path).partition(".")[0]}
    )


def name(path: Path) -> str:
    """Of a module within its package: `room.module`."""
    return ".".join(path.relative_to(ROOT).with_suffix("").parts[1:])


def reaches_outside(tree: ast.Module) -> Iterator[str]:
    """What a core must not do, by line."""
    for node in ast.walk(tree):
        match node:
            case ast.Import(names=names):
                for name in names:
                    if name.name.partition(".")[0] in OUTSIDE:
                        yield f"{node.lineno}: imports {name.name}"
            case ast.ImportFrom(module=str(module)) if module.partition(".")[0] in OUTSIDE or module in PLUMBING:
                yield f"{node.lineno}: imports from {module}"
            case ast.Call(func=ast.Name(id="open")):
                yield f"{node.lineno}: opens a file"
            case ast.Call(func=ast.Attribute(value=ast.Name(id=owner), attr=attribute)) if (
                attribute in FILE_ACCESS and owner in ("path", "file", "Path")
            ):
                yield f"{node.lineno}: {owner}.{attribute}"


@pytest.mark.parametrize("path", cores(), ids=lambda path: ".".join(path.relative_to(ROOT).with_suffix("").parts))
def test_core_performs_no_io(path: Path) -> None:
    assert list(reaches_outside(ast.parse(path.read_text(encoding="utf-8")))) == []


def test_listed_shells_exist() -> None:
    places = {f"{package}.{shell}": ROOT.joinpath(package, *shell.split("."))
              for package, shells in SHELLS.items() for shell in shells}  # fmt: skip
    gone = [shell for shell, place in places.items() if not (place.is_dir() or place.with_suffix(".py").exists())]
    assert gone == []


def test_clock_access_is_detected() -> None:
    assert list(reaches_outside(ast.parse("def f():\n    import time\n    return time.time()\n"))) == [
        "2: imports time"
    ]
