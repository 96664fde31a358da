"""Maps each installed command to its entry point."""

DAEMONS = {
    "pacemaker-based": "crmsh.tools.daemon_metadata:main_based",
    "pacemaker-controld": "crmsh.tools.daemon_metadata:main_controld",
    "pacemaker-fenced": "crmsh.tools.daemon_metadata:main_fenced",
    "pacemaker-schedulerd": "crmsh.tools.daemon_metadata:main_schedulerd",
}
"""The Pacemaker daemon names that crmsh and pcs run to get option metadata."""
WARM_TOOLS = DAEMONS | {
    "attrd_updater": "crmsh.tools.attrd_updater:main",
    "cibadmin": "crmsh.tools.cibadmin:main",
    "cl_status": "crmsh.tools.cl_status:main",
    "corosync-cfgtool": "crmsh.tools.corosync_cfgtool:main",
    "corosync-cmapctl": "crmsh.tools.corosync_cmapctl:main",
    "corosync-cpgtool": "crmsh.tools.corosync_cpgtool:main",
    "corosync-quorumtool": "crmsh.tools.corosync_quorumtool:main",
    "crm_attribute": "crmsh.tools.crm_attribute:main",
    "crm_diff": "crmsh.tools.crm_diff:main",
    "crm_error": "crmsh.tools.crm_error:main",
    "crm_failcount": "crmsh.tools.crm_attribute:main_failcount",
    "crm_master": "crmsh.tools.crm_attribute:main_master",
    "crm_mon": "crmsh.tools.crm_mon:main",
    "crm_node": "crmsh.tools.crm_node:main",
    "crm_resource": "crmsh.tools.crm_resource:main",
    "crm_rule": "crmsh.tools.crm_rule:main",
    "crm_standby": "crmsh.tools.crm_attribute:main_standby",
    "crm_ticket": "crmsh.tools.crm_ticket:main",
    "crm_verify": "crmsh.tools.crm_verify:main",
    "crmadmin": "crmsh.tools.crmadmin:main",
    "iso8601": "crmsh.tools.iso8601:main",
    "pacemakerd": "crmsh.tools.pacemakerd:main",
    "stonith_admin": "crmsh.tools.stonith_admin:main",
}
"""The frequently called tools, which a preloaded server process can run (`crmsh.warm`)."""
TOOLS = WARM_TOOLS | {
    "cibsecret": "crmsh.shell.cibsecret:main",
    "crm_report": "crmsh.shell.crm_report:main",
    "crm_shadow": "crmsh.tools.crm_shadow:main",
    "crm_simulate": "crmsh.tools.simulate:command",
    "dlm_stonith": "crmsh.tools.dlm_stonith:main",
    "hb_addnode": "crmsh.shell.hb_nodes:main_add",
    "hb_delnode": "crmsh.shell.hb_nodes:main_delete",
    "hb_standby": "crmsh.tools.hb_standby_takeover:main_standby",
    "hb_takeover": "crmsh.tools.hb_standby_takeover:main_takeover",
}
"""All tools, including those for which start-up time is insignificant."""
COMMANDS = TOOLS | {
    "crm": "crmsh.shell.crm:main",
    "heartbeat": "heartbeat.command:main",
    "pacekeeper-remoted": "remoted.__main__:main",
}
HOST_COMMANDS = {
    "console": "console.privileged.__main__:main",
    "install": "crmsh.tools.installation_commands:main_install",
    "uninstall": "crmsh.tools.installation_commands:main_uninstall",
    "node-name": "crmsh.tools.node_name:main",
    "place": "crmsh.tools.installation_commands:main_place",
    "reopen-logs": "crmsh.tools.reopen_logs:main",
    "take-back": "crmsh.tools.installation_commands:main_take_back",
    "upgrade-check": "crmsh.tools.upgrade_check:main",
}
"""The subcommands of `pacekeeper` that are not commands of their own, such as `pacekeeper place`."""
LAB_COMMANDS = {
    "demo": "lab.demo.__main__:main_demo",
    "lab": "lab.kept:main",
    "playground": "lab.demo.__main__:main_playground",
}
"""The subcommands of `pacekeeper` that run a temporary cluster, and leave this machine's own node alone."""
