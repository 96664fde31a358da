"""Runs commands and API requests for one installation. It reads a request and prints a reply, each as a line of JSON.

The release's interpreter runs this file too, so it uses only the standard library. Commands are forked from a process
that has already imported the product, which is about ten times cheaper than starting them.
"""

import base64
import gc
import http.client
import json
import os
import pkgutil
import runpy
import signal
import ssl
import sys
import tempfile
import time
import traceback
from contextlib import suppress
from importlib import import_module
from pathlib import Path

COMMANDS = Path(sys.executable).parent
NOT_FOUND = 127
CRASHED = 255
LIMIT_S = 400
USER, PASSWORD, PORT = "alice", "a password of the lab", 7630


def preload():
    for package in ("cib", "pengine", "manage", "crmsh"):
        for each in pkgutil.walk_packages(import_module(package).__path__, f"{package}."):
            if not each.name.endswith("__main__"):
                module = import_module(each.name)
                if each.name == "manage.configuration.language.parse":
                    module.parse_line("primitive vip Dummy")  # Builds the parser.
    gc.freeze()


def become(words, forked):
    """Run a command in this process, and return its exit code unless it exits by itself."""
    if not (COMMANDS / words[0]).exists() and words[0] != "runuser":
        return NOT_FOUND
    if not forked:
        os.execvp(words[0], words)
    sys.argv = ["pacekeeper", *words] if (COMMANDS / "pacekeeper").exists() and words[0] != "pacekeeper" else words
    try:
        runpy.run_path(str(COMMANDS / sys.argv[0]), run_name="__main__")
    except SystemExit as end:
        return end.code or 0
    return 0


def run(words, environment, directory, forked):
    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err:
        if not (child := os.fork()):
            code = CRASHED
            try:
                os.setsid()
                for standard, descriptor in enumerate((os.open(os.devnull, os.O_RDONLY), out.fileno(), err.fileno())):
                    os.dup2(descriptor, standard)
                os.chdir(directory)
                os.environ.update(environment)
                signal.alarm(LIMIT_S)
                code = become(words, forked)
                sys.stdout.flush()
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(code)
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        out.seek(0)
        err.seek(0)
        return code, out.read().decode(errors="replace"), err.read().decode(errors="replace")


def request(method, path, *rest):
    """Send a request to this node's console. `rest` has headers in the form `-HName:value`, and a body."""
    headers = {"Authorization": "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()}
    headers |= dict(each[2:].split(":", 1) for each in rest if each.startswith("-H"))
    body = next((each for each in rest if not each.startswith("-H")), None)
    context = ssl.create_default_context(cafile="/etc/ha.d/remote/ca.pem")
    for _ in range(LIMIT_S):
        connection = http.client.HTTPSConnection("localhost", PORT, context=context, timeout=LIMIT_S)
        with suppress(ConnectionRefusedError):
            connection.request(method, path, body, headers)
            reply = connection.getresponse()
            if reply.status not in (429, 503):  # The rate limit, or the console is still connecting.
                return reply.status, reply.read().decode(errors="replace"), ""
        time.sleep(0.5)
    raise TimeoutError(f"{method} {path}: the console is unavailable")


if __name__ == "__main__":
    for mutation in json.loads(sys.argv[1]):
        import_module("tests.mutation_import").mutate_on_import(*mutation)
    preload()
    for line in sys.stdin:
        asked = json.loads(line)
        sys.stdout.write(json.dumps(request(*asked[0]) if asked[0][0].isupper() else run(*asked)) + "\n")
        sys.stdout.flush()
