"""Every command that changes the CIB is a step of the sweep, or is listed here with the reason why it is not.

`Command.changes` marks only the commands that accept --wait, so all other commands must be classified too.
"""

from crmsh.levels.framework.command_framework import Level, level_below
from crmsh.levels.root import LEVEL
from manage.configuration.language.keywords import USAGES
from manage.installation.commands import COMMANDS, DAEMONS
from tests.drivers.sweep.steps import STEPS


def names(level: str, commands: str) -> set[str]:
    return {f"{level} {command}".strip() for command in commands.split()}


LEAVES_CIB_UNCHANGED = {
    *DAEMONS,
    *names("", "status verify report explain console"),
    *names("", "cl_status corosync-cfgtool corosync-cmapctl corosync-cpgtool corosync-quorumtool crm_diff crm_error"),
    *names("", "crm_mon crm_report crm_rule crm_simulate crm_verify crmadmin iso8601 pacemakerd"),
    *names("alert", "test"),
    *names("cib", "new use list delete reset diff divergences archives import discard-edit"),
    *names("cibstatus", "load save origin show quorum node ticket op run simulate"),
    *names("cluster", "info enable disable backup check upgrade-check health run copy diff status wait_for_startup"),
    *names("cluster remote", "show"),
    *names("configure", "show verify diff explain refresh save ptest get_property validate-all rsctest graph"),
    *names("corosync", "show get diff status log"),
    *names("corosync link", "show"),
    *names("history", "source limit refresh detail info setnodes exclude session log events incidents availability"),
    *names("history", "resource node transitions transition latest explain peinputs show graph diff wdiff"),
    *names("maintenance", "action"),
    *names("node", "show status server"),
    *names("options", "set show save reset editor pager user output colorscheme sort-elements wait check-frequency"),
    *names("options", "check-mode skill-level manage-children obscure-pattern sanitize-rule no-ssh add-quotes"),
    *names("query", "resource node"),
    *names("ra", "classes list info validate test providers"),
    *names("resource", "status reload locate constraints operations scores failures files diff-files"),
    *names("sbd", "status"),
    *names("script", "list show verify"),
    *names("template", "new load edit show list delete"),
}

NOT_SWEPT = {
    "Its commands are classified separately.": {"crm"},
    "It commits edited definitions, as the steps agent, param, create, delete, group and unwrap do.": {
        *names("configure", "edit filter modgroup erase import default-timeouts operations rsc_template monitor xml"),
        *names("resource", "trace untrace"),
        *names("script", "run json"),
        "assist template",
        "cib apply-edit",
        "configure recover",
        "template apply",
    },
    "It replaces the configuration by a saved one, as the step restore does.": {
        *names("configure", "undo redo checkpoints"),
        "cib commit",
        "crm_shadow",
    },
    "It affects only placement, order or roles, as the steps move, standby and stop do.": {
        *names("", "attrd_updater crm_master crm_standby hb_standby hb_takeover"),
        *names("configure", "colocation order"),
        *names("node", "utilization status-attr"),
        *names("resource", "clear force-promote utilization"),
        "assist weak-bond",
    },
    "It sets attributes. Steps set the attributes that stop resources or suspend management.": {
        *names("configure", "node property rsc_defaults op_defaults"),
        *names("resource", "meta maintenance"),
        "node attribute",
        "crm_attribute",
    },
    "It sends the requests of the resource steps, or of cleanup, nodedelete, fence and confirm.": {
        *names("", "crm_resource crm_failcount crm_node stonith_admin dlm_stonith"),
        "resource failcount",
        "cluster fence-test",
    },
    "It starts or stops daemons, which the steps nodestart, nodestop, noderestart and allrestart simulate.": {
        *names("", "heartbeat pacekeeper-remoted"),
        *names("cluster", "start stop restart rolling-restart"),
    },
    "It needs files, devices or additional machines that the simulator lacks.": {
        *names("", "cibsecret hb_addnode hb_delnode"),
        *names("cluster", "init add join remove leave address adopt engine restore rename rotate-key timing drill"),
        *names("cluster remote", "enable disable password certificate trust delete copy role"),
        *names("corosync", "set edit add-node del-node push pull reload"),
        *names("corosync link", "add update remove"),
        *names("sbd", "device configure purge"),
        "cluster fence-setup",
        "configure fencing_topology",
        "node add",
        *names("resource", "secret copy-files accept-differences"),
    },
    "It concerns tickets, and the sweep has only one site.": {
        *names("cluster", "geo_init geo_join geo_init_arbitrator"),
        "configure rsc_ticket",
        "site ticket",
        "crm_ticket",
    },
    "It changes neither resources nor their state.": names(
        "configure", "schema upgrade role acl_target acl_group user tag alert"
    ),
}


def shell_commands(level: Level = LEVEL, path: str = "") -> dict[str, bool]:
    """Return the commands of a level and its sublevels, each with whether it is marked as changing the cluster."""
    found = {f"{path}{name}": command.changes for name, command in level.commands.items()}
    if level.is_object:
        found |= {f"{path}{keyword}": True for keyword in USAGES}
    for name, module in level.below.items():
        if level is LEVEL or module not in LEVEL.below.values():
            found |= shell_commands(level_below(level, name), f"{path}{name} ")
    return found


def swept() -> set[str]:
    actions = (getattr(step.action, "line", step.action) for step in STEPS.values())
    lines = {" ".join(action.split()[:2]) for action in actions if isinstance(action, str)}
    return lines.union(*(step.commands for step in STEPS.values()))


def test_each_command_is_a_step_or_has_a_reason():
    assert {*shell_commands(), *COMMANDS} == swept().union(LEAVES_CIB_UNCHANGED, *NOT_SWEPT.values())


def test_no_command_is_classified_twice():
    listed = [name for group in (swept(), LEAVES_CIB_UNCHANGED, *NOT_SWEPT.values()) for name in group]
    assert {name for name in listed if listed.count(name) > 1} == set()


def test_no_changing_command_is_listed_as_harmless():
    assert {name for name, changes in shell_commands().items() if changes} & LEAVES_CIB_UNCHANGED == set()
