"""Garbage collection during and after the imports of an entry point."""

import gc
import subprocess
import sys

from ipc.startup_imports import startup_imports


def is_scanned(wanted: object) -> bool:
    return any(each is wanted for each in gc.get_objects())


def test_a_daemon_collects_only_objects_created_after_its_imports() -> None:
    try:
        with startup_imports("__main__"):
            assert not gc.isenabled()
            imported = []
        assert gc.isenabled()
        assert not is_scanned(imported)
        assert is_scanned([])
    finally:
        gc.unfreeze()


def test_importing_an_entry_point_does_not_affect_the_collector() -> None:
    with startup_imports("crmd.__main__"):
        assert gc.isenabled()
        imported = []
    assert is_scanned(imported)


def test_deferred_package_runs_its_init_only_for_its_own_names():
    script = """
import sys
from ipc.lazy_import import defer_package_init
defer_package_init("pyroute2")
import heartbeat.daemon.native_stack, lrmd.daemon, ocf.IPaddr2
from pyroute2 import netns
assert "pyroute2.ndb" not in sys.modules
from pyroute2 import IPRoute
assert "pyroute2.ndb" in sys.modules
"""
    subprocess.run([sys.executable, "-c", script], check=True)
