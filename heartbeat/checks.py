"""Everything about the configuration that can be known before anything is started, told together."""

import contextlib
import os
import stat
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import msgspec

from heartbeat.cluster_queries import QueryFailed, member_trials
from heartbeat.config.alike import alike_values, differences
from heartbeat.config.authkeys import AuthKeys, parse_authkeys, read_authkeys
from heartbeat.config.classic_lines import NOTHING_NAMED, ForImport
from heartbeat.config.engine import last_engine
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf, read_ha_cf
from heartbeat.config.links import Link, describe
from heartbeat.corosync import service
from heartbeat.messages import Status, StatusQuery
from heartbeat.network.links import LinkError, check_links, planned
from ipc.blocking import BlockingConnection, DaemonUnreachable
from ipc.directories import NodeDirectories
from ipc.module_command import module_command
from ipc.problems import Problem, has_errors, render

APART_S_MAX = 300.0
"""Where it takes so long it hangs; on a busy machine a second of work may take many, and that keeps no node off."""
WITHOUT_PASSWORD = frozenset({"meatware", "null", "ssh", "suicide"})
"""Types of classic fencing devices that need none."""

_OWN_LOGS = {"logfile": "ha-log", "debugfile": "ha-debug"}


@dataclass(frozen=True, slots=True)
class CheckedFiles:
    """The configuration, when there is no error; and lines for people in any case."""

    config: HaConfig | None
    keys: AuthKeys | None
    lines: tuple[str, ...]
    named: ForImport = NOTHING_NAMED
    """What ha.cf names, also where it has errors."""


def check_files(
    directories: NodeDirectories, node: str, changed: Mapping[str, bytes] | None = None, only_ipv4: Sequence[str] = ()
) -> CheckedFiles:
    """Read ha.cf and authkeys, and look for the interfaces and names that ha.cf mentions.

    `changed`: what one of them is to contain, by its name. `only_ipv4`: nodes whose version knows nothing else.
    """
    path, secrets = directories.config / "ha.cf", directories.config / "authkeys"
    changed = changed or {}
    result = parse_ha_cf(changed[path.name], path, node) if path.name in changed else read_ha_cf(path, node)
    keys = read_authkeys(secrets)
    if keys.keys is not None and secrets.name in changed:
        keys = parse_authkeys(changed[secrets.name], secrets)
    problems = [*result.problems, *keys.problems]
    impossible = dict(check_links(tuple(result.link_lines)))
    possible = tuple(link for link in result.link_lines if link not in impossible)
    for link, reason in impossible.items():
        line, text = result.link_lines[link], f"{describe(link)}: {reason}"
        if possible and link in result.dispensable:
            problems.append(Problem("warning", path, line, f"{text}; the line is ignored"))
        else:
            problems.append(Problem("error", path, line, text))
    logs: dict[str, str] = {}
    if result.config is not None:
        problems += _check_ipv4(possible, [name for name in only_ipv4 if name in result.config.nodes], path)
        problems += _check_engine(result.config, path, result.lines.get("engine", 0), directories.state)
        for name, why in _unfit_logs(result.config, directories.log).items():
            logs[name] = str(directories.log / _OWN_LOGS[name])
            problems.append(Problem("warning", path, result.lines[name], f"{name}: {why}; {logs[name]} is taken"))
        problems += _check_secrets(result.config, path)
    lines = tuple(render(problem) for problem in problems)
    if result.config is None or has_errors(problems):
        return CheckedFiles(None, None, lines, result.named)
    config = replace(
        result.config,
        links=tuple(link for link in result.config.links if link in possible),
        logfile=logs.get("logfile", result.config.logfile),
        debugfile=logs.get("debugfile", result.config.debugfile),
    )
    return CheckedFiles(config, keys.keys, lines, result.named)


def _check_engine(config: HaConfig, path: Path, line: int, state: Path) -> list[Problem]:
    """A node that changed it alone would not hear the others, and each side would take the other one for lost."""
    try:
        last = last_engine(state)
    except PermissionError:
        return []  # who can't look there can't start the node
    except (OSError, ValueError) as error:
        return [Problem("error", path, line, f"engine: it is not known which one this node last ran on: {error}")]
    if last in (None, config.engine):
        return []
    expected = f"engine {last}; 'crm cluster engine {config.engine}' changes it on all nodes together"
    return [Problem("error", path, line, f"engine: this node last ran on {last}", config.engine, expected)]


def _check_ipv4(links: Sequence[Link], needing: Sequence[str], path: Path) -> list[Problem]:
    """Without a link to them, each side would take the other one for lost."""
    with contextlib.suppress(LinkError):  # a name that was there a moment ago; who opens the link says so
        if needing and links and all(plan.is_ipv6 for plan in planned(links)):
            names = ", ".join(needing)
            text = f"no IPv4 link is left, and the version on {names} knows no other: it would be cut off"
            return [Problem("error", path, 0, text, expected=f"an IPv4 link until the software on {names} is updated")]
    return []


def _unfit_logs(config: HaConfig, made: Path) -> dict[str, str]:
    """Why log files can't be written where they are wanted, by directive. No cluster stays down for its log.

    `made` is the directory for logs, which the start makes. No other one is made: it may be a disk that is not mounted.
    """
    unfit = {}
    for name, value in (("logfile", config.logfile), ("debugfile", config.debugfile)):
        if value is None or Path(value).parent == made:
            continue
        if os.path.isdir(value):
            unfit[name] = f"{value} is a directory"
        elif not os.path.isdir(directory := os.path.dirname(value)):
            unfit[name] = f"the directory of {value} does not exist (mkdir -p {directory})"
        elif not os.access(value if os.path.exists(value) else directory, os.W_OK):
            unfit[name] = f"{value} can't be written"
    return unfit


def _check_secrets(config: HaConfig, path: Path) -> list[Problem]:
    """Passwords of fencing devices that every user of the machine can read."""
    problems: list[Problem] = []
    for line, (kind, *words) in ((stonith.line, stonith.words) for stonith in config.stonith):
        device = words[0] if kind == "stonith" else words[1]
        if device.removeprefix("external/") in WITHOUT_PASSWORD:
            continue
        holder = Path(words[1]) if kind == "stonith" else path
        try:
            is_open = bool(holder.stat().st_mode & stat.S_IROTH)
        except OSError:
            continue  # whoever reads it says so
        if is_open:
            text = f"{kind}: every user can read the parameters of {device} in {holder}, passwords among them"
            problems.append(Problem("warning", path, line, text, expected=f"a file for root alone: chmod 600 {holder}"))
    return problems


def check_all(directories: NodeDirectories, node: str) -> CheckedFiles:
    """As `check_files`, and haresources and cib.xml too, with their own parsers in a process of its own.

    Where the node runs, its ha.cf is compared with those of the other members.
    """
    status = running_status(directories)
    checked = check_files(directories, node, only_ipv4=status.only_ipv4 if status else ())
    right, lines = _check_apart(directories, checked.named)
    others = _compare_with_members(directories, node, checked.config) if checked.config is not None else []
    if checked.config is not None and checked.config.engine == "corosync" and (obstacle := service.obstacle(node)):
        right = False
        others.append(Problem("error", directories.config / "ha.cf", 0, f"engine corosync: {obstacle}"))
    lines = (*checked.lines, *lines, *map(render, others))
    return CheckedFiles(checked.config, checked.keys, lines) if right else CheckedFiles(None, None, lines)


def running_status(directories: NodeDirectories) -> Status | None:
    """Return the status of the local daemon, or None if it does not answer."""
    try:
        with BlockingConnection(directories.heartbeat_socket, timeout_s=5.0) as connection:
            connection.send(msgspec.msgpack.encode(StatusQuery()))
            return msgspec.msgpack.decode(connection.receive(), type=Status)
    except (DaemonUnreachable, TimeoutError, msgspec.MsgspecError):
        return None


def _compare_with_members(directories: NodeDirectories, node: str, config: HaConfig) -> list[Problem]:
    path = directories.config / "ha.cf"
    try:
        trials = member_trials(directories)
    except QueryFailed as error:
        return [Problem("info", path, 0, f"not compared with the other nodes: {error}")]
    members = {name: {setting.name: setting.in_file for setting in trial.settings} for name, trial in trials.items()}
    expected = "the same on all nodes before any of them is restarted"
    found = differences({**members, node: alike_values(config)})
    return [Problem("warning", path, 0, sentence, expected=expected) for _, sentence in found]


def _check_apart(directories: NodeDirectories, named: ForImport) -> tuple[bool, tuple[str, ...]]:
    path = directories.config / "haresources"
    try:
        if not path.exists() and not named.stonith and not (directories.cib / "cib.xml").exists():
            return True, ()
    except PermissionError as error:
        return False, (f"{error.filename}: error: only root and the daemons' user may look there",)
    command, environment = module_command("crmd.start_check")
    try:
        done = subprocess.run(
            [*command, str(path), *named.nodes],
            env={**os.environ, **environment, **directories.environment()},
            cwd="/",
            input=msgspec.json.encode(named.stonith).decode(),  # not an argument: passwords would be seen in `ps`
            capture_output=True,
            text=True,
            check=False,
            timeout=APART_S_MAX,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return False, (f"{path}: error: could not be checked: {error}",)
    return done.returncode == 0, tuple(done.stderr.splitlines())
