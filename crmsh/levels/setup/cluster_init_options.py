"""The command line of `crm cluster init`, and the table of its stages."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from crmsh.levels.fencing import cluster_init_sbd
from crmsh.levels.framework.command_framework import CommandError, Completion, ShellSession
from crmsh.levels.setup import cluster_init_admin, cluster_init_filesystem
from crmsh.levels.setup.cluster_join import VALID, parse_minutes
from crmsh.levels.setup.setup_options import (
    COMMON,
    FIREWALLD,
    INTERFACE,
    NODE_NAME,
    converted,
    parse_setup_options,
    reject_options,
)
from crmsh.levels.setup.unattended_setup import IF_NEEDED
from crmsh.levels.stack import cluster_qdevice
from heartbeat.config.cluster_stack import ENGINES
from heartbeat.config.ha_cf_values import whole_number
from heartbeat.config.initial_timeouts import FAST, PATIENT, InitialTimeouts
from heartbeat.messages import Engine
from manage.common.option_parser import REQUIRED, Option, Parsed
from manage.nodes.joining.host_facts import interfaces
from manage.nodes.joining.interface_matching import default_link_interfaces
from manage.nodes.remote_execution.ssh_logins import SshLogins
from manage.nodes.setup import firewall, ssh_access
from manage.stack.corosync.node_list import TRANSPORTS

_DEADTIME_S_MAX = 600
Step = Callable[[ShellSession, Parsed, SshLogins], object]


class Stage(Struct, frozen=True):
    """An optional part of the setup. It runs after the cluster is created, or alone as `init STAGE`.

    For a new cluster, `Parsed.words` is empty, and the options `name` and `engine` hold the values in effect.
    """

    name: str
    options: tuple[Option, ...]
    check: Step
    """Raises Failure before anything is changed."""
    set_up: Step
    needs_corosync: bool = False
    shared: tuple[Option, ...] = ()
    """The `options` that another stage has too, and that therefore do not select this stage."""
    is_idempotent: bool = False
    """Whether the stage may be repeated during a drill or a rolling restart. See `cluster_lock.locked`."""


def _without_ssh(step: Callable[[ShellSession, Parsed], object]) -> Step:
    return lambda session, options, _logins: step(session, options)


STAGES = (
    Stage("ssh", (), lambda *_: None, lambda session, *_: ssh_access.set_up_cluster(session), is_idempotent=True),
    Stage("firewalld", (), lambda *_: None, lambda session, *_: firewall.open_ports(session), is_idempotent=True),
    Stage(
        cluster_qdevice.STAGE,
        cluster_qdevice.OPTIONS,
        cluster_qdevice.check,
        cluster_qdevice.set_up,
        needs_corosync=True,
        is_idempotent=True,
    ),
    Stage(
        cluster_init_sbd.STAGE,
        cluster_init_sbd.OPTIONS,
        _without_ssh(cluster_init_sbd.check),
        _without_ssh(cluster_init_sbd.set_up),
    ),
    *(
        Stage(
            name,
            (option, *cluster_init_filesystem.OPTIONS),
            _without_ssh(cluster_init_filesystem.check),
            _without_ssh(cluster_init_filesystem.set_up),
            needs_corosync=True,
            shared=cluster_init_filesystem.OPTIONS,
        )
        for name, option in cluster_init_filesystem.STAGES.items()
    ),
    Stage(
        cluster_init_admin.STAGE,
        cluster_init_admin.OPTIONS,
        _without_ssh(cluster_init_admin.check),
        _without_ssh(cluster_init_admin.set_up),
    ),
)
_STAGE_OPTIONS = tuple(dict.fromkeys(option for stage in STAGES for option in stage.options))
_NODE = Option("node", ("-N", "--node", "--nodes"), value=REQUIRED)
_VALID = Option("valid", (VALID,), value=REQUIRED)
_FAST_FAILOVER = Option("fast_failover", ("--fast-failover",))
_NETWORK = (INTERFACE, Option("ipv6", ("-I", "--ipv6")), Option("transport", ("-t", "--transport"), value=REQUIRED))
_STACK = (
    Option("name", ("-n", "--name"), value=REQUIRED),
    Option("engine", ("--engine",), value=REQUIRED),
    Option("deadtime", ("--deadtime",), value=REQUIRED),
    _FAST_FAILOVER,
    NODE_NAME,
    *_NETWORK,
)
_NEW_CLUSTER = (
    *_STACK,
    FIREWALLD,
    Option("key_file", ("--key-file",), value=REQUIRED),
    Option("if_needed", (IF_NEEDED,)),
    Option("no_csync2", ("-x", "--skip-csync2-sync")),  # Always in effect, as in crmsh 5.
    _NODE,
    _VALID,
)
OPTIONS = (*COMMON, *_NEW_CLUSTER, *_STAGE_OPTIONS)
_OPTIONS_BY_STAGE = {
    "corosync": _STACK,
    "cluster": (_VALID, NODE_NAME, _FAST_FAILOVER),
    **{stage.name: stage.options for stage in STAGES},
}
"""The stages `corosync` and `cluster` are the two halves of creating a cluster, so they are not in `STAGES`."""


class InitOptions(Struct, frozen=True):
    """The validated options for a new cluster. Empty values select the defaults."""

    name: str
    links: list[str]
    ipv6: bool
    transport: str
    minutes: int
    engine: Engine | None
    default_timeouts: InitialTimeouts
    deadtime_s: int
    nodes: list[str]
    """`NAME=ADDRESS` for each node of a cluster that is created from `key_file`."""
    hosts: list[str]
    """The machines to join over ssh."""
    key_file: str
    if_needed: bool
    stages: list[Stage]


def parse_arguments(arguments: list[str]) -> Parsed:
    """Parse the command line. Raises CommandError."""
    options = parse_setup_options("init", OPTIONS, arguments)
    if options.words:
        _check_stage(options)
    return options


def _check_stage(options: Parsed) -> None:
    """Raise CommandError if the stage of `init STAGE` is unknown, or if an option does not belong to it."""
    word = " ".join(options.words)
    if word == "csync2":
        raise CommandError(
            "init: the stage 'csync2' is not supported, because the cluster distributes its own files. "
            "Use 'crm cluster copy' for other files"
        )
    if word not in _OPTIONS_BY_STAGE:
        raise CommandError(f"init: unknown stage '{word}': expected {', '.join(_OPTIONS_BY_STAGE)}")
    others = [each for each in OPTIONS if each not in (*COMMON, *_OPTIONS_BY_STAGE[word])]
    reject_options("init", others, options, f"the stage '{word}'")


def for_new_cluster(options: Parsed) -> InitOptions:
    """Validate the options for a new cluster. Raises CommandError."""
    nodes, is_static = options.all("node"), options.has("key_file")
    if not nodes if is_static else any("=" in word for word in nodes):
        raise CommandError("init: --node NAME=ADDRESS and --key-file must be used together")
    if is_static:
        reject_options("init", _NETWORK, options, "--key-file, because the node list defines the links")
        reject_options("init", _STAGE_OPTIONS, options, "--key-file: run its stage when the cluster has formed")
    elif options.has("if_needed"):
        reject_options("init", (_NODE, *_STAGE_OPTIONS), options, f"{IF_NEEDED}: run 'join' and the stages separately")
    if nodes or options.has("if_needed"):
        reject_options("init", [_VALID], options, f"--node or {IF_NEEDED}, which print no join token")
    transport = options.get("transport", TRANSPORTS[0])
    if transport not in TRANSPORTS:
        raise CommandError(f"init: -t '{transport}': expected {', '.join(TRANSPORTS)}")
    stages = [stage for stage in STAGES if any(options.has(each.key) for each in {*stage.options} - {*stage.shared})]
    unused = [each for each in _STAGE_OPTIONS if not any(each in stage.options for stage in stages)]
    reject_options("init", unused, options, "a cluster that has no cluster filesystem: add -g or -o")
    deadtime = options.get("deadtime")
    return InitOptions(
        name=options.get("name"),
        links=options.all("interface"),
        ipv6=options.has("ipv6"),
        transport=transport,
        minutes=parse_minutes(options.get("valid")) if options.has("valid") else 0,
        engine=_engine(options, stages),
        default_timeouts=FAST if options.has("fast_failover") else PATIENT,
        deadtime_s=converted("--deadtime", deadtime, lambda word: whole_number(word, 1, _DEADTIME_S_MAX))
        if deadtime
        else 0,
        nodes=nodes if is_static else [],
        hosts=[] if is_static else nodes,
        key_file=options.get("key_file"),
        if_needed=options.has("if_needed"),
        stages=stages,
    )


def _engine(options: Parsed, stages: list[Stage]) -> Engine | None:
    """Return the cluster stack that was given or that the other options require."""
    needing = ["-t"] * options.has("transport") + [stage.name for stage in stages if stage.needs_corosync]
    needing += [f"the stage '{word}'" for word in options.words]
    if not (word := options.get("engine")):
        return "corosync" if needing else None
    engine = next((each for each in ENGINES if each == word), None)
    if engine is None:
        raise CommandError(f"init: unknown cluster stack '{word}': expected {' or '.join(ENGINES)}")
    if needing and engine != "corosync":
        raise CommandError(f"init: {needing[0]} requires the Corosync stack: use '--engine corosync'")
    return engine


def complete(_session: ShellSession, before: list[str], _text: str) -> list[Completion]:
    """Return tab completions for `cluster init`: its options, or this machine's networks as option values."""
    if before and before[-1] in ("-i", "--interface"):
        return [
            Completion(each.device, f"{each.address}/{each.prefix}")
            for each in default_link_interfaces(list(interfaces()))
        ]
    if before[-1:] == ["--engine"]:
        return [Completion("heartbeat", "the native stack"), Completion("corosync", "for cluster filesystems")]
    if before and any(before[-1] in each.names for each in OPTIONS if each.value == REQUIRED):
        return []
    options = next((options for stage, options in _OPTIONS_BY_STAGE.items() if before[:1] == [stage]), OPTIONS)
    stages = [] if before else list(_OPTIONS_BY_STAGE)
    return [*(Completion(name) for each in options for name in each.names), *map(Completion, stages)]
