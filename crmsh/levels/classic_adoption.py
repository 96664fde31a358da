"""`crm cluster adopt` for a node that runs classic Heartbeat."""

from __future__ import annotations

import os

from cib.document import Document
from crmd.classic.to_cib import describe
from crmsh.levels.confirmations import has_person
from crmsh.levels.framework import CommandError, ShellSession
from crmsh.levels.machine_steps import refuse, told, wait_until_it_answers
from crmsh.levels.waiting import wait_until_idle
from host.adopting import from_heartbeat
from ipc.directories import NodeDirectories
from manage.actions.editing import set_property
from manage.configuration.units_check import check_units
from manage.status.activity import running_on

_DIFFERENT = """\
what is different from then on:
  services are watched, and started again when they fail
  'crm configure' changes the configuration, and haresources is not read any more"""


def adopt(session: ShellSession) -> None:
    """Migrate this node from Heartbeat without stopping its resources."""
    directories = NodeDirectories.from_environment()
    classic = told(lambda: from_heartbeat.look(directories))
    refuse(from_heartbeat.against(classic))
    if not classic.is_begun:
        session.out("haresources becomes:\n" + "\n".join(f"  {line}" for line in describe(classic.plan)))
        for warning in classic.plan.warnings:
            session.warning(warning)
        session.out(_DIFFERENT)
    for report in check_units(Document.from_bytes(from_heartbeat.first_cib(classic.plan)).root):
        session.warning(report.sentence())
    _refuse_alone(session, classic)
    if session.dry_run:
        return
    has_person(session)
    if not session.confirm("Let this machine go over to Pacekeeper now? Its services run on"):
        raise CommandError("nothing was done: say yes, or use -y")
    told(lambda: from_heartbeat.adopt(classic, directories, session.info))
    wait_until_it_answers(session)
    session.info(f"{os.uname().nodename} has come over")
    if classic.active:
        names = ", then on ".join(classic.active)
        session.info(f"now the same command on {names}: until all have come, nothing is started, stopped or fenced")
    else:
        session.info("look at 'crm status', then let the cluster work by 'crm maintenance off'")


def _refuse_alone(session: ShellSession, classic: from_heartbeat.Classic) -> None:
    """Raise CommandError if this node runs resources and cannot reach its peers, unless forced.

    An unreachable peer may already run Pacekeeper with a different configuration.
    """
    if not classic.runs(here=True) or classic.is_begun or not classic.others or session.force:
        return
    names = ", ".join(classic.others)
    text = f"neither Heartbeat nor Pacekeeper answers on {names}; nothing was changed"
    raise CommandError(text, (f"  if {names} came over already, see why with 'heartbeat status' there; if off: -F",))


def give_back(session: ShellSession) -> None:
    """Roll this node back to Heartbeat without stopping its resources."""
    here = os.uname().nodename
    cib = session.read_cib()
    members = list(session.backend.client().state().members)
    busy = [name for name in members if running_on(cib, name)]
    if others := [name for name in busy if name != here]:
        text = f"services run on {', '.join(others)}, and Heartbeat here would start them as well"
        what = "'crm resource move' them to one node first" if here in busy else f"begin on {others[0]}"
        raise CommandError(text, (f"  {what}",))
    directories = NodeDirectories.from_environment()
    left = [name for name in members if name != here]
    if left and from_heartbeat.will_fence(directories):
        session.warning(f"ha.cf has stonith lines: Heartbeat here resets {', '.join(left)}, which it does not hear")
    if session.dry_run:
        session.out(f"{here} would go back to Heartbeat and to the files that it had, while its services run on")
        set_property(session.backend, "maintenance-mode", "true")
        return
    has_person(session)
    if not session.confirm("Let this machine go back to Heartbeat, with the files that it had? Its services run on"):
        raise CommandError("nothing was done: say yes, or use -y")
    set_property(session.backend, "maintenance-mode", "true")
    wait_until_idle(session)
    runs_services = here in busy
    told(lambda: from_heartbeat.give_back(directories, runs_services=runs_services, tell=session.info))
    session.info(f"{here} belongs to Heartbeat again; what was configured since is not in its haresources")
    if left:
        session.info(f"now the same command on {', then on '.join(left)}")
