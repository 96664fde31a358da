"""The configure level: the working copy of the configuration, its commands and objects."""

from __future__ import annotations

from functools import partial

from cib.document import Document
from crmsh.backend import BackendError
from crmsh.comparison import configuration_differences
from crmsh.configuration.advice import apply_advised_timeouts, operation_lines
from crmsh.configuration.agents_check import check_agent
from crmsh.configuration.as_json import json_of
from crmsh.configuration.commit import Conflict
from crmsh.configuration.commit import commit as write
from crmsh.configuration.dot import dot_of
from crmsh.configuration.letting_go import sentence
from crmsh.configuration.order import as_loaded
from crmsh.configuration.plan import actions_of, capacities_of, explanation_of, plan_of, scores_of
from crmsh.configuration.properties import PROPERTY_DEFAULTS, property_value
from crmsh.configuration.review import agents_reports, consequences, problems, stopped_by
from crmsh.configuration.show import in_document_order, select, text_of, xml_of
from crmsh.ground.errors import did_you_mean
from crmsh.language.keywords import is_object_word
from crmsh.language.words import split_words
from crmsh.language.xml import to_line
from crmsh.levels.framework import Command, CommandError, Level, Session, commands, completed_by, later
from crmsh.levels.resource import LEVEL as RESOURCE
from crmsh.levels.trying import try_out
from crmsh.levels.waiting import followed
from crmsh.shell.programs import draw


def is_object(word: str) -> bool:
    """True for a word that begins a configuration line."""
    return is_object_word(word)


def enter_line(session: Session, line: str) -> None:
    """Take in a configuration line or a comment."""
    _heed_old_word(session, line)
    session.copy.enter(line)
    session.tell_notices()
    if session.interactive and not session.by_line and session.preference("check-frequency") == "always":
        _tell_agents_doubts(session, line)


def _heed_old_word(session: Session, line: str) -> None:
    """`resource` is an old word for primitive, and the name of a level: `resource start vip` is meant for that."""
    words = line.split(maxsplit=2)
    if words[0] != "resource":
        return
    if len(words) > 1 and any(words[1] in (c.name, *c.aliases) for c in RESOURCE.commands.values()):
        raise CommandError(
            f"configure.resource: 'resource {words[1]}' is a command of the level resource: 'cd /' goes to the top, "
            f"where it works (for a resource that is called '{words[1]}' use 'primitive {words[1]} …')"
        )
    session.info('"resource" is accepted as "primitive"')


def _tell_agents_doubts(session: Session, line: str) -> None:
    """At the prompt: say at once what an agent will not like, while it is easily put right."""
    # About this one alone: hundreds of lines may be pasted.
    element = session.copy.find(next((word.text for word in split_words(line)[1:2]), ""))
    if element is not None and element.tag == "primitive":
        for report in check_agent(session.copy, element, session.backend.client() if session.backend.live else None):
            session.warning(report.sentence())


def show(session: Session, arguments: list[str]) -> None:
    """Print objects as lines or as XML."""
    first = arguments[0].removeprefix("--output-as=") if arguments else ""
    form = first if first in ("xml", "json") else ""
    terms = arguments[1:] if form else arguments
    chosen = select(session.copy, terms)
    if session.preference("sort-elements") == "no" and not [t for t in terms if ":" not in t]:
        chosen = as_loaded(in_document_order(session.copy, chosen))
    if form == "xml":
        session.out(xml_of(session.copy, chosen))
        return
    obscure = (*session.obscured, *(term.partition(":")[2] for term in terms if term.startswith("obscure:")))
    if form == "json":
        session.out(json_of(chosen, obscure))
        return
    session.out(text_of(session.copy, chosen, session.style, obscure))


def delete(session: Session, arguments: list[str]) -> None:
    """Remove objects and what depends on them."""
    force = session.force or any(word in ("-f", "--force", "force") for word in arguments)
    names = [word for word in arguments if word not in ("-f", "--force", "force")]
    if not names:
        raise CommandError("delete: expected the ids of objects")
    session.copy.delete(list(dict.fromkeys(names)), force)
    session.tell_notices()


def rename(session: Session, arguments: list[str]) -> None:
    """Change the id of an object."""
    session.copy.rename(arguments[0], arguments[1], session.force)
    session.tell_notices()


def modgroup(session: Session, arguments: list[str]) -> None:
    """Add to or remove from a group."""
    usage = "modgroup GROUP add RSC [after|before RSC] | modgroup GROUP remove RSC"
    if len(arguments) < 3 or arguments[1] not in ("add", "remove"):
        raise CommandError(f"usage: {usage}")
    if len(arguments) == 3:
        session.copy.modify_group(arguments[0], arguments[1], arguments[2])
    elif len(arguments) == 5 and arguments[1] == "add" and arguments[3] in ("after", "before"):
        session.copy.modify_group(arguments[0], "add", arguments[2], arguments[3], arguments[4])
    else:
        raise CommandError(f"usage: {usage}")
    session.tell_notices()


def set_value(session: Session, arguments: list[str]) -> None:
    """Change one value."""
    session.copy.set_value(arguments[0], arguments[1])


def erase(session: Session, arguments: list[str]) -> None:
    """Remove everything."""
    if arguments and arguments[0] != "nodes":
        raise CommandError("erase: expected nothing or 'nodes'")
    session.copy.erase(nodes=bool(arguments))


def verify(session: Session, arguments: list[str]) -> None:
    """Check the working copy."""
    if report_problems(session):
        raise CommandError("the configuration has errors")


def report_problems(session: Session, since_base: bool = False) -> bool:
    """Tell what is wrong with the working copy. Returns whether anything is an error. `since_base`: see `problems`."""
    asks = (session.backend.live or session.interactive) and session.preference("check-frequency") != "never"
    relaxed = session.preference("check-mode") == "relaxed"
    agents = agents_reports(session.copy, session.backend, relaxed=relaxed) if asks else []
    found = problems(session.copy, since_base, agents)
    for report in found:
        if report.severity == "error":
            session.error(report.sentence())
        else:
            session.warning(report.sentence())
    return any(report.severity == "error" for report in found)


_PENDING = ": the changes are still pending ('refresh' drops them)"


def commit(session: Session, arguments: list[str]) -> None:
    """Write the working copy as one change."""
    force = session.force or "force" in arguments
    if not session.copy.changed:
        session.info("nothing changed, nothing to commit")
        return
    failed = session.failed
    errors = report_problems(session, since_base=True)
    if errors and not force and not session.confirm("Do you still want to commit?"):
        session.copy.note_refusal()
        way = "'crm -F'" if session.by_line else "'commit force'"
        raise CommandError(f"not committed: put the errors right, or use {way}")
    if errors and force:
        session.info("commit forced")
        session.failed = failed
    agreed = _lets_go(session, force)
    if session.interactive and not _accepts_plan(session, agreed):
        raise CommandError(f"not committed{'' if session.by_line else _PENDING}")
    write_copy(session, force)


def write_copy(session: Session, force: bool) -> None:
    """Write the working copy, which was checked, as one change. Raises CommandError; then nothing was written."""
    try:
        write(session.copy, session.backend, force)
    except Conflict as error:
        session.copy.note_refusal()
        if session.by_line or not session.interactive:
            _texts("keep_refused")(session, [])
        raise CommandError(str(error)) from None
    except BackendError as error:
        session.copy.note_refusal()
        raise CommandError(f"not committed: {error.text}", error.details, error.rc) from error
    session.drop_copy()


def _lets_go(session: Session, force: bool) -> bool:
    """Name what runs and would be left out, and ask. Returns whether somebody agreed; raises CommandError."""
    copy = session.copy
    names = stopped_by(copy, session.backend)
    if names and not force and not session.confirm(f"{sentence(names)}. Commit?"):
        copy.note_refusal()
        way = "'crm -F'" if session.by_line else "'commit force'"
        raise CommandError(f"not committed: {sentence(names)}; stop first what is to go, or use {way}")
    return bool(names)


def _accepts_plan(session: Session, agreed: bool) -> bool:
    """Say what the cluster will do, and ask where the change interrupts what runs, unless somebody agreed already."""
    found = consequences(session.copy)
    for line in found.plan:
        session.info(line)
    return agreed or not found.interruptions or session.confirm("This interrupts what runs. Commit?")


def show_changes(session: Session, arguments: list[str]) -> None:
    """The changes that are pending, line by line."""
    before, after = to_line(session.copy.base).encode(), session.copy.text.encode()
    session.out("\n".join(configuration_differences(before, after, ("in force", "working copy"), context=1)))


def explain(session: Session, arguments: list[str]) -> None:
    """Why a resource would be where the working copy puts it."""
    session.out("\n".join(explanation_of(session.copy.document, *arguments)))


_PTEST_WORDS = ("scores", "utilization", "actions", "nograph")
"""Words of `ptest`; nograph is for those who are used to it: nothing is drawn here."""


def simulate(session: Session, arguments: list[str]) -> None:
    """Say what the cluster would do with the working copy."""
    unknown = next((word for word in arguments if word not in _PTEST_WORDS and word.strip("v")), "")
    if unknown:
        raise CommandError(f"ptest: unknown word '{unknown}': expected {', '.join(_PTEST_WORDS)}")
    copy = session.copy
    data = copy.document if session.status is None else Document.of(session.status.under(copy.cib))
    lines = plan_of(data)
    session.out("\n".join(lines) if lines else "nothing would be done")
    for word, more in (("actions", actions_of), ("scores", scores_of), ("utilization", capacities_of)):
        if word in arguments:
            session.out("\n".join(more(data)))


def refresh(session: Session, arguments: list[str]) -> None:
    """Drop the changes and read again."""
    if session.has_copy and session.copy.changed and not session.confirm("All changes will be dropped. Go on?", True):
        return
    session.drop_copy()


def get_property(session: Session, arguments: list[str]) -> None:
    """Values of cluster properties."""
    as_boolean = arguments[:1] in (["-t"], ["--true"])
    names = arguments[1:] if as_boolean else arguments
    if not names:
        session.out("\n".join(sorted(PROPERTY_DEFAULTS)))
        return
    for name in names:
        value = property_value(session.copy, name)
        if value is None:
            raise CommandError(f"there is no property '{name}'{did_you_mean(name, list(PROPERTY_DEFAULTS))}")
        truth = value.lower() in ("true", "yes", "on", "1", "y")
        session.out(("true" if truth else "false") if as_boolean else value)


def default_timeouts(session: Session, arguments: list[str]) -> None:
    """Set timeouts to what the agents advise."""
    for name in arguments:
        apply_advised_timeouts(session.copy, name)


def operations(session: Session, arguments: list[str]) -> None:
    """What holds for each operation, and where it is from."""
    for name in arguments or session.copy.names("primitive"):
        session.out("\n".join(operation_lines(session.copy, name)))


def graph(session: Session, arguments: list[str]) -> None:
    """Draw the dependencies, or print them for Graphviz."""
    if not arguments:
        raise CommandError("usage: graph dot [FILE [svg|png|…]]")
    if arguments[0] != "dot":
        raise CommandError(f"unknown kind of graph '{arguments[0]}': expected dot")
    text = dot_of(session.copy)
    if len(arguments) > 1:
        draw(text, arguments[1], *arguments[2:])
    else:
        session.out(text)


def leave(session: Session) -> None:
    """Write the changes when nobody is there to be asked, else ask."""
    refused = session.has_copy and session.copy.was_refused and not session.interactive
    if not session.has_copy or not session.copy.changed or refused:
        session.drop_copy()
        return
    asked = session.interactive and not session.by_line
    if asked and not session.confirm("There are changes pending. Do you want to commit them?"):
        session.drop_copy()
        return
    if session.dry_run:
        try_out(session, lambda: commit(session, []))
        session.drop_copy()
        return
    with followed(session, acts=False):
        try:
            commit(session, [])
        finally:
            if session.by_line:
                session.drop_copy()  # a refused line leaves nothing behind


_texts = partial(later, "crmsh.levels.texts")
_back = partial(later, "crmsh.levels.going_back")
_schema = partial(later, "crmsh.levels.schema")
_agents = partial(later, "crmsh.levels.agent_tests")
LEVEL = Level(
    name="configure",
    summary="the configuration: objects, their checks, commit",
    commands=commands(
        Command("show", show, "show [xml|json] [ID…|changed|type:T|tag:T|related:R] [and|or …]", "print objects",
                arguments=("shown",), repeat=True, example="show vip"),
        Command("edit", _texts("edit"), "edit [xml] [ID…]", "change objects in an editor", arguments=("shown",),
                repeat=True,
                example="edit vip web"),
        Command("filter", _texts("filter_objects"), "filter PROGRAM [ID…]", "change objects by a program", minimum=1,
                arguments=("", "shown"), repeat=True, example="filter 'sed s/10s/20s/' vip"),
        Command("set", set_value, "set ID.NAME VALUE | set ID.OP[.INTERVAL].NAME VALUE", "change one value",
                minimum=2, maximum=2, complete=completed_by("one_value"), example="set vip.monitor.timeout 30s"),
        Command("modgroup", modgroup, "modgroup GROUP {add|remove} RSC [after|before RSC]", "change a group",
                arguments=("group", "add|remove", "primitive", "after|before", "primitive"),
                example="modgroup site add web after vip"),
        Command("delete", delete, "delete [--force] ID…", "remove objects and adjust what depends on them",
                aliases=("rm",), minimum=1, arguments=("id",), repeat=True, example="delete web"),
        Command("rename", rename, "rename OLD NEW", "change an id everywhere", minimum=2, maximum=2,
                arguments=("id",), example="rename web www"),
        Command("erase", erase, "erase [nodes]", "remove everything but the nodes, or the nodes",
                arguments=("nodes",), example="erase nodes"),
        Command("verify", verify, "verify", "check the working copy", maximum=0),
        Command("commit", commit, "commit [force]", "write the changes as one", arguments=("force",), changes=True,
                example="commit --dry-run"),
        Command("undo", _back("undo"), "undo", "take back the last change, or the last commit", maximum=0),
        Command("checkpoints", _back("checkpoints"), "checkpoints [NUMBER]", "earlier versions, to go back to",
                maximum=1,
                example="checkpoints 2"),
        Command("redo", _back("redo"), "redo", "make a change again that was taken back", maximum=0),
        Command("diff", show_changes, "diff", "the changes that are pending, line by line", maximum=0),
        Command("explain", explain, "explain RSC [NODE]",
                "why a resource would be where the working copy puts it", minimum=1, maximum=2,
                arguments=("resource", "node"), example="explain vip n2"),
        Command("refresh", refresh, "refresh", "drop the changes and read again", maximum=0),
        Command("load", _texts("load"), "load [xml] {replace|update|push} {FILE|URL|-}",
                "take in a file: what it names becomes what it says", minimum=1,
                maximum=3, arguments=("replace|update|push|xml", "file", "file"), example="load update site.crm"),
        Command("save", _texts("save"), "save [xml] [ID…] FILE", "write objects to a file", minimum=1,
                arguments=("shown", "file"), repeat=True, example="save site.crm"),
        Command("schema", _schema("schema"), "schema [NAME]", "show or set the schema", maximum=1,
                arguments=("schema",),
                example="schema pacemaker-3.9"),
        Command("upgrade", _schema("upgrade"), "upgrade [force]", "bring the stored configuration to the newest schema",
                maximum=1, arguments=("force",), example="upgrade force"),
        Command("ptest", simulate, "ptest [scores] [utilization] [actions]",
                "what the cluster would do with the working copy",
                aliases=("simulate", "plan"), arguments=("scores|utilization|actions|nograph",), repeat=True,
                example="ptest scores"),
        Command("get_property", get_property, "get_property [-t] [NAME…]", "values of cluster properties",
                aliases=("get-property",), arguments=("property",), repeat=True,
                example="get_property no-quorum-policy"),
        Command("default-timeouts", default_timeouts, "default-timeouts ID…", "set the agents' advised timeouts",
                minimum=1, arguments=("primitive",), repeat=True, example="default-timeouts db"),
        Command("operations", operations, "operations [ID…]",
                "timeouts and intervals in force, where they are from, and what the agents advise",
                arguments=("primitive",), repeat=True, example="operations vip"),
        Command("validate-all", _agents("validate_resource"), "validate-all RSC",
                "let the agent check its parameters here",
                aliases=("validate_all",), minimum=1, maximum=1, arguments=("primitive",), example="validate-all vip"),
        Command("rsctest", _agents("try_resources"), "rsctest RSC… [NODE…]",
                "start, watch and stop resources on nodes as a trial",
                minimum=1, arguments=("primitive", "primitive"), repeat=True, example="rsctest db n1 n2"),
        Command("graph", graph, "graph dot [FILE [svg|png|…]]", "dependencies for Graphviz, or drawn by it",
                maximum=3, arguments=("dot", "file", "svg|png|pdf|dot"), example="graph dot site.svg svg"),
    ),
    below={
        "assist": "crmsh.levels.assist",
        "ra": "crmsh.levels.ra",
        "cib": "crmsh.levels.cib",
        "cibstatus": "crmsh.levels.cibstatus",
        "history": "crmsh.levels.history",
        "template": "crmsh.levels.template",
    },
    on_leave=leave,
    is_object=is_object,
    enter_line=enter_line,
)  # fmt: skip
