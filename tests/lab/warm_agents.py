"""Run built-in agents in a sandbox from a fork server, as the executor does, so that each action is fast."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.lab import released
from tests.lab.agent_room import ROOT, Result, Room

SERVER = """
import importlib, json, os, sys, tempfile, traceback
from ocf import agent
print("ready", flush=True)
for line in sys.stdin:
    module, action, environ = json.loads(line)
    loaded = importlib.import_module(module)
    with tempfile.TemporaryFile() as errors:
        child = os.fork()
        if child == 0:
            code = 99
            try:
                os.setsid()
                null = os.open(os.devnull, os.O_RDWR)
                for number, target in enumerate((null, null, errors.fileno())):
                    os.dup2(target, number)
                os.environ.clear()
                os.environ.update(environ)
                code = agent.main(loaded.AGENT, [module, action])
                sys.stderr.flush()
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(code)
        _, status = os.waitpid(child, 0)
        errors.seek(0)
        print(json.dumps([os.waitstatus_to_exitcode(status), errors.read().decode()]), flush=True)
"""


class WarmAgents:
    """A fork server in the sandbox. `said` holds the standard error of the last action."""

    def __init__(self, place: Room, process: subprocess.Popen[str]) -> None:
        self.place = place
        self.said = ""
        self._process = process

    def call(self, kind: str, action: str, parameters: dict[str, str], **more: str) -> Result:
        """Run an agent action. A monitor is recurring unless `probe` is set. `more` holds environment variables."""
        recurring = action == "monitor" and not more.pop("probe", "")
        environ = {
            "PATH": os.environ["PATH"],
            "OCF_RESOURCE_INSTANCE": "tested",
            "HA_RSCTMP": str(self.place.path / "state"),
            "HA_SBIN_DIR": str(self.place.path / "tools"),
            "OCF_RESKEY_CRM_meta_name": action,
            "OCF_RESKEY_CRM_meta_interval": "10000" if recurring else "0",
            "OCF_RESKEY_CRM_meta_timeout": "20000",
            **{f"OCF_RESKEY_{name}": value for name, value in parameters.items()},
            **more,
        }
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        print(json.dumps([f"ocf.{kind}", action, environ]), file=self._process.stdin, flush=True)
        code, self.said = json.loads(self._process.stdout.readline())
        reasons = [line for line in self.said.splitlines() if line.startswith("ocf-exit-reason:")]
        return Result(code, reasons[-1].partition(":")[2] if reasons else "")


@contextmanager
def warm_agents(place: Room, source: Path = ROOT, prelude: str = "") -> Iterator[WarmAgents]:
    """Run the agents of this checkout or a release in a sandbox. The Python code `prelude` runs first."""
    python = sys.executable if source == ROOT else str(released.libraries() / "bin/python")
    words = [*place.enter(), python, "-c", prelude + SERVER]
    environ = {**os.environ, "PYTHONPATH": str(source), "PYTHONDONTWRITEBYTECODE": "1"}
    with subprocess.Popen(
        words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environ, cwd="/"
    ) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        yield WarmAgents(place, process)
