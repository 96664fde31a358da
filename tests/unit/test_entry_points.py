"""Every process that is started by name is in the table, exists, and keeps its released name."""

import re
from pathlib import Path
from typing import get_args

import pytest

from ipc import entry_points
from ipc.supervision import ProcessName
from tests.lab.released import RELEASED, NotInHistory, take_out
from tests.run import CODE, ROOT

TABLE = {name: module for name, module in vars(entry_points).items() if name.isupper()}
PRODUCT = [package for package in CODE if package not in ("lab", "tests")]
LITERAL_START = r'((module|child|own)_command\("|"-m", "|-I -m )([a-z_.]+)'
"""Matches a module name that is spelled out where its process is started."""
FOREIGN_PROCESSES = {
    "crmd": {
        "CERTIFICATE_FETCH", "CLI_SERVER", "HEALTH_CHECK", "NIGHTLY_DRILL", "NODE_INSPECTION", "REMOTE_INSPECTION",
        "POSTGRESQL_INSPECTION", "POSTGRESQL_PREFLIGHT", "REPLICATION_INSPECTION", "SBD_INSPECTION", "SCHEDULER",
        "FILE_INSPECTION", "CARRIER_INSPECTION", "DRBD_INSPECTION", "MACHINE_INSPECTION", "UNIT_INSPECTION",
    },
    "crmsh": {"HEARTBEAT_COMMAND"},
    "heartbeat": {"CIB_PREFLIGHT_CHECK", "CLUSTER_QUERIES", "EXECUTOR", "NODE_DECOMMISSION"},
    "manage": {
        "COROSYNC_NETWORK_WAIT", "HEARTBEAT_COMMAND", "JOIN_LISTENER", "MAN_PAGE_WRITER", "NODE_ADDRESSES",
        "RANDOM_DRILL", "REMOTE_DAEMON", "ROLLING_RESTART", "UNIT_STOP_HOOK",
    },
}  # fmt: skip
"""The processes of other packages that each package may start."""


def is_runnable(module):
    path = ROOT / Path(*module.split("."))
    if path.is_dir():
        return (path / "__main__.py").exists()
    return 'if __name__ == "__main__":' in path.with_suffix(".py").read_text()


def test_every_entry_point_can_be_run():
    assert [module for module in (*TABLE.values(), *get_args(ProcessName)) if not is_runnable(module)] == []


@pytest.mark.parametrize("package", PRODUCT)
def test_a_package_starts_only_its_declared_processes(package):
    source = "".join(path.read_text() for path in (ROOT / package).rglob("*.py"))
    used = set(re.findall(r"entry_points\.([A-Z_]+)", source))

    assert re.findall(LITERAL_START, source) == []
    assert {name for name in used if TABLE[name].split(".")[0] != package} == FOREIGN_PROCESSES.get(package, set())


def test_modules_that_the_release_starts_by_name_still_exist(tmp_path):
    try:
        take_out(RELEASED, tmp_path)
    except NotInHistory as error:
        pytest.skip(f"the released version is not in the history: {error}")
    modules = re.findall(r'(?m)^[A-Z_]+ = "([a-z_.]+)"', (tmp_path / "ipc/entry_points.py").read_text())

    assert modules
    assert [module for module in modules if not is_runnable(module)] == []
