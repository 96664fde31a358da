"""The resource level: start, stop, move, clean up, show resources."""

from __future__ import annotations

from typing import TYPE_CHECKING

from crmsh.levels.framework.command_framework import Command, Level, commands
from crmsh.levels.framework.shared_syntax import SECRET_USAGE
from ipc.lazy_import import on_demand

if TYPE_CHECKING:
    from crmsh.levels.resources import (
        resource_failures,
        resource_files,
        resource_forced_promotion,
        resource_moves,
        resource_parameters,
        resource_reload,
        resource_roles,
        resource_secrets,
        resource_status,
    )
    from crmsh.shell import value_completion
else:
    resource_files = on_demand("crmsh.levels.resources.resource_files")
    resource_forced_promotion = on_demand("crmsh.levels.resources.resource_forced_promotion")
    resource_moves = on_demand("crmsh.levels.resources.resource_moves")
    resource_parameters = on_demand("crmsh.levels.resources.resource_parameters")
    resource_reload = on_demand("crmsh.levels.resources.resource_reload")
    resource_roles = on_demand("crmsh.levels.resources.resource_roles")
    resource_secrets = on_demand("crmsh.levels.resources.resource_secrets")
    resource_status = on_demand("crmsh.levels.resources.resource_status")
    resource_failures = on_demand("crmsh.levels.resources.resource_failures")
    value_completion = on_demand("crmsh.shell.value_completion")

_OPERATIONS = "start|stop|monitor|promote|demote|notify|migrate_to|migrate_from"


LEVEL = Level(
    name="resource",
    summary="start, stop, move and clean up resources",
    commands=commands(
        Command("status", resource_status.status, "status [RSC…]", "show the status of resources",
                aliases=("show", "list"), arguments=("resource",), repeat=True, example="status vip"),
        Command("start", resource_roles.start, "start RSC…", "start resources", minimum=1, arguments=("resource",),
                repeat=True, changes=True, example="start vip"),
        Command("stop", resource_roles.stop, "stop [--safe [--allow-moves]] RSC…", "stop resources", minimum=1,
                arguments=("resource",), repeat=True, changes=True, example="stop vip"),
        Command("restart", resource_roles.restart, "restart RSC…", "restart resources", minimum=1,
                arguments=("resource",), repeat=True, example="restart web"),
        Command("reload", resource_reload.reload, "reload RSC [NODE]", "make a service reread its configuration files",
                minimum=1, maximum=2, arguments=("resource", "node"), example="reload web"),
        Command("files", resource_files.list_files, "files RSC [--from NODE]",
                "list the files of a service that must be equal on all nodes", minimum=1, maximum=3,
                arguments=("resource",), example="files web"),
        Command("diff-files", resource_files.diff_files, "diff-files RSC [NODE…] [--from NODE]",
                "show how a service's files differ between nodes", minimum=1, arguments=("resource", "node"),
                repeat=True, example="diff-files web"),
        Command("copy-files", resource_files.copy_resource_files, "copy-files RSC [NODE…] [--from NODE]",
                "sync a service's files from the active node to the others", minimum=1,
                arguments=("resource", "node"), repeat=True, changes=True, example="copy-files web n2"),
        Command("accept-differences", resource_files.accept_resource_differences, "accept-differences RSC [NODE…]",
                "accept how a service's nodes differ now", minimum=1, arguments=("resource", "node"), repeat=True,
                changes=True, example="accept-differences web"),
        Command("promote", resource_roles.promote, "promote CLONE", "allow a promotable clone to be promoted",
                minimum=1, maximum=1, arguments=("clone",), changes=True, example="promote db-clone"),
        Command("force-promote", resource_forced_promotion.force_promote, "force-promote CLONE NODE",
                "promote an outdated PostgreSQL standby, losing commits", minimum=2, maximum=2,
                arguments=("clone", "node"), changes=True, example="force-promote db-clone node2"),
        Command("demote", resource_roles.demote, "demote CLONE", "demote all instances of a promotable clone",
                minimum=1, maximum=1, arguments=("clone",), changes=True, example="demote db-clone"),
        Command("manage", resource_roles.manage, "manage RSC…", "resume managing resources", minimum=1,
                arguments=("resource",), repeat=True, changes=True, example="manage vip"),
        Command("unmanage", resource_roles.unmanage, "unmanage RSC…", "stop managing resources, without stopping them",
                minimum=1, arguments=("resource",), repeat=True, changes=True, example="unmanage vip"),
        Command("maintenance", resource_roles.maintenance, "maintenance RSC [on|off]",
                "enable or disable maintenance mode for a resource", minimum=1, maximum=2,
                arguments=("resource", "on|off"), changes=True, example="maintenance db on"),
        Command("move", resource_moves.move, "move RSC [NODE] [LIFETIME] [force] [--keep]",
                "move a resource to another node (manual failover)", aliases=("migrate",), minimum=1, maximum=5,
                arguments=("resource", "node"), changes=True, example="move vip n2"),
        Command("ban", resource_moves.ban_resource, "ban RSC [NODE] [LIFETIME] [force]", "ban a resource from a node",
                minimum=1, maximum=4, arguments=("resource", "node"), changes=True, example="ban vip n1 PT1H"),
        Command("clear", resource_moves.clear_resource, "clear RSC [NODE]",
                "remove the constraints created by move and ban", aliases=("unmove", "unban", "unmigrate"), minimum=1,
                maximum=2, arguments=("resource", "node"), changes=True, example="clear vip"),
        Command("cleanup", resource_failures.cleanup, "cleanup [RSC] [NODE] [force]",
                "clear failures so that the cluster tries again", maximum=3, arguments=("resource", "node", "force"),
                changes=True, example="cleanup vip"),
        Command("refresh", resource_failures.refresh, "refresh [RSC] [NODE] [force]",
                "clear the operation history and probe again", aliases=("reprobe",), maximum=3,
                arguments=("resource", "node", "force"), changes=True, example="refresh vip n1"),
        Command("locate", resource_status.locate, "locate RSC…", "show where resources are running", minimum=1,
                arguments=("resource",), repeat=True, example="locate vip"),
        Command("constraints", resource_status.constraints, "constraints RSC", "show the constraints of a resource",
                minimum=1, maximum=1, arguments=("resource",), example="constraints vip"),
        Command("operations", resource_status.operations, "operations [RSC [NODE]]",
                "show the recorded operations of resources", maximum=2, arguments=("resource", "node"),
                example="operations vip n1"),
        Command("scores", resource_status.scores, "scores", "show the placement scores of all resources", maximum=0),
        Command("param", resource_parameters.param, "param RSC {set NAME VALUE|merge NAME VALUE|delete NAME|show NAME}",
                "set, delete or show a resource parameter", minimum=3, maximum=4, complete=value_completion.parameter,
                changes=True, example="param vip set ip 192.0.2.11"),
        Command("meta", resource_parameters.meta, "meta RSC {set NAME VALUE|delete NAME|show NAME}",
                "set, delete or show a meta attribute", minimum=3, maximum=4, complete=value_completion.meta,
                changes=True, example="meta vip set resource-stickiness 100"),
        Command("utilization", resource_parameters.utilization,
                "utilization RSC {set NAME VALUE|delete NAME|show NAME}", "set, delete or show a utilization attribute",
                minimum=3, maximum=4, complete=value_completion.utilization, changes=True,
                example="utilization db set memory 2048"),
        Command("secret", resource_secrets.secret, SECRET_USAGE, "store a password or other parameter outside the CIB",
                minimum=3, maximum=4, complete=value_completion.secret, changes=True,
                example="secret fence-n1 set password"),
        Command("trace", resource_failures.trace, "trace RSC [OPERATION [INTERVAL]] [DIRECTORY]",
                "enable tracing of a resource's agent", minimum=1, maximum=4, arguments=("resource", _OPERATIONS),
                changes=True, example="trace vip monitor"),
        Command("untrace", resource_failures.untrace, "untrace RSC [OPERATION [INTERVAL]]",
                "disable tracing of a resource's agent", minimum=1, maximum=3, arguments=("resource", _OPERATIONS),
                changes=True, example="untrace vip"),
        Command("failures", resource_failures.failures, "failures [RSC]", "show failed operations and fail counts",
                maximum=1, arguments=("resource",), example="failures vip"),
        Command("failcount", resource_failures.failcount, "failcount RSC {show [NODE]|set NODE VALUE|delete NODE}",
                "show, set or delete a fail count", minimum=2, arguments=("resource", "show|set|delete", "node"),
                example="failcount vip show n1"),
    ),
)  # fmt: skip
