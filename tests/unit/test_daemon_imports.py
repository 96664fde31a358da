"""Imported modules are most of an idle node's memory, so resident processes load no large library needlessly."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow


def loaded_by(program):
    report = "print(*(name for name, module in sys.modules.items() if module))"
    return set(subprocess.check_output([sys.executable, "-c", f"import sys\n{program}\n{report}"], text=True).split())


def test_the_agent_worker_loads_no_large_library_for_a_virtual_ip():
    modules = loaded_by("import lrmd.agent_worker, ocf.IPaddr2, ocf.Filesystem, ocf.vmac")
    assert not modules & {"pyroute2", "asyncio", "ssl", "lxml"}


def test_the_messaging_layer_and_the_executor_load_without_tls():
    modules = loaded_by(
        "from ipc.startup_imports import startup_imports\n"
        "with startup_imports('__main__', uses_tls=False):\n"
        "    import heartbeat.daemon.native_stack, heartbeat.daemon.corosync_stack, lrmd.daemon"
    )
    assert modules & {"asyncio", "ssl"} == {"asyncio"}
