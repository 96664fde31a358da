"""Dropping root privileges to run as another user."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
PROGRAM = """
from ipc.access.drop_privileges import become_user
become_user(12345, 23456, [34567, 45678])
print(open("/proc/self/status").read())
try:
    import os; os.setresuid(0, 0, 0)
except PermissionError:
    print("Back: no")
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
def test_process_gets_the_users_groups_and_cannot_regain_privileges() -> None:
    done = subprocess.run([sys.executable, "-c", PROGRAM], cwd=ROOT, capture_output=True, text=True, check=True)
    status = {name: rest.split() for name, _, rest in (line.partition(":") for line in done.stdout.splitlines())}
    assert status["Uid"] == ["12345"] * 4
    assert status["Gid"] == ["23456"] * 4
    assert status["Groups"] == ["34567", "45678"]
    for name in ("CapInh", "CapPrm", "CapEff", "CapAmb"):
        assert int(status[name][0], 16) == 0, name
    assert status["NoNewPrivs"] == ["1"]
    assert status["Back"] == ["no"]
