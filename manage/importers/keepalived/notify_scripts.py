"""Convert keepalived notify scripts to a program that calls them with keepalived's state names.

An alert runs the program when a resource starts or stops, and the `track` agent runs it when a check's result changes.
These runs are concurrent and unordered, so the program does not trust the event. It reads the node's state under a
lock, and calls the scripts only on a change. Alerts are unprivileged, so the program first reruns itself through sudo.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence

from manage.importers.keepalived.files_per_node import short_name
from manage.importers.keepalived.placement import Placement
from manage.importers.keepalived.resource_builder import ResourceBuilder, operations
from manage.importers.keepalived.script_checks import NOTIFY_SCRIPT_ADVICE, Command, require_script
from manage.importers.keepalived.settings import Instance
from manage.importers.keepalived.vrrp_groups import Service
from manage.importers.proposal import NodeFile, Verdict
from ocf.lib.script_security import command_test

_STATES = ("MASTER", "BACKUP", "FAULT", "STOP")
_USER = "hacluster"
_WAIT_S = 60
"""The time after which the next script starts. The previous script is not killed, because it may run a service."""
_PROGRAM = """\
#!/bin/sh
# Runs the notify scripts of {group} when its state on this node has changed. Made by 'crm configure import'.
if [ "$(id -u)" != 0 ]; then
    case $CRM_alert_task:$CRM_alert_rsc in
    {events}) exec sudo -n {path} ;;
    *) exit 0 ;;
    esac
fi
export HOME=~root USER=root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
usual=root; id keepalived_script >/dev/null 2>&1 && usual=keepalived_script
exec </dev/null >/dev/null 2>&1; cd /; umask 027; renice 0 $$
result() {{
    read -r value rest <"/run/resource-agents/track-track-$1.state" ||
        value=$(attrd_updater --quiet --query --name "$1")
    case ${{value#-}} in "" | *[!0-9]*) return 1 ;; esac
}}
run() {{
    timeout {wait_s} setsid --fork --wait "$@" 9>&- ||
        logger -t notify-{group} "a script for the state $state failed or is still running (status $?)"
}}
enter() {{
    state=$1; echo "$state" >{memory}
{calls}}}
exec 9>>{memory}; flock 9
last=$(cat {memory}) new=BACKUP
{needs}[ -e {marker} ] && new=MASTER
case ${{last:-STOP}}:$new in
"$new:$new") exit 0 ;;
STARTING:BACKUP | STARTING:STOP) [ -n "$(find {memory} -mmin -3)" ] && exit 0 ;;
STOP:MASTER | FAULT:MASTER | MASTER:STOP) enter BACKUP ;;
esac
enter $new
"""
_NEED = """\
result {name} || new=STOP; [ $new = STOP ] || [ "$value" {test} ] || new=FAULT
"""


def marker(service: Service, group: str, objects: ResourceBuilder) -> str:
    """Add a Dummy resource to a service's group, and return its ID.

    The Dummy's state file exists only on the node that has all the service's virtual IPs. The notify wrapper uses it to
    detect that state.
    """
    parameters = {node: {"state": _marker(group)} for node in service.nodes}
    return objects.primitive(f"master-{group}", "Dummy", parameters, operations(10))


def alert(service: Service, group: str, members: Sequence[str], placement: Placement, objects: ResourceBuilder) -> None:
    """Add a cluster alert that runs a service's keepalived notify scripts, with its wrapper program and sudoers file.

    `members` lists resources of the service's group in start order. The alert reacts when the last of them starts,
    which means that all virtual IPs are up, and when the first stops.
    """
    path = service.notify_program
    objects.lines.append(f"alert {objects.new_id(f'notify-{group}')} {path} meta timeout=300s select resources")
    events = f"start:{members[-1]} | stop:{members[0]} | start:track-* | stop:track-*"
    others = [node for node in objects.members if node not in service.nodes]
    needs = {
        node: "".join(_NEED.format(name=name, test=test) for name, test in placement.needs(service, node))
        for node in service.nodes
    }
    program = _PROGRAM.format(
        group=group,
        events=events,
        path=path,
        wait_s=_WAIT_S,
        memory=_memory(group),
        marker=_marker(group),
        needs=_by_node(needs | dict.fromkeys(others, "exit 0\n")),
        calls=_by_node({node: _calls(service, node, placement) for node in service.nodes}),
    )
    objects.file(path, program, 0o755)
    grant = f'{_USER} ALL = (root) NOPASSWD: {path} ""\n'
    objects.file(f"/etc/sudoers.d/notify-{group.replace('.', '_')}", grant, 0o440)
    for node in service.nodes:
        objects.require(node, f"command -v sudo && id {_USER}", f"notify scripts need sudo and the user {_USER}")
        for command in (command for _, _, scripts in _scripts(service, node) for command in scripts.values()):
            require_script(node, command, NOTIFY_SCRIPT_ADVICE, objects)
            text = "notify scripts are called for MASTER, BACKUP, FAULT and STOP with the same arguments and user"
            objects.note(Verdict.SAME, command.place, text)
    text = (
        f"notify scripts run sequentially, unless one takes more than {_WAIT_S} seconds. An active node that shuts "
        "down reports BACKUP before STOP. Even a node with priority 255 reports BACKUP before MASTER"
    )
    objects.note(Verdict.DIFFERS, None, text)


def starting_state(service: Service) -> NodeFile:
    """Return the file that keeps the previous MASTER from being demoted just before the import starts it again.

    The file loses its effect after three minutes, in case the service does not start on that node.
    """
    return NodeFile(_memory(service.group_id), "STARTING\n", 0o640)


def _memory(group: str) -> str:
    return f"/run/notify-{group}.state"


def _marker(group: str) -> str:
    return f"/run/resource-agents/master-{group}"


def _scripts(service: Service, node: str) -> list[tuple[tuple[str, str], Instance | None, dict[str, Command]]]:
    """Return the notify scripts of each of a service's VRRP instances on a node, and of its sync group.

    Each item is ((type, name), instance, scripts).
    """
    found = [(("INSTANCE", each.name), each, each.notify) for each in service.instances_on(node)]
    group = service.groups.get(node)
    return [*found, *([(("GROUP", group.name), None, group.notify)] if group else [])]


def _by_node(texts: Mapping[str, str]) -> str:
    """Combine per-node shell snippets into one script that runs the snippet for the local node.

    A node that is added to the cluster later runs the snippet of the first node.
    """
    usual = next(iter(texts.values()))
    names = {node: shlex.quote(short_name(node)) for node, text in texts.items() if text != usual}
    own = "".join(f"{name} | {name}.*)\n{texts[node]};;\n" for node, name in names.items())
    return (
        f"case $(cat /run/pacekeeper/node-name 2>/dev/null || uname -n) in\n{own}*)\n{usual};;\nesac\n"
        if own
        else usual
    )


def _calls(service: Service, node: str, placement: Placement) -> str:
    scripts = _scripts(service, node)
    cases = ""
    for state in _STATES:
        calls = [_call(each[word]) for _, _, each in scripts if (word := f"notify_{state.lower()}") in each]
        cases += f"    {state}) {'; '.join(calls)} ;;\n" if calls else ""
    always = "".join(
        f'{_priority(instance, node, placement)}    {_call(each["notify"])} {shlex.join(who)} "$state" $priority\n'
        for who, instance, each in scripts
        if "notify" in each
    )
    return (f"    case $state in\n{cases}    esac\n" if cases or not always else "") + always


def _priority(instance: Instance | None, node: str, placement: Placement) -> str:
    """Return the shell lines that calculate an instance's effective priority. A sync group has the priority 0."""
    weights = placement.weights(instance, node) if instance else []
    lines = [f"priority={instance.priority if instance else 0}"]
    lines += [f"result {name} && priority=$((priority + {term}))" for name, term in weights]
    lines += ["priority=$((priority < 1 ? 1 : priority > 254 ? 254 : priority))"] if weights else []
    return "".join(f"    {line}\n" for line in lines)


def _call(command: Command) -> str:
    """Return the shell command that runs a notify script. Further arguments may be appended."""
    if not command.is_protected:
        return _run(command)
    refusal = shlex.quote(f"{command.words[0]} was not run, because users other than root can modify it")
    test = shlex.join(command_test(command.words, command.account))
    return f"{{ {test} || {{ logger -t notify {refusal}; false; }}; }} && {_run(command)}"


def _run(command: Command) -> str:
    if command.account == ("root",):
        return f"run {shlex.join(command.words)}"
    user, *group = map(shlex.quote, command.account) if command.account else ['"$usual"']
    return f"run runuser -u {user}{''.join(f' -g {each}' for each in group)} -- {shlex.join(command.words)}"
