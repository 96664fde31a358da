"""Invalid crm lines produce an error and store nothing."""

from __future__ import annotations

import pytest

from cib.tree.xml import to_line
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.working_copy import WorkingCopy
from tests.unit.crmsh.samples import TWO_NODES

REFUSED = (
    ("frobnicate a b", "'frobnicate' is not an object type"),
    ("primitve p Dummy", "did you mean 'primitive'?"),
    ("primitive", "the line ends early: expected an id"),
    ("primitive p", "expected @TEMPLATE or an agent"),
    ("primitive 1p Dummy", "'1p' cannot be an id"),
    ("primitive p params fake=1", "expected an agent before 'params'"),
    ("primitive p_<my name> Dummy params fake=1", "'p_<my' starts a placeholder"),
    ("primitive p foo:bar", "'foo' is not an agent class"),
    ("primitive p ofc:heartbeat:Dummy", "did you mean 'ocf'?"),
    ("primitive p Dummy op", "expected an operation (monitor, start, stop, …)"),
    ("fencing_topology alpha: d, e", "'d,' is not allowed here: separate the devices of one fencing level"),
    ('primitive p Dummy params $id="my set" fake=1', "'my set' cannot be an id"),
    (
        "primitive p Dummy params fake=1 # until Monday",
        "'#' is not allowed here: a comment must be on its own line",
    ),
    ("primitive p Dummy params fake=1 #state=/x", "'#state' cannot be a name, because # starts a comment"),
    ("primitive p Dummy params fake=1 ; state=/x", "';' is not allowed here: expected NAME=VALUE"),
    ("primitive p Dummy params state = /x", "'=' is not allowed here: write NAME=VALUE without spaces"),
    ("primitive p Dummy params state= x", "'x' cannot follow 'state', which has no value"),
    ("primitive p Dummy params state =/x", "'=/x' is not allowed here: write NAME=VALUE without spaces"),
    ("primitive p Dummy meta target-role = Stopped", "'=' is not allowed here"),
    ("primitive p Dummy meta target-role Stopped", "'Stopped' is not allowed here: expected NAME=VALUE"),
    ("primitive p Dummy utilization cpu 2", "'cpu' is not allowed here: expected NAME=VALUE"),
    ("primitive p Dummy op monitor interval=10s timeout = 20s", "'=' is not allowed here"),
    ("primitive p Dummy op monitor 10s", "'10s' is not allowed here: expected NAME=VALUE"),
    ("rsc_defaults resource-stickiness = 100", "'=' is not allowed here"),
    ("op_defaults timeout=60 seconds", "'seconds' is not allowed here: expected NAME=VALUE"),
    ("node alpha attributes standby on", "'standby' is not allowed here: expected NAME=VALUE"),
    ("group g db # web", "'#' is not allowed here: a comment must be on its own line"),
    ("tag t db # web", "'#' is not allowed here: a comment must be on its own line"),
    ("primitive p Dummy params @nowhere", "there is no nvpair with the id 'nowhere' to refer to"),
    ("primitive vip Dummy", "the id 'vip' is in use by a primitive"),
    ("primitive p Dummy op monitor role=Mastr interval=1s", "did you mean 'Master'?"),
    ("group g", "the line ends early: expected a resource"),
    ("group g db db", "'db' is listed twice"),
    ("group g nosuch", "'nosuch' cannot be in group 'g': no such resource"),
    ("group g dbb", "did you mean 'db'?"),
    ("group g vip", "'vip' is already in group 'site': remove it from there first"),
    ("clone c db-first", "it is an order"),
    ("location l", "expected '{', /PATTERN/ or a resource"),
    ("location l db 100 alpha", "a score with a colon"),
    ("location l db ten: alpha", "'ten' is not a score: expected a whole number, inf or -inf"),
    ("location l db rule 100: #uname eq", "the line ends early: expected a value"),
    ("location l db rule #uname resembles alpha", "a comparison (lt, gt, lte, gte, eq, ne)"),
    ("location l db rule a eq b and c eq d or e eq f", "'and' and 'or' cannot be mixed in one rule: write two rules"),
    ("location l db rule date in start=2030-01-01", "'date in' needs end= or a duration such as hours=8"),
    ("location l db rule $id-ref=nowhere", "there is no rule with the id 'nowhere' to refer to"),
    ("colocation c db site", "a score with a colon"),
    ("colocation c inf: db:Nonsense site", "'Nonsense' is not a role"),
    ("colocation c inf: ( db", "the line ends early: expected ')'"),
    ("colocation c inf: db ) site", "')' is not allowed here"),
    ("colocation c inf: a ( b c ) node-attribute=x", "cannot be used with resource sets"),
    ("order o Sometimes: db site", "'Sometimes' is not a valid order kind (Mandatory, Optional, Serialize)"),
    ("order o db:strat site", "did you mean 'start'?"),
    ("order o db site symetrical=false", "did you mean 'symmetrical'?"),
    ("rsc_ticket t a", "expected TICKET:"),
    ("rsc_ticket t T: db loss-policy=explode", "'explode' is not a loss-policy (stop, demote, fence, freeze)"),
    ("property dc-deadtime=", "'dc-deadtime' has no value"),
    ("property", "expected at least one NAME=VALUE"),
    ("property rule #uname eq alpha x=1", "also apply to its existing values. Put the rule in a set with a new ID"),
    ("fencing_topology alpha: beta: d", "'alpha' has no device"),
    ("role r allow cib", "expected read or write or deny"),
    ("role r read frobnicate:x", "'frobnicate' is not a valid permission target"),
    ("role r read attr:uname", "'attr:' must be combined with 'type:'"),
    ("acl_target joe", "expected a role's id"),
    ("tag t:", "expected an object's id"),
    ("alert a", "expected the path of the alert agent"),
    ("node n:unknown", "'unknown' is not a type of node"),
    ("monitor nosuch 10s", "there is no primitive 'nosuch'"),
    ("monitor vip 10s", "already has a monitor with interval 10s: use another interval"),
    ("xml '<primitive id=\"x\"'", "not well-formed XML"),
    ("xml '<primitve id=\"x\"/>'", "did you mean 'primitive'?"),
    ("bundle b docker", "expected NAME=VALUE"),
    ("bundle b docker image=x $id=y", "'$id' cannot be an option of a bundle"),
)


@pytest.mark.parametrize(("line", "said"), REFUSED)
def test_invalid_line_is_rejected_with_the_expected_syntax(line: str, said: str) -> None:
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    with pytest.raises(LanguageError) as caught:
        copy.enter(line)
    assert said in str(caught.value)
    assert to_line(copy.cib) == to_line(copy.base)
