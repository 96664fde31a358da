"""Fuzz targets for the CIB, its changes and its expressions."""

from contextlib import suppress
from functools import cache

from tests.fuzz.target import NOW, seed, target, text


@target()
def cib(data, scratch):
    """A valid one is decided about, told and shown, with its rules and dates."""
    from cib.document import Document
    from cib.errors import CibError
    from cib.schema import validate
    from ipc.tool_error import Failure
    from manage.configuration.checks.verify import verify
    from manage.configuration.editing.show import text_of
    from manage.configuration.editing.working_copy import WorkingCopy
    from manage.state.status.reader import read_status
    from pengine.scheduler import schedule
    from pengine.unpack import unpack

    with suppress(CibError, Failure):
        document = Document.from_bytes(data)
        assert Document.from_bytes(document.to_bytes()).digest() == document.digest()
        if not validate(document):
            verify(document)
            schedule(unpack(document), NOW)
            read_status(document, NOW)
            copy = WorkingCopy.from_bytes(data)
            text_of(copy, copy.objects())


@target()
def cib_change(data, scratch):
    """A patch, a transaction or a piece of XML. Refused it changes nothing; else it changes a replica alike."""
    from cib.document import Document
    from cib.editing.transaction import read_transaction
    from cib.errors import CibError
    from cib.operations import apply_requests
    from cib.requests import Request
    from cib.schema import validate

    if b"<diff" in data:
        asked = [lambda: [Request("patch", xml=data)]]
    elif b"<cib_transaction" in data:
        asked = [lambda: read_transaction(data)]
    else:
        asked = [lambda op=op: [Request(op, "resources", xml=data)] for op in ("create", "modify", "replace", "delete")]
    for requests in asked:
        document = Document.from_bytes(seed("cib/cluster.xml"))
        replica = document.copy()
        with suppress(CibError):
            made = None
            made = apply_requests(document, requests(), validator=validate).patch
        if made is not None:
            replica.apply(made)
        assert replica.digest() == document.digest()


@target()
def pattern(data, scratch):
    """A POSIX expression, and a name in each further line: whether it is found does not depend on who asks."""
    from cib.values.regex_matcher import PosixPattern
    from cib.values.regex_parser import PatternError

    expression, *names = text(data).split("\n")
    with suppress(PatternError):
        compiled = PosixPattern(expression)
        for name in names[:4]:
            found = compiled.find(name[:255])
            assert compiled.is_in(name[:255]) == (found is not None)
            assert all(part in name for part in found or ())


@cache
def _cluster():
    from cib.document import Document

    return Document.from_bytes(seed("cib/cluster.xml"))


@target(made=lambda: seed("xpath/expressions").splitlines())
def xpath(data, scratch):
    """What is not estimated as costly is answered in time."""
    from cib.editing.query import query
    from cib.errors import CibError
    from cib.requests import Request
    from cib.tree.xpath_cost import is_costly

    if not is_costly(text(data), lambda: 60, answered=True):
        for node_path in (False, True):
            with suppress(CibError):
                query(_cluster(), Request("query", xpath=text(data), node_path=node_path))


@target(made=lambda: seed("marks/values").splitlines())
def marks(data, scratch):
    """What daemons note in attributes, which people can write as well; and a step of "What if"."""
    from cib.values import other_manager_attribute
    from crmd.recorded import left_running
    from crmd.recorded.transition_actions import TransitionKey
    from ipc.tool_error import Failure
    from manage.frontend.what_if import injected_events

    said = text(data)
    for kind in (left_running, other_manager_attribute):
        assert kind.from_text(kind.to_text(kind.from_text(said))) == kind.from_text(said)
    TransitionKey.parse(said)
    with suppress(Failure):
        step = injected_events.parse(said)
        assert injected_events.parse(step.words) == step
