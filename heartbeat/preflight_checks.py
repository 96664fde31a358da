"""Validate a node's configuration files before startup and report all problems at once."""

import os
import shlex
import stat
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import msgspec

from heartbeat.cluster_queries import QueryFailed, member_trials
from heartbeat.config.authkeys import AuthKeys, parse_authkeys, read_authkeys
from heartbeat.config.cib_import_settings import NOTHING_NAMED, ForImport
from heartbeat.config.cluster_stack import last_engine
from heartbeat.config.cluster_wide_settings import cluster_wide_values, differences
from heartbeat.config.ha_cf import HaConfig, HaConfigResult, parse_ha_cf, read_ha_cf
from heartbeat.config.links import Link, Mcast, describe
from heartbeat.environment_file import unit_options
from heartbeat.file_changes import WaitingLink
from heartbeat.ip_addresses import is_ipv6
from heartbeat.messages import STACK_NAMES
from heartbeat.network.links import LinkError, require_device, require_ipv6
from heartbeat.network.name_lookup import BRIEF_WAIT_S, FULL_WAIT_S, Lookups, start_lookups, wait_for_all
from heartbeat.node_name_checks import leftover_voter_problems, name_problems, sbd_slot_problems
from heartbeat.status_query import running_status
from ipc import entry_points, node_options
from ipc.files.node_directories import NodeDirectories
from ipc.module_command import module_command
from ipc.system.programs import ProgramError, run_program
from ipc.text.config_file_errors import Problem, Severity, has_errors, render
lazy from heartbeat.corosync import service_control
lazy from heartbeat.corosync.config_files import listed_nodes

SUBPROCESS_S_MAX = 300.0
"""The timeout of the checker subprocess. It is generous so that high load does not prevent a node from starting."""
WITHOUT_PASSWORD = frozenset({"meatware", "null", "ssh", "suicide"})
"""Classic STONITH plugins that have no password."""

_OWN_LOGS = {"logfile": "ha-log", "debugfile": "ha-debug"}


@dataclass(frozen=True, slots=True)
class CheckedFiles:
    """The result of a configuration check: the messages, and the configuration and keys if there were no errors."""

    config: HaConfig | None
    keys: AuthKeys | None
    lines: tuple[str, ...]
    named: ForImport = NOTHING_NAMED
    """The nodes and fence devices listed in ha.cf, available even if the file has errors."""
    severities: tuple[Severity, ...] = ()
    lookups: Lookups = field(default_factory=dict)


LinkSeverity = Callable[[Link], Severity]
"""Returns how to report a link whose interface or host name is missing. Only "error" rejects the configuration."""


def is_waiting(link: Link, waiting: Sequence[WaitingLink]) -> bool:
    """Return whether the running daemon is already waiting for the host name or the interface of an ha.cf line."""
    return any(link.device == each.device or describe(link) == each.name for each in waiting)


def check_files(
    directories: NodeDirectories,
    node: str,
    changed: Mapping[str, bytes] | None = None,
    unavailable: LinkSeverity | None = lambda _: "error",
) -> CheckedFiles:
    """Validate ha.cf and authkeys, including the network interfaces and host names that ha.cf refers to.

    `changed` maps a file name to new content to check in place of the file. If `unavailable` is None, interfaces and
    host names are not checked.
    """
    path, secrets = directories.config / "ha.cf", directories.config / "authkeys"
    changed = changed or {}
    result = parse_ha_cf(changed[path.name], path, node) if path.name in changed else read_ha_cf(path, node)
    keys = read_authkeys(secrets)
    if keys.keys is not None and secrets.name in changed:
        keys = parse_authkeys(changed[secrets.name], secrets)
    problems = [*result.problems, *keys.problems]
    lookups = start_lookups(result.link_lines if unavailable else ())
    if unavailable is not None:
        problems += _check_links(result, path, lookups, unavailable)
    logs: dict[str, str] = {}
    if result.config is not None:
        problems += _check_engine(result.config, path, result.lines.get("engine", 0), directories.state)
        for name, why in _unwritable_logs(result.config, directories.log).items():
            logs[name] = str(directories.log / _OWN_LOGS[name])
            problems.append(Problem("warning", path, result.lines[name], f"{name}: {why}; using {logs[name]}"))
        problems += _check_secrets(result.config, path)
    lines = tuple(render(problem) for problem in problems)
    severities = tuple(problem.severity for problem in problems)
    if result.config is None or has_errors(problems):
        return CheckedFiles(None, None, lines, result.named, severities)
    config = replace(
        result.config,
        logfile=logs.get("logfile", result.config.logfile),
        debugfile=logs.get("debugfile", result.config.debugfile),
    )
    return CheckedFiles(config, keys.keys, lines, result.named, severities, lookups)


def _check_links(result: HaConfigResult, path: Path, lookups: Lookups, unavailable: LinkSeverity) -> Iterator[Problem]:
    """Report the links that are unusable on this machine at present."""
    wait_for_all(lookups.values(), BRIEF_WAIT_S)
    wait_for_all((lookup for link, lookup in lookups.items() if unavailable(link) == "error"), FULL_WAIT_S)
    reasons = {}
    for link in result.link_lines:
        try:
            require_device(link.device)
            if is_ipv6(lookups[link].address() if link in lookups else link.group if isinstance(link, Mcast) else ""):
                require_ipv6()
        except LinkError as error:
            reasons[link] = f"{describe(link)}: {error}"
    for link, text in reasons.items():
        severity = unavailable(link)
        if severity == "error" and link in result.dispensable and len(reasons) < len(result.link_lines):
            severity = "warning"
        outlook = "" if severity == "error" else "; the node can run without this link until it becomes available"
        yield Problem(severity, path, result.link_lines[link], text + outlook)


def _check_engine(config: HaConfig, path: Path, line: int, state: Path) -> list[Problem]:
    """Reject a change of the cluster stack in ha.cf.

    A node that switched alone could not communicate with its peers, and each side would consider the other lost.
    """
    try:
        last = last_engine(state)
    except PermissionError:
        return []  # this user cannot start the node either
    except (OSError, ValueError) as error:
        return [Problem("error", path, line, f"engine: cannot determine the previously used cluster stack: {error}")]
    if last is None or last == config.engine:
        return []
    expected = (
        f"'engine {last}' in ha.cf; to switch all nodes to the other cluster stack, run 'crm cluster engine "
        f"{config.engine}'"
    )
    return [
        Problem(
            "error",
            path,
            line,
            f"engine: the cluster stack cannot be changed by editing ha.cf; this node last ran on {STACK_NAMES[last]}",
            config.engine,
            expected,
        )
    ]


def _unwritable_logs(config: HaConfig, made: Path) -> dict[str, str]:
    """Check the log files named in ha.cf, and return the reason for each directive whose file cannot be written.

    These problems never prevent a start. `made` is the default log directory, which may be missing because it is
    created at startup. No other directory is created, because it could belong to a filesystem that is not mounted.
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
            unfit[name] = f"{value} is not writable"
    return unfit


def _check_secrets(config: HaConfig, path: Path) -> list[Problem]:
    """Warn about fence device passwords in world-readable files."""
    problems: list[Problem] = []
    for line, (kind, *words) in ((stonith.line, stonith.words) for stonith in config.stonith):
        device = words[0] if kind == "stonith" else words[1]
        if device.removeprefix("external/") in WITHOUT_PASSWORD:
            continue
        holder = Path(words[1]) if kind == "stonith" else path
        try:
            is_open = bool(holder.stat().st_mode & stat.S_IROTH)
        except OSError:
            continue  # reported when the file is imported
        if is_open:
            text = f"{kind}: all users can read the parameters of {device} in {holder}, including any password"
            problems.append(
                Problem(
                    "warning",
                    path,
                    line,
                    text,
                    expected=f"a file that only root can read: chmod 600 {shlex.quote(str(holder))}",
                )
            )
    return problems


def check_all(directories: NodeDirectories, node: str, *, for_start: bool = False) -> CheckedFiles:
    """Validate ha.cf, authkeys, haresources and cib.xml.

    The last two are checked in a subprocess. If the node is running, its ha.cf is also compared with that of the other
    members.

    With `for_start`, a missing interface, address or host name is not an error. On a running node, this applies only to
    links that are already waiting, so that a restart cannot lose a working link to a typing error.
    """
    status = running_status(directories)

    def unavailable(link: Link) -> Severity:
        return "warning" if for_start and (status is None or is_waiting(link, status.waiting_links)) else "error"

    checked = check_files(directories, node, unavailable=unavailable)
    right, lines = _check_in_subprocess(directories, checked.named)
    others = _compare_with_members(directories, node, checked.config) if checked.config is not None else []
    if checked.config is not None and checked.config.engine != "corosync":
        others += leftover_voter_problems(directories, checked.config.nodes)
    if conflicts := list(_machine_problems(directories, node, checked, may_wait=for_start)):
        right, others = False, [*others, *conflicts]
    lines = (*checked.lines, *lines, *map(render, others))
    return CheckedFiles(checked.config, checked.keys, lines) if right else CheckedFiles(None, None, lines)


def next_boot_errors(directories: NodeDirectories, node: str) -> list[str]:
    """Return the errors that would prevent a running node from starting after a reboot. No peer is contacted."""
    checked = check_files(directories, node, unavailable=None)
    right, lines = _check_in_subprocess(directories, checked.named)
    return [
        *(line for line, severity in zip(checked.lines, checked.severities, strict=True) if severity == "error"),
        *(() if right else lines),
        *map(render, _machine_problems(directories, node, checked, may_wait=True, after_reboot=True)),
        *check_node_options(directories)[1],
    ]


def _machine_problems(
    directories: NodeDirectories, node: str, checked: CheckedFiles, *, may_wait: bool, after_reboot: bool = False
) -> Iterator[Problem]:
    """Yield the errors that concern Corosync and the node's name."""
    on_corosync = checked.config is not None and checked.config.engine == "corosync"
    if on_corosync and (
        obstacle := service_control.preflight_error(node, may_wait=may_wait, after_reboot=after_reboot)
    ):
        yield Problem("error", directories.config / "ha.cf", 0, f"engine corosync: {obstacle}")
    yield from name_problems(directories, node, _node_names(checked))
    yield from sbd_slot_problems(directories, node)


def check_node_options(directories: NodeDirectories) -> tuple[list[str], list[str]]:
    """Return the warnings and the errors about the node options.

    The unit's files are checked too, because `heartbeat restart` does not run in the unit's environment.
    """
    assignments = unit_options(directories)
    warnings = [
        f"{each.place}: warning: {each.name} has no effect in the unit, because {each.unread}"
        for each in assignments
        if each.unread
    ]
    return warnings, [each.error for each in assignments if each.error] or node_options.option_errors(os.environ)


def _node_names(checked: CheckedFiles) -> Sequence[str]:
    """Return the configured node names, or an empty list if the file that lists them is unusable."""
    if checked.config is None or checked.config.engine != "corosync":
        return checked.named.nodes
    return [each.name for each in listed_nodes()]


def _compare_with_members(directories: NodeDirectories, node: str, config: HaConfig) -> list[Problem]:
    path = directories.config / "ha.cf"
    try:
        trials = member_trials(directories)
    except QueryFailed as error:
        return [Problem("info", path, 0, f"ha.cf was not compared with the other nodes: {error}")]
    members = {name: {setting.name: setting.in_file for setting in trial.settings} for name, trial in trials.items()}
    expected = "the same value on all nodes; correct ha.cf before you restart any node"
    found = differences({**members, node: cluster_wide_values(config)})
    return [Problem("warning", path, 0, sentence, expected=expected) for _, sentence in found]


def _has_first_start_input(directories: NodeDirectories, named: ForImport) -> bool:
    """Return whether a node that has never started has stonith lines or a cib.xml."""
    has_input = bool(named.stonith) or (directories.cib / "cib.xml").exists()
    return has_input and not (directories.cib / "cib.history").exists()


def _check_in_subprocess(directories: NodeDirectories, named: ForImport) -> tuple[bool, tuple[str, ...]]:
    """Run `crmd.start_check` if it has anything to check. Return whether the check passed, and its messages."""
    path = directories.config / "haresources"
    try:
        if not path.exists() and not _has_first_start_input(directories, named):
            return True, ()
    except PermissionError as error:
        return False, (f"{error.filename}: error: permission denied; run this command as root or the daemons' user",)
    command, environment = module_command(entry_points.CIB_PREFLIGHT_CHECK)
    try:
        done = run_program(
            [*command, path, *named.nodes],
            check=False,
            timeout_s=SUBPROCESS_S_MAX,
            stdin=msgspec.json.encode(named.stonith),  # not an argument: passwords would be seen in `ps`
            env={**os.environ, **environment, **directories.environment()},
            cwd="/",
        )
    except ProgramError as error:
        return False, (f"{path}: error: could not be checked: {error}",)
    return done.code == 0, tuple(done.errors.splitlines())
