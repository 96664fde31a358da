"""Convert keepalived notify scripts to an alert that calls them with keepalived's state names.

Alerts run unprivileged, concurrently and in any order, so the generated program does not trust the event. It reruns
itself through sudo without arguments, reads the node's state under a lock, and calls the scripts only on a change.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence

from manage.importers.keepalived.files_per_node import short_name
from manage.importers.keepalived.placement import Placement
from manage.importers.keepalived.preprocessor import HOME
from manage.importers.keepalived.resource_builder import ResourceBuilder, operations
from manage.importers.keepalived.script_checks import NOTIFY_SCRIPT_ADVICE, Command, require_script
from manage.importers.keepalived.vrrp_groups import Service
from manage.importers.proposal import Verdict

_STATES = ("MASTER", "BACKUP", "FAULT", "STOP")
_USER = "hacluster"
_PROGRAM = """\
#!/bin/sh
# Runs the notify scripts of {group} when its state on this node has changed. Made by 'crm configure import'.
if [ "$(id -u)" != 0 ]; then
    case $CRM_alert_task:$CRM_alert_rsc in
    {events}) exec sudo -n {path} ;;
    *) exit 0 ;;
    esac
fi
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
usual=root; id keepalived_script >/dev/null 2>&1 && usual=keepalived_script
exec 9>>{memory}; flock 9
last=$(cat {memory}) state=BACKUP
{needs}[ -e {marker} ] && state=MASTER
[ "$state" = "${{last:-STOP}}" ] && exit 0
echo "$state" >{memory}
{{
{calls}}} 9>&-
"""
_NEED = """\
value=$(attrd_updater --quiet --query --name {name} 2>/dev/null)
[ -n "$value" ] || state=STOP; [ "$state" = STOP ] || [ "$value" {test} ] || state=FAULT
"""


def is_wanted(service: Service) -> bool:
    """Return whether a service has any notify scripts."""
    return any(scripts for node in service.nodes for _, _, scripts in _scripts(service, node))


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
    path = f"{HOME}/notify-{group}"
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
        memory=f"/run/notify-{group}.state",
        marker=_marker(group),
        needs=_by_node(needs | dict.fromkeys(others, "exit 0\n")),
        calls=_by_node({node: _calls(service, node) for node in service.nodes}),
    )
    objects.file(path, program, 0o755)
    grant = f'{_USER} ALL = (root) NOPASSWD: {path} ""\n'
    objects.file(f"/etc/sudoers.d/notify-{group.replace('.', '_')}", grant, 0o440)
    for node in service.nodes:
        objects.require(node, f"command -v sudo && id {_USER}", f"notify scripts need sudo and the user {_USER}")
        for command in (command for _, _, scripts in _scripts(service, node) for command in scripts.values()):
            require_script(node, command, NOTIFY_SCRIPT_ADVICE, objects)
            text = (
                "a cluster alert now runs keepalived's notify scripts through sudo, with the same arguments "
                "and user as before"
            )
            objects.note(Verdict.SAME, command.place, text)
    text = (
        "notify scripts run sequentially. They receive FAULT when a node loses its virtual IPs because "
        "of a failed check, or when a check fails at startup. They do not receive FAULT when a check "
        "fails later on a backup node. A node that shuts down reports BACKUP before STOP"
    )
    objects.note(Verdict.DIFFERS, None, text)


def _marker(group: str) -> str:
    return f"/run/resource-agents/master-{group}"


def _scripts(service: Service, node: str) -> list[tuple[tuple[str, str], int, dict[str, Command]]]:
    """Return the notify scripts of each of a service's VRRP instances on a node, and of its sync group.

    Each item is ((type, name), priority, scripts).
    """
    found = [(("INSTANCE", each.name), each.priority, each.notify) for each in service.instances_on(node)]
    group = service.groups.get(node)
    return found + ([(("GROUP", group.name), 0, group.notify)] if group else [])


def _by_node(texts: Mapping[str, str]) -> str:
    """Combine per-node shell snippets into one script that runs the snippet for the local node.

    A node that is added to the cluster later runs the snippet of the first node.
    """
    usual = next(iter(texts.values()))
    names = {node: shlex.quote(short_name(node)) for node, text in texts.items() if text != usual}
    own = "".join(f"{name} | {name}.*)\n{texts[node]};;\n" for node, name in names.items())
    return f"case $(uname -n) in\n{own}*)\n{usual};;\nesac\n" if own else usual


def _calls(service: Service, node: str) -> str:
    scripts = _scripts(service, node)
    cases = ""
    for state in _STATES:
        calls = [_call(each[word]) for _, _, each in scripts if (word := f"notify_{state.lower()}") in each]
        cases += f"    {state}) {'; '.join(calls)} ;;\n" if calls else ""
    always = "".join(
        f'    {_call(each["notify"])} {shlex.join(who)} "$state" {priority}\n'
        for who, priority, each in scripts
        if "notify" in each
    )
    return (f"    case $state in\n{cases}    esac\n" if cases or not always else "") + always


def _call(command: Command) -> str:
    if command.account == ("root",):
        return shlex.join(command.words)
    user, *group = map(shlex.quote, command.account) if command.account else ['"$usual"']
    return f"runuser -u {user}{''.join(f' -g {each}' for each in group)} -- {shlex.join(command.words)}"
