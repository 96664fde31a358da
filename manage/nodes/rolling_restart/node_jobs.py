"""Runs the update, restart or reboot of a node as a detached job.

A job outlives the node's cluster software and the coordinator. It is a shell script, so it works while Pacekeeper is
being replaced. Its directory records that it was launched, so repeating a launch has no effect.
"""

from __future__ import annotations

import os
import shlex

from crmd.request_origin import one_line
from ipc.files.node_directories import STATE_VARIABLE, NodeDirectories
from ipc.text.integer_parsing import is_number
from manage.installation.system.installed_paths import OWN_NAME
from manage.nodes.remote_execution.run_on_nodes import NodeResult, command_error_text, run_on
from manage.nodes.rolling_restart.run_state import DIRECTORY, Run
from manage.nodes.rolling_restart.steps import Job

_ANSWER_S = 30
_COMMON = f"""\
jobs=${{{STATE_VARIABLE}:-{NodeDirectories.from_environment({}).state}}}/{DIRECTORY}/jobs
job=$jobs/$3
boot=$(cat /proc/sys/kernel/random/boot_id) || exit
fail() {{ echo "$1" >&2; exit 1; }}
is_running() {{
    [ ! -e "$1/exit" ] && grep -qsx "$boot" "$1/boot" && grep -qsaF "$1" "/proc/$(cat "$1/pid" 2>/dev/null)/cmdline"
}}
"""
_CHECK = """\
[ "$(id -u)" = "$user" ] || fail "commands run as the user $(id -un)"
command -v crm >/dev/null || fail 'crm is not in the PATH'
[ "$verb" = restart ] || [ -d /run/systemd/system ] || fail 'a reboot requires systemd'
for other in "$jobs"/*; do
    if is_running "$other"; then fail "an earlier job is still running as process $(cat "$other/pid")"; fi
done
"""
_LAUNCH = """\
set -e
umask 077
[ ! -e "$job" ] || exit 0
for other in "$jobs"/*; do
    case $other in "$jobs/${3%%-*}"-*) ;; *) rm -rf "$other" ;; esac
done
mkdir -p "$job.new"
echo "$boot" >"$job.new/boot"
printf '%s\\n' "$command" >"$job.new/command"
cat >"$job.new/run" <<'END'
job=${0%/run}
set -C
echo $$ >"$job/pid" || exit
umask 022
export HOME="${HOME:-/root}"
cd /
sh -e "$job/command" </dev/null >"$job/output" 2>&1
echo $? >"$job/exit.new"
mv "$job/exit.new" "$job/exit"
rm "$job/command"
END
sync "$job.new/boot"
mv "$job.new" "$job"
sync "$jobs"
if [ -d /run/systemd/system ] && systemctl --quiet is-active heartbeat pacekeeper-remoted; then
    systemd-run --quiet --collect --description='Pacekeeper: a step of a rolling restart' \\
        --property=KillMode=process --setenv=PATH="$PATH" sh "$job/run" || { rm -r "$job"; exit 1; }
else
    setsid -f sh "$job/run" </dev/null >/dev/null 2>&1
fi
for _ in $(seq 200); do [ -s "$job/pid" ] || sleep 0.1; done
"""
_POLL = """\
[ -e "$job" ] || { echo exists=no; exit; }
for _ in 1 2 3 4 5; do if is_running "$job"; then sleep 1; fi; done
if is_running "$job"; then echo running=yes; fi
launched=$(cat "$job/boot") || exit
[ "$launched" = "$boot" ] || echo rebooted=yes
echo "exit=$(cat "$job/exit" 2>/dev/null)"
echo "log=$job/output"
echo exists=yes
"""
_INSTALLED = f"if [ -x {OWN_NAME} ]; then {OWN_NAME} {{0}}; else {{0}}; fi"
"""The commands in a job's PATH belong to the running version, which the update may have replaced."""
_REBOOT = "systemctl reboot || systemctl is-system-running | grep -qx stopping"
"""systemctl can fail because the shutdown that it started has closed its connection."""


def obstacle(run: Run, node: str) -> str:
    """Return why a job could not run on a node, or an empty string. Changes nothing."""
    ran = _run(run, node, "check", f"user={os.geteuid()} verb={run.verb}\n{_CHECK}")
    return f"cannot {run.verb} {node}: {one_line(command_error_text(ran), 500)}" if ran.code else ""


def launch(run: Run) -> str:
    """Launch the current job unless it exists. Return an error message, or an empty string."""
    # `heartbeat restart` keeps Corosync running, which a mounted cluster filesystem needs.
    restart = _INSTALLED.format("heartbeat restart" if run.no_downtime else "crm cluster restart")
    command = run.update if run.phase == "update" else _REBOOT if run.reboot else restart
    ran = _run(run, run.node, "launch", f"command={shlex.quote(command)}\n{_LAUNCH}")
    return f"{run.node} did not confirm the command: {one_line(command_error_text(ran), 500)}" if ran.code else ""


def poll(run: Run) -> Job | None:
    """Return the state of the current job, or None if the node does not answer. Waits briefly for a running job."""
    ran = _run(run, run.node, "poll", _POLL)
    values = dict(line.partition("=")[::2] for line in ran.out.splitlines())
    if ran.code or "exists" not in values:
        return None
    return Job(
        exists=values["exists"] == "yes",
        is_running="running" in values,
        has_rebooted="rebooted" in values,
        exit_code=int(values["exit"]) if is_number(values.get("exit", "")) else None,
        log=one_line(values.get("log", ""), 500),
    )


def _run(run: Run, node: str, purpose: str, script: str) -> NodeResult:
    """Send the script as input, because arguments are logged and the update command may contain a password."""
    words = ["sh", "-s", "rolling-restart", purpose, run.job]
    return run_on([node], words, _ANSWER_S, f"{{\n{_COMMON}{script}}}\n".encode())[0]
