"""The `corosync` level, modelled on crmsh's: edit corosync.conf and show Corosync's status."""

from __future__ import annotations

import io
import os
import re
import tempfile
from collections.abc import Callable
from contextlib import redirect_stdout, suppress
from functools import wraps
from pathlib import Path

from msgspec import Struct

from crmsh.levels.framework.command_framework import (
    Command,
    CommandError,
    Completion,
    Level,
    Run,
    ShellSession,
    commands,
)
from crmsh.levels.framework.confirmations import require_live_cib
from crmsh.levels.framework.json_documents import Diff, Text
from crmsh.levels.operation import cluster_files
from crmsh.shell import external_programs
from crmsh.tools import corosync_cfgtool, corosync_cmapctl, corosync_quorumtool
from crmsh.tools.corosync_emulation import query_stack
from heartbeat.config.corosync_conf import BadConf, encoded, readable, with_value, without_value
from heartbeat.config.ha_cf_values import BadValue, host, node_name
from heartbeat.corosync import config_files
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.text_diff import differences
from manage.health.node_checks.link_status import Ring
from manage.nodes.remote_execution.run_on_nodes import command_error_text, is_local_node
from manage.stack.corosync import local_corosync, log_reading, node_list
from manage.stack.procedures import conf_editing, qdevice_setup

_SECTIONS = ("totem", "logging", "quorum", "nodelist", "system", "resources", "nozzle", "uidgid")
_USUAL = (
    "totem.token", "totem.consensus", "totem.cluster_name", "totem.link_mode", "quorum.two_node",
    "quorum.wait_for_all", "quorum.last_man_standing", "quorum.auto_tie_breaker", "logging.debug",
)  # fmt: skip
_STATUS = {
    "ring": ("corosync-cfgtool", "-s"),
    "quorum": ("corosync-quorumtool", "-s"),
    "qdevice": ("corosync-qdevice-tool", "-sv"),
}
_NO_QUORUM = 2
"""Exit code with which corosync-quorumtool reports a valid status without quorum."""
_NEXT = "only this node's file was changed: to apply it, run 'crm corosync push', then 'crm corosync reload'"


class CorosyncValues(Struct, frozen=True):
    """All values at a path in the Corosync configuration."""

    values: list[str]


class StackStatus(Struct, frozen=True):
    """The membership and links of the native stack."""

    members: list[str]
    quorate: bool
    rings: list[Ring]


def on_corosync(run: Run, without: Run | None = None) -> Run:
    """Wrap a command that needs Corosync.

    If the cluster uses the native stack instead, the wrapper calls the fallback command `without`, or raises
    CommandError if there is no fallback.
    """

    @wraps(run)
    def checked(session: ShellSession, arguments: list[str]) -> None:
        require_live_cib(session)
        if (NodeDirectories.from_environment().config / "ha.cf").exists() and not local_corosync.is_engine():
            if without is not None:
                without(session, arguments)
                return
            text = "this cluster does not use Corosync: links and nodes are configured in ha.cf"
            raise CommandError(f"{text} (to distribute that file, run 'crm cluster copy /etc/ha.d/ha.cf')")
        run(session, arguments)

    return checked


def _get_native(session: ShellSession, arguments: list[str]) -> None:
    """Implement `crm corosync get` when the cluster runs without Corosync, by printing emulated corosync-cmapctl
    values.

    List indexes are omitted from the key, so `nodelist.node.name` matches every node's name.
    """
    values = corosync_cmapctl.values_of(query_stack()).items()
    found = [each.text for key, each in values if re.sub(r"\.\d+(?=\.)", "", key) == arguments[0]]
    session.report(CorosyncValues(found), "\n".join(found))


def _status_native(session: ShellSession, arguments: list[str]) -> None:
    kind = arguments[0] if arguments else "ring"
    if kind not in ("ring", "quorum"):
        raise CommandError(f"status: '{kind}': expected ring or quorum, because this cluster does not use Corosync")
    with redirect_stdout(io.StringIO()) as said:
        code = (corosync_cfgtool if kind == "ring" else corosync_quorumtool).main(["-s"])
    if session.json:
        stack = query_stack()
        session.report(StackStatus(stack.members, stack.status.quorum.quorate, stack.rings))
    else:
        session.out(said.getvalue())
    if code and not (kind == "quorum" and code == _NO_QUORUM):
        raise CommandError(f"{_STATUS[kind][0]} reported a problem")


def _reload_native(session: ShellSession, arguments: list[str]) -> None:
    if not session.dry_run:
        for line in corosync_cfgtool.reload_files(session.backend.client()):
            session.info(line)


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print this node's corosync.conf."""
    text = readable(local_corosync.read_text())
    session.report(Text(text), text)


def get(session: ShellSession, arguments: list[str]) -> None:
    """Print all values at a dotted path in corosync.conf."""
    found = [readable(value) for value in local_corosync.read_root().all(arguments[0])]
    session.report(CorosyncValues(found), "\n".join(found))


def set_value(session: ShellSession, arguments: list[str]) -> None:
    """Set a value in corosync.conf. An empty value removes the setting."""
    path, value, *rest = arguments
    if (top := path.partition(".")[0]) not in _SECTIONS:
        near = did_you_mean(top, _SECTIONS) or f"; valid sections: {', '.join(_SECTIONS)}"
        raise CommandError(f"set: corosync.conf has no section '{top}'{near}")
    if rest and not (value and rest[0].isascii() and rest[0].isdecimal() and len(rest[0]) < 9):
        raise CommandError(
            f"set: '{rest[0]}': expected a value followed by a section index (0 selects the first of several "
            "sections with the same name)"
        )
    index = int(rest[0]) if rest else None
    _change(session, lambda text: with_value(text, path, value, index) if value else without_value(text, path))


def add_node(session: ShellSession, arguments: list[str]) -> None:
    """Add a node to the node list in corosync.conf."""
    try:
        addresses = [host(word) for word in arguments[0].split(",")]
        name = node_name(arguments[1]) if arguments[1:] else ""
    except BadValue as error:
        raise CommandError(f"add-node: '{error.value}': expected {error.expected}") from None
    if not name and node_list.is_address(addresses[0]):
        raise CommandError(f"add-node: give the node's name (its 'uname -n') after {addresses[0]}")

    _change(session, lambda text: conf_editing.with_node(text, name, addresses))


def del_node(session: ShellSession, arguments: list[str]) -> None:
    """Remove a node from the node list in corosync.conf."""

    _change(session, lambda text: conf_editing.without_node(text, arguments[0]))


def edit(session: ShellSession, arguments: list[str]) -> None:
    """Edit a copy of corosync.conf, and install it if Corosync accepts it."""
    before = local_corosync.read_text()
    with tempfile.NamedTemporaryFile(prefix="corosync-", suffix=".conf", delete=False) as copy:
        copy.write(encoded(before))
    external_programs.edit_file(copy.name, session.preference("editor"))
    try:
        if local_corosync.read_text() != before:
            raise CommandError(f"{local_corosync.conf_path()} was changed by someone else while you were editing it")
        _validate_and_write(session, before, config_files.read_conf(Path(copy.name)))
    except Failure as error:
        raise CommandError(error.text, (*error.details, f"  your version is saved in {copy.name}"), error.rc) from None
    os.unlink(copy.name)


def _change(session: ShellSession, change: Callable[[str], str]) -> None:
    before = local_corosync.read_text()
    with local_corosync.conf_errors_as_failure():
        after = change(before)
    _validate_and_write(session, before, after)


def _validate_and_write(session: ShellSession, before: str, after: str, message: str = _NEXT) -> None:
    if after == before:
        return
    conf_editing.write(session, before, after)
    if session.dry_run:
        report_difference(session, before, after)
    elif local_corosync.is_engine():
        session.info(message)


def report_difference(session: ShellSession, before: str, after: str) -> None:
    """Print the change to corosync.conf as the result of a dry run."""
    text = "\n".join(differences(readable(before), readable(after), ("now", "then"), context=1))
    session.report(Diff(text), text)


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print the ring, quorum or quorum device status, using Corosync's own tools."""
    kind = arguments[0] if arguments else "ring"
    if kind not in (*_STATUS, "qnetd"):
        raise CommandError(f"status: '{kind}': expected {', '.join(_STATUS)} or qnetd")
    root = local_corosync.read_root()
    if kind in ("qdevice", "qnetd") and not root.below("quorum.device"):
        raise CommandError("there is no quorum device: 'crm cluster init qdevice --qnetd-hostname HOST' sets one up")
    if kind == "qnetd":
        ran = qdevice_setup.server_status(root)
        session.report(Text(ran.out), ran.out)
        if ran.code:
            raise CommandError(
                f"{ran.node}{'' if ran.reached else ' is unreachable over ssh'}: {command_error_text(ran)}"
            )
        return
    name, *options = _STATUS[kind]
    done = local_corosync.run_tool(name, options)
    session.report(Text(done.output), done.output)
    if done.code and not (kind == "quorum" and done.code == _NO_QUORUM):
        raise CommandError(f"{name}: {' '.join(done.errors.split()) or 'reported a problem'}")


def reload(session: ShellSession, arguments: list[str]) -> None:
    """Reload corosync.conf on all nodes."""
    conf_editing.reload(session)


def log(session: ShellSession, arguments: list[str]) -> None:
    """Print the end of Corosync's log."""
    text = log_reading.recent_log()
    session.report(Text(text), text)


def diff(session: ShellSession, arguments: list[str]) -> None:
    """Compare this node's corosync.conf with the other nodes' copies."""
    options = [word for word in arguments if word == "--checksum"]
    if nodes := _others([word for word in arguments if word not in options], session):
        cluster_files.compare_file(session, [str(local_corosync.conf_path()), *options, *nodes])


def push(session: ShellSession, arguments: list[str]) -> None:
    """Copy this node's corosync.conf to other nodes."""
    conf_editing.check_push(session)
    if (nodes := _others(arguments, session)) and not session.dry_run:
        cluster_files.copy_file(session, [str(local_corosync.conf_path()), *nodes])


def pull(session: ShellSession, arguments: list[str]) -> None:
    """Replace this node's corosync.conf with another node's copy."""
    after = conf_editing.fetch(arguments[0])
    before = local_corosync.read_text() if local_corosync.conf_path().exists() else ""
    _validate_and_write(session, before, after, f"copied corosync.conf from {arguments[0]}")


def _others(named: list[str], session: ShellSession) -> list[str]:
    with local_corosync.conf_errors_as_failure():
        nodes = [
            name
            for name in named or [node.name for node in node_list.listed(local_corosync.read_root())]
            if not is_local_node(name)
        ]
    if not nodes:
        session.info("there is no other node")
    return nodes


def _paths(session: ShellSession, before: list[str], begun: str) -> list[Completion]:
    values: dict[str, str] = dict.fromkeys(_USUAL, "")
    with suppress(Failure):
        values |= {path: "" if path == "totem.key" else value for path, value in local_corosync.read_root().paths()}
    return [] if before else [Completion(path, value) for path, value in values.items() if path.startswith(begun)]


def _addresses(session: ShellSession, before: list[str], begun: str) -> list[Completion]:
    with suppress(Failure, BadConf):
        known = [
            (word, node.name)
            for node in node_list.listed(local_corosync.read_root())
            for word in node.addresses.values()
        ]
        return [] if before else [Completion(word, name) for word, name in known if word.startswith(begun)]
    return []


LEVEL = Level(
    name="corosync",
    summary="manage Corosync, if it is the cluster stack",
    commands=commands(
        Command("show", on_corosync(show), "show", "show this node's corosync.conf", maximum=0),
        Command("get", on_corosync(get, _get_native), "get PATH", "show a setting in corosync.conf", minimum=1,
                maximum=1, complete=_paths, example="get nodelist.node.ring0_addr"),
        Command("set", on_corosync(set_value), "set PATH VALUE [INDEX]", "change a setting in corosync.conf",
                minimum=2, maximum=3, complete=_paths, example="set totem.token 5000"),
        Command("edit", on_corosync(edit), "edit", "edit corosync.conf", maximum=0),
        Command("add-node", on_corosync(add_node), "add-node ADDRESS [NAME]", "add a node to corosync.conf",
                aliases=("add_node",), minimum=1, maximum=2, example="add-node 10.0.0.3 n3"),
        Command("del-node", on_corosync(del_node), "del-node ADDRESS", "remove a node from corosync.conf",
                aliases=("del_node",), minimum=1, maximum=1, complete=_addresses, example="del-node 10.0.0.3"),
        Command("diff", on_corosync(diff), "diff [--checksum] [NODE…]",
                "compare corosync.conf with the other nodes' copies", arguments=("node",), repeat=True,
                example="diff n2"),
        Command("push", on_corosync(push), "push [NODE…]", "copy corosync.conf to other nodes", arguments=("node",),
                repeat=True, example="push n2"),
        Command("pull", on_corosync(pull), "pull NODE", "copy corosync.conf from another node", minimum=1, maximum=1,
                arguments=("node",), example="pull n1"),
        Command("reload", on_corosync(reload, _reload_native), "reload", "reload corosync.conf on all nodes",
                maximum=0),
        Command("status", on_corosync(status, _status_native), "status [ring|quorum|qdevice|qnetd]",
                "show the status of the links, quorum or quorum device", maximum=1,
                arguments=("ring|quorum|qdevice|qnetd",), example="status quorum"),
        Command("log", on_corosync(log), "log", "show the end of Corosync's log", maximum=0),
    ),
    below={"link": "crmsh.levels.stack.corosync_link"},
)  # fmt: skip
