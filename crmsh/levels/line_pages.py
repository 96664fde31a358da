"""What can be written in a line of the configuration: a page for each kind, with examples that are taken as they stand.

An example begins with four blanks and `crm`. Those of one page are entered one after the other (`test_help`), in a
cluster of the nodes n1, n2 and n3 with the resources vip, fs, web, mail and db, whose clone is cl-db.
"""

from __future__ import annotations

SCORES = """\
SCORES
  100, -50          points: the node with the highest sum wins
  inf, -inf         always and never; -inf wins over everything
"""

RULES = """\
RULES
  rule [$id=ID] [role=ROLE] [SCORE:] EXPRESSION [and EXPRESSION]…
  rule [$id=ID] [role=ROLE] [SCORE:] EXPRESSION [or EXPRESSION]…

It holds, and its score counts, where the expressions do. Without a score it is inf. Instead of a score the name of a
node attribute can stand, whose value is the score then. 'and' and 'or' can't be mixed: write two rules, of which each
counts for itself.

  defined ATTRIBUTE, not_defined ATTRIBUTE
  ATTRIBUTE eq|ne|lt|lte|gt|gte VALUE
  ATTRIBUTE number:eq VALUE         as number:, string: or version:. Else eq and ne compare texts, the others numbers
  ATTRIBUTE eq param{NAME}          with a parameter of the resource, or meta{NAME}
  date …                            see DATES

Attributes are those of nodes ('crm node attribute', 'utilization' not among them), and these:
  #uname            the node's name
  #kind             cluster
  #is_dc            true on the node that decides
  #cluster-name     the property cluster-name

    crm configure location on-ssd cl-db rule 100: disk eq ssd
    crm configure location needs-net web rule -inf: not_defined pingd or pingd lte 0
    crm configure location two-nodes mail rule -inf: #uname ne n1 and #uname ne n2
    crm configure location new-kernel fs rule 50: kernel version:gte 6.1
    crm configure location by-load web rule free-slots: defined free-slots
"""

DATES = """\
DATES
  date gt TIME, date lt TIME                    after and before it
  date in start=TIME end=TIME                   between them
  date in start=TIME hours=8                    for so long: years= months= weeks= days= hours= minutes= seconds=
  date spec FIELD=VALUE…                        again and again, where all fields hold

  hours=0-23, minutes=, seconds=                9-17 is from 9:00:00 to 17:59:59
  weekdays=1-7                                  1 is Monday
  monthdays=1-31, months=1-12, years=           a value, a range (9-17), or one with an open end (2027-)
  yeardays=1-366, weeks=1-53, weekyears=

A TIME is 2026-12-24, 2026-12-24T18:00 or, with its zone, 2026-12-24T18:00Z and 2026-12-24T18:00+01:00. Without a zone
it is the local time of the node that decides; a date alone begins at midnight UTC. Rules with 'spec' take effect at the
next decision: cluster-recheck-interval says how late that may be.

    crm configure location by-day web rule 100: #uname eq n1 and date spec hours=8-17 weekdays=1-5
    crm configure location move-out cl-db rule -inf: #uname eq n3 and date gt 2026-12-24T18:00
    crm configure location holidays mail rule 200: #uname eq n2 and date in start=2026-12-24 days=10
    crm configure rsc_defaults working-hours: rule date spec hours=8-17 weekdays=1-5 resource-stickiness=INFINITY
"""

SETS = """\
SETS
  A B C             three or more names: one after the other
  ( A B )           both, in any order: none of them waits for the other
  [ A B ]           one of them is enough
  A:ROLE            Started, Stopped, Promoted or Unpromoted (in colocation, rsc_ticket)
  A:ACTION          start, stop, promote or demote (in order)

Blanks stand around each bracket. Brackets can't stand in brackets.
"""

LOCATION = f"""\
Where a resource prefers to run, or never runs.

WHAT
  web               a resource: a primitive, group, clone or tag
  /web.*/           all whose names match a regular expression
  {{ web mail }}      several resources; blanks stand around the braces

OPTIONS, before the score or the rule
  role=Promoted                         only as this: Started, Promoted or Unpromoted
  resource-discovery=always|never|exclusive
                                        whether the node is asked what runs there; exclusive: only nodes that are
                                        named so are asked, and can run it

WHERE
  SCORE: NODE                           one node
  rule …                                all nodes where a rule holds; several rules can follow each other

    crm configure location web-on-n1 web 100: n1
    crm configure location never-n3 web -inf: n3
    crm configure location masters cl-db role=Promoted 50: n1
    crm configure location all-web /web.*/ 10: n2
    crm configure location both {{ vip mail }} 20: n2
    crm configure location only-here fs resource-discovery=exclusive 0: n1

{SCORES}
{RULES}
{DATES}
'crm resource move' and 'ban' make such lines, too; 'crm resource clear' removes them. 'crm explain RSC NODE' says which
of them decided, 'crm configure ptest' what a new one would do.
"""

COLOCATION = f"""\
Which resources are together, or apart. The first one is placed where the second one is, not the other way round.

  colocation ID SCORE: A B              A runs where B runs; inf: and nowhere else, -inf: never there
  colocation ID SCORE: A B:Promoted     A runs where B is promoted
  colocation ID SCORE: A B C            with three or more it is the other way: B runs where A runs, C where B runs
  colocation ID SCORE: A ( B C )        A runs where both B and C run
  node-attribute=NAME                   behind them: not on the same node, but on one with the same value of it

    crm configure colocation web-with-db inf: web cl-db:Promoted
    crm configure colocation mail-elsewhere -inf: mail web
    crm configure colocation near 100: fs vip
    crm configure colocation all-of-them inf: vip ( fs web )
    crm configure colocation same-rack 100: mail vip node-attribute=rack

{SCORES}
{SETS}
It says nothing about who starts first: that is 'order'. A group is both for all its members.
"""

ORDER = f"""\
Which resource starts first. They stop the other way round.

  order ID [KIND:] A B                  A, then B
  order ID [KIND:] A:promote B:start    these actions of them
  order ID [KIND:] ( A B ) C            A and B at the same time, then C
  order ID [KIND:] [ A B ] C            C as soon as one of A and B is there
  symmetrical=false                     behind them: says nothing about stopping

KIND
  Mandatory         the default: B needs A, and is stopped and started with it
  Optional          only where both start or stop anyway
  Serialize         never at the same time, in whichever order

    crm configure order db-then-web Mandatory: cl-db:promote web:start
    crm configure order both-first ( vip fs ) mail
    crm configure order one-is-enough [ vip fs ] web
    crm configure order not-at-once Serialize: mail web symmetrical=false
    crm configure order chain vip fs mail

{SETS}
It says nothing about where they run: that is 'colocation'. A group is both for all its members.
"""

TICKETS = f"""\
What may run only where a ticket is granted: for clusters at several sites.

  rsc_ticket ID TICKET: A [B…] loss-policy=stop|demote|fence|freeze
                                        what is done when the ticket is lost: stop is the default

    crm configure rsc_ticket at-one-site ticketA: web loss-policy=stop
    crm configure rsc_ticket promoted-here ticketA: cl-db:Promoted loss-policy=demote

{SETS}
'crm site ticket grant TICKET' grants one here.
"""

PRIMITIVE = """\
Something that is started, watched and stopped by an agent.

  CLASS:PROVIDER:TYPE       ocf:heartbeat:IPaddr2; for ocf:heartbeat the type is enough. 'crm ra list ocf' names them
  systemd:UNIT, lsb:SCRIPT, stonith:AGENT
  @TEMPLATE                 all as an rsc_template says it, and what stands here
  params NAME=VALUE…        what the agent needs: 'crm ra info IPaddr2'
  meta NAME=VALUE…          how the cluster treats it: 'crm help resource-stickiness' explains one
  utilization NAME=VALUE…   what it takes of a node's capacity
  op NAME NAME=VALUE…       an operation: monitor, start, stop, promote, demote

OPERATIONS
  op monitor interval=10s timeout=20s           looks every 10 seconds; without it no failure is noticed
  op monitor interval=11s role=Promoted         two monitors of one resource need different intervals
  op start timeout=60s interval=0               how long a start may take
  on-fail=restart|ignore|block|stop|fence|standby|demote
                                                what a failure leads to

    crm configure primitive ip2 IPaddr2 ip=192.0.2.20 cidr_netmask=24 op monitor interval=10s timeout=20s
    crm configure primitive one ocf:pacemaker:Dummy params state=/run/one meta migration-threshold=3
    crm configure primitive two Dummy op start timeout=30s interval=0 op monitor interval=30s on-fail=restart

Rules can choose parameters: 'params rule #uname eq n1 interface=eth1 params interface=eth0' ('help rules').
"""

GROUP = """\
Resources that run together and start in their order.

    crm configure group site vip fs web meta resource-stickiness=100

A member that can't run stops those behind it, not those before it. 'crm configure modgroup' adds and removes members.
"""

CLONE = """\
A resource or group that runs on several nodes.

  meta clone-max=N          so many instances; without it one on each node
  meta clone-node-max=N     so many on one node (1)
  meta interleave=true      what is ordered behind it needs only the instance of its own node
  meta promotable=true      some instances are promoted: databases with replicas
  meta promoted-max=N       so many (1)
  meta notify=true          its agent is told of what happens to the other instances

    crm configure clone everywhere mail meta interleave=true
    crm configure clone two-of-them fs meta clone-max=2

'ms' and 'master' are taken, too: they are clones with promotable=true.
"""

DEFAULTS = f"""\
Values for all resources or operations that do not say it themselves. 'crm help NAME' explains one.

  rsc_defaults [SET:] [rule …] NAME=VALUE…
  op_defaults [SET:] [rule …] NAME=VALUE…

    crm configure rsc_defaults resource-stickiness=100 migration-threshold=3
    crm configure op_defaults timeout=60s

{RULES}
{DATES}"""

PROPERTY = """\
Options of the whole cluster. 'crm help NAME' explains one, 'crm configure get_property NAME' has its value.

    crm configure property no-quorum-policy=freeze stonith-timeout=120s

An empty value is refused: 'crm configure set' and 'delete' change what is there.
"""

TOPOLOGY = """\
Which fencing devices are used for a node, and in which order.

  DEVICE DEVICE             one after the other, until one works
  DEVICE,DEVICE             together: all have to work, as with two power supplies
  NODE: …                   for this node; without it for all
  pattern:REGEX …           for nodes whose names match
  attr:NAME=VALUE …         for nodes with this attribute

    crm configure fencing_topology n1: ipmi-1 pdu-a,pdu-b n2: ipmi-2

'crm cluster fence-test' asks the devices whether they would work.
"""

PAGES = {
    "location": LOCATION,
    "colocation": COLOCATION,
    "order": ORDER,
    "rsc_ticket": TICKETS,
    "primitive": PRIMITIVE,
    "rsc_template": PRIMITIVE,
    "group": GROUP,
    "clone": CLONE,
    "rsc_defaults": DEFAULTS,
    "op_defaults": DEFAULTS,
    "property": PROPERTY,
    "fencing_topology": TOPOLOGY,
}
"""By the word that the line begins with."""
