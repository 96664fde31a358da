"""The `configure` level, which edits a working copy of the configuration."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from crmd.client import names_server
from crmsh.invocation.cib_selection import file_backend
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.levels.resources.resource import LEVEL as RESOURCE
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.lazy_import import on_demand
from manage.cib_backend import BackendError, read_cib
from manage.configuration.editing.object_sort_order import as_loaded
from manage.configuration.editing.properties import mixed_naming_notices
from manage.configuration.editing.show import in_document_order, select, text_of, without_empty_sets, xml_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.keywords import is_object_word
from manage.configuration.language.word_splitting import Word
from manage.configuration.versions.outdated_copy import outdated_reason

if TYPE_CHECKING:
    from crmsh.levels.configuration import (
        agent_commands,
        configure_apply,
        configure_commit,
        configure_import,
        configure_load_save,
        configure_queries,
        configure_recover,
        configure_undo,
        schema,
    )
    from crmsh.levels.resources import resource_secrets
    from crmsh.shell import value_completion
    from manage.configuration.checks import secrets_check
    from manage.configuration.editing import as_json
else:
    resource_secrets = on_demand("crmsh.levels.resources.resource_secrets")
    secrets_check = on_demand("manage.configuration.checks.secrets_check")
    as_json = on_demand("manage.configuration.editing.as_json")
    agent_commands = on_demand("crmsh.levels.configuration.agent_commands")
    configure_apply = on_demand("crmsh.levels.configuration.configure_apply")
    configure_commit = on_demand("crmsh.levels.configuration.configure_commit")
    configure_import = on_demand("crmsh.levels.configuration.configure_import")
    configure_queries = on_demand("crmsh.levels.configuration.configure_queries")
    configure_recover = on_demand("crmsh.levels.configuration.configure_recover")
    configure_undo = on_demand("crmsh.levels.configuration.configure_undo")
    schema = on_demand("crmsh.levels.configuration.schema")
    configure_load_save = on_demand("crmsh.levels.configuration.configure_load_save")
    value_completion = on_demand("crmsh.shell.value_completion")


def enter_line(session: ShellSession, line: str, words: list[Word] | None = None) -> None:
    """Add one line of crm syntax (an object definition or a comment) to the configuration being edited.

    Pass `words` if the line is already split into words.
    """
    if line.startswith("resource"):
        _check_resource_keyword(session, line)
    session.copy.enter(line, words)
    session.print_notices()
    if session.interactive and not session.by_line and session.preference("check-frequency") == "always":
        configure_commit.warn_about_parameters(session, line)


def _check_resource_keyword(session: ShellSession, line: str) -> None:
    """Reject lines such as `resource start vip`, which are meant for the `resource` level.

    In `configure`, `resource` is an old synonym for `primitive`.
    """
    words = line.split(maxsplit=2)
    if words[0] != "resource":
        return
    if len(words) > 1 and any(words[1] in (c.name, *c.aliases) for c in RESOURCE.commands.values()):
        way = "put 'crm' before it" if session.interactive else "run 'cd /' first"
        raise CommandError(
            f"configure.resource: 'resource {words[1]}' is not available inside 'configure': {way} "
            f"(to define a resource named '{words[1]}', use 'primitive {words[1]} AGENT')"
        )
    session.info('"resource" is accepted as "primitive"')


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print configuration objects in crm syntax, XML or JSON."""
    first = arguments[0].removeprefix("--output-as=") if arguments else ""
    form = first if first in ("xml", "json") else ""
    terms = arguments[1:] if form else arguments
    copy = _copy_to_show(session)
    chosen = select(copy, terms)
    if session.preference("sort-elements") == "no" and not [t for t in terms if ":" not in t]:
        chosen = as_loaded(in_document_order(copy, chosen))
    if form == "xml" and not session.json:
        session.out(xml_of(copy, chosen))
        return
    obscure = (*session.obscured, *(term.partition(":")[2] for term in terms if term.startswith("obscure:")))
    if session.json:
        session.report(as_json.exported(chosen, obscure))
        return
    if form == "json":
        session.out(as_json.json_of(chosen, obscure))
        return
    if session.out_stream.isatty():  # an export must load without a change
        chosen = [without_empty_sets(each) for each in chosen]
    session.out(text_of(copy, chosen, session.style, obscure))
    if not terms:
        for notice in mixed_naming_notices(copy):
            session.warning(notice)


def _copy_to_show(session: ShellSession) -> WorkingCopy:
    """Return the session's working copy, or the stored configuration if this node is stopped."""
    try:
        if reason := outdated_reason(session.backend):
            session.warning(reason)
        return session.copy
    except BackendError as error:
        path = NodeDirectories.from_environment().cib / "cib.xml"
        if error.rc != exit_codes.DISCONNECT or names_server() or not os.access(path, os.R_OK):
            raise
    session.warning(f"cannot reach the cluster on this node: showing {path}, which may be out of date")
    return WorkingCopy(read_cib(file_backend(str(path), user=session.preference("user") or None)))


def delete(session: ShellSession, arguments: list[str]) -> None:
    """Delete objects, and update or delete the objects that refer to them."""
    force = session.force or any(word in ("-f", "--force", "force") for word in arguments)
    names = [word for word in arguments if word not in ("-f", "--force", "force")]
    if not names:
        raise CommandError("delete: expected the ids of objects")
    session.copy.delete(list(dict.fromkeys(names)), force)
    session.print_notices()


def rename(session: ShellSession, arguments: list[str]) -> None:
    """Change the id of an object. The stored secrets of a primitive are copied to the new id."""
    old, new = arguments
    with session.copy.atomic():
        session.copy.rename(old, new, session.force)
        if names := secrets_check.stored_parameters(session.copy, new):
            resource_secrets.follow_rename(session, old, new, names)
    session.print_notices()


def modgroup(session: ShellSession, arguments: list[str]) -> None:
    """Add a resource to a group or remove it."""
    usage = "modgroup GROUP add RSC [after|before RSC] | modgroup GROUP remove RSC"
    if len(arguments) < 3 or arguments[1] not in ("add", "remove"):
        raise CommandError(f"usage: {usage}")
    if len(arguments) == 3:
        session.copy.modify_group(arguments[0], arguments[1], arguments[2])
    elif len(arguments) == 5 and arguments[1] == "add" and arguments[3] in ("after", "before"):
        session.copy.modify_group(arguments[0], "add", arguments[2], arguments[3], arguments[4])
    else:
        raise CommandError(f"usage: {usage}")
    session.print_notices()


def set_value(session: ShellSession, arguments: list[str]) -> None:
    """Set one parameter or operation attribute of a resource."""
    session.copy.set_value(arguments[0], arguments[1])


def erase(session: ShellSession, arguments: list[str]) -> None:
    """Delete all configuration objects except the nodes. With the argument `nodes`, delete the nodes instead."""
    if arguments and arguments[0] != "nodes":
        raise CommandError("erase: expected no argument or 'nodes'")
    reject_stray(session, arguments[1:])
    session.copy.erase(nodes=bool(arguments))


def refresh(session: ShellSession, arguments: list[str]) -> None:
    """Discard the pending changes and reload the configuration."""
    if session.has_changes and not session.confirm("All pending changes will be discarded. Continue?", True):
        return
    session.drop_copy()


def leave(session: ShellSession) -> None:
    """Commit or discard pending changes when the user leaves the `configure` level.

    If an earlier commit was rejected, only an interactive session tries again.
    """
    if session.atomic:
        return
    refused = session.has_copy and session.copy.was_refused and not session.interactive
    if not session.has_changes or refused:
        session.drop_copy()
    else:
        configure_commit.on_leaving(session)


LEVEL = Level(
    name="configure",
    summary="view, edit, verify and commit the configuration",
    commands=commands(
        Command("show", show, "show [xml|json] [ID…|changed|type:T|tag:T|related:R] [and|or …]",
                "show the configuration", arguments=("shown",), repeat=True, example="show vip"),
        Command("edit", configure_load_save.edit, "edit [xml] [ID…]", "edit the configuration in a text editor",
                arguments=("shown",), repeat=True, example="edit vip web"),
        Command("filter", configure_load_save.filter_objects, "filter PROGRAM [ID…]",
                "edit the configuration by piping it through a program", minimum=1, arguments=("", "shown"),
                repeat=True, example="filter 'sed s/10s/20s/' vip"),
        Command("set", set_value, "set ID.NAME VALUE | set ID.OP[.INTERVAL].NAME VALUE",
                "set one parameter or operation attribute", minimum=2, maximum=2, complete=value_completion.one_value,
                example="set vip.monitor.timeout 30s"),
        Command("modgroup", modgroup, "modgroup GROUP {add|remove} RSC [after|before RSC]",
                "add or remove a group member",
                arguments=("group", "add|remove", "primitive", "after|before", "primitive"),
                example="modgroup site add web after vip"),
        Command("delete", delete, "delete [--force] ID…", "delete objects and the references to them", aliases=("rm",),
                minimum=1, arguments=("id",), repeat=True, example="delete web"),
        Command("rename", rename, "rename OLD NEW", "rename an object and update the references to it", minimum=2,
                maximum=2, arguments=("id",), example="rename web www"),
        Command("erase", erase, "erase [nodes]", "delete the whole configuration, or the nodes", arguments=("nodes",),
                example="erase nodes"),
        Command("verify", configure_commit.verify, "verify", "check the configuration for errors", maximum=0),
        Command("commit", configure_commit.commit, "commit [force]", "apply all pending changes atomically",
                arguments=("force",), changes=True, example="commit --dry-run"),
        Command("undo", configure_undo.undo, "undo", "undo the last change or the last commit", maximum=0),
        Command("checkpoints", configure_undo.checkpoints, "checkpoints [NUMBER]",
                "list earlier configurations, or roll back to one", maximum=1, example="checkpoints 2"),
        Command("redo", configure_undo.redo, "redo", "redo a change that was undone", maximum=0),
        Command("diff", configure_queries.show_changes, "diff", "show the pending changes", maximum=0),
        Command("explain", configure_queries.explain, "explain RSC [NODE]",
                "explain where a resource would run after a commit", minimum=1, maximum=2,
                arguments=("resource", "node"), example="explain vip n2"),
        Command("refresh", refresh, "refresh", "discard the pending changes and reload the configuration", maximum=0),
        Command("recover", configure_recover.recover, "recover [[discard] ID]",
                "recover the uncommitted changes of a lost session", maximum=2, complete=configure_recover.complete,
                example="recover 3fa9c1"),
        Command("load", configure_load_save.load, "load [xml] {replace|update|push} {FILE|URL|-}",
                "load configuration objects from a file", minimum=1, maximum=3,
                arguments=("replace|update|push|xml", "file", "file"), example="load update site.crm"),
        Command("apply", configure_apply.apply, "apply [--check] [--wait] [--rollback] {FILE|URL|-}",
                "change the configuration to match a file", minimum=1, arguments=("file",), repeat=True,
                example="apply --check site.crm"),
        Command("import", configure_import.import_files, "import [--start-on [GROUP=]NODE]… [NODE=]FILE…",
                "import a keepalived configuration or cman's cluster.conf", minimum=1, arguments=("file",), repeat=True,
                changes=True, example="import n1=master.conf n2=backup.conf --dry-run"),
        Command("save", configure_load_save.save, "save [xml] [ID…] FILE", "save the configuration to a file",
                minimum=1, arguments=("shown", "file"), repeat=True, example="save site.crm"),
        Command("schema", schema.schema, "schema [NAME]", "show or set the schema", maximum=1, arguments=("schema",),
                example="schema pacemaker-3.9"),
        Command("upgrade", schema.upgrade, "upgrade [force]", "upgrade the configuration to the newest schema",
                maximum=1, arguments=("force",), example="upgrade force"),
        Command("ptest", configure_queries.simulate, "ptest [scores] [utilization] [actions]",
                "show what the cluster would do after a commit", aliases=("simulate", "plan"),
                arguments=("scores|utilization|actions|nograph",), repeat=True, example="ptest scores"),
        Command("get_property", configure_queries.get_property, "get_property [-t] [NAME…]",
                "show the values of cluster properties", aliases=("get-property",), arguments=("property",),
                repeat=True, example="get_property no-quorum-policy"),
        Command("default-timeouts", configure_queries.default_timeouts, "default-timeouts ID…",
                "return operation timeouts to the advised values", minimum=1, arguments=("primitive",),
                repeat=True, example="default-timeouts db"),
        Command("operations", configure_queries.operations, "operations [ID…]",
                "show the effective timeouts and monitors", arguments=("primitive",), repeat=True,
                example="operations vip"),
        Command("validate-all", agent_commands.validate_resource, "validate-all RSC",
                "validate a resource's parameters with its agent", aliases=("validate_all",), minimum=1, maximum=1,
                arguments=("primitive",), example="validate-all vip"),
        Command("rsctest", agent_commands.try_resources, "rsctest [--all] [--promote] RSC… [NODE…]",
                "test whether stopped resources can run on nodes", minimum=1, arguments=("primitive", "primitive"),
                repeat=True, example="rsctest db n1"),
        Command("graph", configure_queries.graph, "graph dot [FILE [svg|png|…]]",
                "draw the resources and constraints with Graphviz", maximum=3,
                arguments=("dot", "file", "svg|png|pdf|dot"), example="graph dot site.svg svg"),
    ),
    below={
        "assist": "crmsh.levels.configuration.assist",
        "ra": "crmsh.levels.resources.ra",
        "cib": "crmsh.levels.configuration.cib",
        "cibstatus": "crmsh.levels.configuration.cibstatus",
        "history": "crmsh.levels.operation.history",
        "template": "crmsh.levels.configuration.template",
    },
    on_leave=leave,
    is_object=is_object_word,
    enter_line=enter_line,
)  # fmt: skip
