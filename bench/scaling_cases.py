"""Gives each command of `crm` and each installed tool a case for `bench.scaling`, or the reason why it has none.

A case is a shell line. It runs with CIB_file set to `cib.xml`, a copy of a CIB from `bench.generated.shaped`. Its
directory also has `changed.xml` and `changed.crm`, which differ from that CIB in one parameter.
"""

from collections.abc import Iterator

from crmsh.levels.framework.command_framework import Level, level_below
from crmsh.levels.root import LEVEL
from manage.installation.commands import COMMANDS

_ARGUMENTS_BY_LEVEL: dict[str, dict[str, str | tuple[str, ...]]] = {
    "crm": {"status": ("", "full", "json"), "verify": "", "explain": "r1"},
    "crm assist": {"template": "r1 r2", "weak-bond": "r1 r2"},
    "crm cibstatus": {
        "load": "changed.xml", "save": "saved.xml", "show": "", "quorum": "false", "node": "node2 unclean",
        "ticket": "site grant", "op": "monitor r1 not_running", "run": "", "simulate": "",
    },
    "crm cluster": {"drill": ""},
    "crm configure": {
        "primitive": "extra ocf:pacemaker:Dummy", "show": ("", "r1", "xml", "json", "related:r1"), "edit": "",
        "filter": "./change", "set": "r1.fake changed", "modgroup": "g4 remove r5", "delete": "--force r1",
        "rename": "r1 renamed", "verify": "", "diff": "", "explain": "r1",
        "load": ("update changed.crm", "replace changed.crm"), "apply": ("--check changed.crm", "changed.crm"),
        "save": "saved.crm", "schema": "", "upgrade": "force", "ptest": "", "get_property": "stonith-enabled",
        "default-timeouts": "r1", "operations": "", "graph": "dot graph.dot",
    },
    "crm maintenance": {"on": "r1", "off": "r1"},
    "crm node": {
        "show": "", "status": "", "standby": "node2", "online": "node2", "maintenance": "node2", "ready": "node2",
        "attribute": "node2 set rack 1", "utilization": "node2 set cpu 4", "server": "",
    },
    "crm query": {"resource": "r1 started", "node": "node2 online"},
    "crm resource": {
        "status": "", "start": "r1", "stop": ("r1", "--safe g4"), "promote": "cl8", "demote": "cl8", "manage": "r1",
        "unmanage": "r1", "maintenance": "r1 on", "move": "g4 node2 force", "ban": "r1 node2", "clear": "r1",
        "locate": "r1", "constraints": "r1", "operations": "", "scores": "", "param": "r1 set fake changed",
        "meta": "r1 set priority 1", "utilization": "r1 set cpu 1", "trace": "r1 start", "untrace": "r1",
        "failures": "", "failcount": "r1 show node2",
    },
    "crm site": {"ticket": "grant site --force"},
    "": {
        "cibadmin": ("--query", "--replace -x changed.xml", """--modify -X '<nvpair id="r1-fake" value="x"/>'"""),
        "crm_attribute": "--name maintenance-mode --update true",
        "crm_diff": "--original cib.xml --new changed.xml",
        "crm_failcount": "--query -r r1 -N node2",
        "crm_mon": ("-1", "-1 --include=all", "--output-as=xml"),
        "crm_resource": (
            "--list", "--locate -r r1", "--why", "--list-all-operations", "--stack -r r1", "-r r1 -p fake -v changed",
            "--ban -r r1 -N node2",
        ),
        "crm_simulate": ("-x cib.xml --run", "-x cib.xml --show-scores", "-x cib.xml --simulate --node-fail node2"),
        "crm_standby": "--query -N node2",
        "crm_ticket": "--info",
        "crm_verify": "-x cib.xml",
        "crmadmin": "--nodes",
    },
}  # fmt: skip
"""The arguments of each command's case, or of its several cases."""
_FORCED = {"crm configure rename": "crm -F configure rename"}

_EXEMPT_BY_REASON: dict[str, dict[str, str]] = {
    "needs a running cluster, or acts on the machines": {
        "crm": "report console",
        "crm alert": "test",
        "crm cib": "apply-edit discard-edit divergences archives",
        "crm cluster": (
            "init add join info start stop restart rolling-restart enable disable remove leave address adopt engine "
            "backup restore rename rotate-key timing check upgrade-check health fence-setup fence-test geo_init "
            "geo_join geo_init_arbitrator run copy diff status wait_for_startup"
        ),
        "crm cluster remote": "enable disable password certificate trust delete copy role show",
        "crm configure": "validate-all rsctest",
        "crm maintenance": "action",
        "crm node": "status-attr fence clearstate add delete",
        "crm resource": (
            "restart reload files diff-files copy-files accept-differences force-promote cleanup refresh secret"
        ),
        "crm sbd": "status device configure purge",
        "": (
            "attrd_updater cibsecret cl_status corosync-cfgtool corosync-cmapctl corosync-cpgtool corosync-quorumtool "
            "crm_master crm_node crm_report dlm_stonith hb_addnode hb_delnode hb_standby hb_takeover heartbeat "
            "pacekeeper-remoted pacemakerd stonith_admin"
        ),
    },
    "does not read the resources": {
        "crm cib": "use list delete",
        "crm cibstatus": "origin",
        "crm corosync": "show get set edit add-node del-node diff push pull reload status log",
        "crm corosync link": "show add update remove",
        "crm options": (
            "set show save reset editor pager user output colorscheme sort-elements wait check-frequency check-mode "
            "skill-level manage-children obscure-pattern sanitize-rule no-ssh add-quotes"
        ),
        "crm ra": "classes list info validate test providers",
        "crm script": "list show",
        "crm template": "new load edit show list delete",
        "": "crm_error iso8601 pacemaker-based pacemaker-controld pacemaker-fenced pacemaker-schedulerd",
    },
    "needs an input that the benchmark does not generate: logs, a shadow CIB, a date rule or a service to add": {
        "crm cib": "new reset commit diff import",
        "crm configure": "import",
        "crm history": (
            "source limit refresh detail info setnodes exclude session log events incidents availability resource node "
            "transitions transition latest explain peinputs show graph diff wdiff"
        ),
        "crm script": "verify run json",
        "crm template": "apply",
        "": "crm_rule crm_shadow",
    },
    "acts on the earlier changes of a session": {"crm configure": "commit undo redo checkpoints refresh recover"},
    "is refused while resources run": {"crm configure": "erase"},
}

CASES: dict[str, tuple[str, ...]] = {
    (command := f"{level} {name}".strip()): tuple(
        f"{_FORCED.get(command, command)} {each}".strip()
        for each in ((arguments,) if isinstance(arguments, str) else arguments)
    )
    for level, commands in _ARGUMENTS_BY_LEVEL.items()
    for name, arguments in commands.items()
}
"""The shell lines of each command."""
EXEMPT: dict[str, str] = {
    f"{level} {name}".strip(): reason
    for reason, levels in _EXEMPT_BY_REASON.items()
    for level, names in levels.items()
    for name in names.split()
}
"""The reason for each command that has no case."""


def all_commands() -> Iterator[str]:
    """Yield the installed tools, and each command of `crm` by its shortest path."""
    yield from (name for name in COMMANDS if name != "crm")
    yield "crm configure primitive"  # It stands for all definitions of objects, which are not in the command table.
    levels: list[tuple[str, Level]] = [("crm", LEVEL)]
    for path, level in levels:
        yield from (f"{path} {name}" for name in level.commands)
        for name in level.below:
            below = level_below(level, name)
            if below is not None and not any(below is each for _, each in levels):
                levels.append((f"{path} {name}", below))
