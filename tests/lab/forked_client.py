"""Run crmsh or pcs on a node from a fork server, because their imports take longer than most commands."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from lab.namespaces.node import Node

PYTHON = "/usr/bin/python3"
"""The interpreter for which Debian's packages are installed."""
IMPORTS = {
    "crm": "from crmsh import log; log.setup_logging(); from crmsh import main; log.setup_logging = lambda: None",
    "pcs": "import pcs.app",
}
"""The initialisation that each program performs before parsing arguments. crmsh can set up logging only once."""
SERVER = """
import json, os, runpy, sys, tempfile, traceback
path, imports = sys.argv[1:]
exec(imports)
print("ready", flush=True)
for line in sys.stdin:
    with tempfile.TemporaryFile() as said:
        child = os.fork()
        if child == 0:
            code = 99
            try:
                null = os.open(os.devnull, os.O_RDWR)
                for number, target in enumerate((null, said.fileno(), said.fileno())):
                    os.dup2(target, number)
                sys.argv = [path, *json.loads(line)]
                runpy.run_path(path, run_name="__main__")
                code = 0
            except SystemExit as ended:
                code = ended.code if isinstance(ended.code, int) else int(ended.code is not None)
            except BaseException:
                traceback.print_exc()
            finally:
                sys.stdout.flush()
                sys.stderr.flush()
                os._exit(code)
        _, status = os.waitpid(child, 0)
        said.seek(0)
        print(json.dumps([os.waitstatus_to_exitcode(status), said.read().decode()]), flush=True)
"""


class Said(NamedTuple):
    """The exit code and combined output of a command."""

    code: int
    text: str


class ForkedClient:
    """Runs the program's unmodified script in a new process for each command."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def run(self, words: list[str]) -> Said:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        print(json.dumps(words), file=self._process.stdin, flush=True)
        return Said(*json.loads(self._process.stdout.readline()))


@contextmanager
def forked_client(node: Node, program: str, path: str) -> Iterator[ForkedClient]:
    """Start a fork server on the node for `program`, whose script is at `path`."""
    with subprocess.Popen(
        node.command([PYTHON, "-c", SERVER, path, IMPORTS[program]]),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        env=node.environment(),
    ) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        yield ForkedClient(process)
