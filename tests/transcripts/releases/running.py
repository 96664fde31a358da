"""Runs the cases of a transcript with one installation, on CIB files or on a lab cluster."""

import json
import re
import shutil
import subprocess
import tempfile
import time
from contextlib import contextmanager, suppress
from pathlib import Path

from lab.namespaces.lab import Lab
from tests import mutation_import
from tests.lab.people import add_people
from tests.transcripts.releases import command_server
from tests.transcripts.releases.shapes import Result
from tests.transcripts.releases.transcript import HERE
from tests.unit.console.living import user_line

HA_CF = "logfile /var/log/ha-log\nkeepalive 1\nwarntime 50\ndeadtime 60\ninitdead 300\nbcast eth0\nnode node1 node2\n"
"""No case waits for a timeout. The timeouts are long so that a busy host causes no findings."""
ATTEMPTS = 30
DISK_TOOLS = """
mount -t tmpfs tmpfs /usr/local/sbin; mount -t tmpfs tmpfs /etc/default
ln -s /bin/false /usr/local/sbin/drbdsetup; ln -s /bin/false /usr/local/sbin/sbd; touch /etc/default/sbd
"""
"""The DRBD and SBD metrics exist only where these files do. The stand-ins make them independent of the host."""


def _server_command(commands):
    return [str(commands / "python"), "-I", command_server.__file__, json.dumps(mutation_import.APPLIED)]


@contextmanager
def _server(command, environment):
    """Yield a function that runs a list of commands, and returns their `Result`."""
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment) as server:

        def run(commands, variables, directory, is_forked):
            replies = []
            for words in commands:
                print(json.dumps([words, variables, str(directory), is_forked(words)]), file=server.stdin, flush=True)
                replies.append(json.loads(server.stdout.readline()))
            codes, outputs, errors = zip(*replies, strict=True)
            return Result(list(codes), outputs[-1], "".join(errors))

        yield run


@contextmanager
def offline(commands):
    """Yield a function that runs a case on a new copy of the files."""
    with tempfile.TemporaryDirectory() as temporary:
        home, agents = Path(temporary, "home"), str(HERE / "agents")
        environment = {f"PACEKEEPER_{name}_DIR": str(home) for name in ("CONFIG", "STATE", "RUN", "LOG")}
        environment |= {"HOME": str(home), "CIB_shadow_dir": str(home), "PATH": f"{commands}:/usr/bin:/bin"}
        environment |= {"OCF_ROOT": agents, "PACEKEEPER_FENCE_DIRS": agents, "LANG": "C.UTF-8", "TZ": "UTC"}
        with _server(_server_command(commands), environment) as run:

            def run_case(case):
                shutil.rmtree(home, ignore_errors=True)
                shutil.copytree(HERE / "files", home)
                (home / "cib").mkdir()
                shutil.copy(home / "cluster.xml", home / "cib/cib.xml")
                words = case.commands
                file = words[0].pop(0).partition("=")[2] if words[0][0].startswith("CIB_file=") else "cluster.xml"
                variables = {"CIB_file": str(home / file)} if file else {}
                return run(words, variables, home, lambda _words: True)

            yield run_case


def live(commands, entries, differs=lambda _case, _result: False):
    """Run a transcript on node1 of a new cluster, and yield each case with its result.

    Only `crm` is forked. The other commands go through the node's tool server, as they do for users.
    Results that are computed in the background may lag, so their queries are repeated while `differs` is true.
    """
    with Lab.create(["node1", "node2"], engine="heartbeat") as lab:
        lab.write_cluster_files(HA_CF, "auth 1\n1 sha256 a-secret-of-the-lab\n")
        lab.write_cib((HERE / "files/live.xml").read_text().replace("$LAB", str(lab.directory)))
        for node in lab.nodes.values():
            node.commands = commands
        lab.boot()
        node = lab["node1"]
        add_people(node, [], [])
        node.run(["sh", "-ec", DISK_TOOLS])
        variables = {
            "LAB": str(lab.directory),
            "ACCOUNT": user_line(command_server.USER, command_server.PASSWORD).strip(),
        }
        earlier = {}
        with _server(node.command(_server_command(commands)), node.environment()) as run:
            lab.start()
            for entry in entries:
                if entry.line.startswith("> "):
                    name, script = entry.line[2:].split(": ", 1)
                    lab[name].run(["sh", "-c", script], env=variables)
                elif entry.is_case:
                    filled = [[_fill_in(word, earlier) for word in words] for words in entry.commands]
                    may_lag = filled[0][0] == "GET" or "lines" in entry.options
                    for _ in range(ATTEMPTS):
                        result = run(filled, {}, "/root", lambda words: words[0] == "crm")
                        if not (may_lag and differs(entry, result)):
                            break
                        time.sleep(1)
                    with suppress(ValueError, TypeError):
                        earlier |= json.loads(result.out)
                    yield entry, result


def _fill_in(word, earlier):
    """Replace `$key` or `$key.0.name` with that value of the latest JSON output that had the key."""

    def value(match):
        found = earlier
        with suppress(LookupError):
            for key in match[1].split("."):
                found = found[int(key) if key.isdigit() else key]
            return str(found)
        return "missing"

    return re.sub(r"\$([\w.]+)", value, word)
