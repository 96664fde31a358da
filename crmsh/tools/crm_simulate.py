"""`crm_simulate`: show what the cluster would do in a given state, without changing anything."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.errors import CibError
from cib.tree.xml import Element, serialise_pretty
from cib.values.dates import parse_instant
from cib.values.scalars import ValueFormatError, leading_integer
from crmsh.invocation.cib_selection import file_backend, open_backend
from crmsh.invocation.tool_runner import ToolCall, run
from crmsh.tools.crm_simulate_arguments import LIVE, STANDARD_INPUT, TOOL, Arguments
from ipc import exit_codes
from ipc.files.permissions import private
from ipc.text.control_characters import escape_controls
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.common.compression import packed, read_file
from manage.common.text_files import piped
from manage.state.simulation.attributes_and_failures import Details
from manage.state.simulation.event_injection import inject
from manage.state.simulation.input_cib import read_document
from manage.state.simulation.placement_explanation import explain
from manage.state.simulation.scheduler_profiling import profile
from manage.state.simulation.status_updates import write_changes
from manage.state.simulation.text_output import TextWriter
from manage.state.simulation.transition_summary import summarize
from manage.state.simulation.xml_output import XmlWriter
from manage.state.status.reader import simulation_status
from pengine.document.cluster_state import ClusterState
from pengine.gc_pause import paused_gc
from pengine.graph import Graph
from pengine.local_timezone import process_zone
from pengine.scheduler import decide
from pengine.simulation.graph_execution import simulate
from pengine.status.cluster import read_cluster
from pengine.transition.graph_builder import build_graph
from pengine.transition.graph_dot import graph_to_dot
from pengine.transition.graph_xml import graph_to_xml
from pengine.unpack import unpack_element
from pengine.working_set.cluster_model import Cluster

# Input and output: files, standard streams and the CIB selected by the environment.


Store = Callable[[Element], None]
"""A function that writes a document back to its source."""


def read(source: str) -> bytes:
    """Return the decompressed CIB from the input that the command line selected. Raise Failure if it cannot be read."""
    if source == LIVE:
        return open_backend().read()
    if source == STANDARD_INPUT:
        return piped(sys.stdin)
    return read_file(source)


def name_of(source: str) -> str:
    """Return the name of the CIB input for use in messages."""
    return {LIVE: "the cluster's CIB", STANDARD_INPUT: "standard input"}.get(source, source)


def place_to_write_back(source: str) -> Store:
    """Return a function that writes the simulation's result back to the CIB input.

    Raise Failure for the live CIB, which a simulation never changes.
    """
    backend = file_backend(source) if source != LIVE else open_backend()
    if not isinstance(backend, FileBackend):
        raise Failure(
            exit_codes.USAGE,
            "--in-place does not change the running cluster: name a file (--xml-file), work on a shadow copy "
            "(CIB_shadow), or use --save-output",
        )
    return lambda root: backend.write(serialise_pretty(root))


def write_text(name: str, text: str) -> None:
    """Write a text into a file; - is standard output. Raises Failure."""
    if name == "-":
        sys.stdout.write(text)
        return
    _write(name, text.encode())


def write_document(name: str, root: Element) -> None:
    """Write a document into a file; - is standard output. Raises Failure."""
    data = serialise_pretty(root)
    if name == "-":
        sys.stdout.write(data.decode())
        return
    _write(name, packed(data, name))


def _write(name: str, data: bytes) -> None:
    try:
        # A graph has the parameters of resources, passwords among them.
        with open(name, "wb", opener=private) as file:
            file.write(data)
    except OSError as error:
        raise Failure(exit_codes.CANNOT_CREATE, f"Couldn't write {name}: {error.strerror}") from None


# ---


def main(argv: list[str] | None = None) -> int:
    """Run from the command line; return the exit status."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    arguments = Arguments(call.given)
    call.warn_ignored([] if arguments.explain else call.given.words, in_xml=True)
    _report_warnings(call, arguments.unread)
    writer = _writer(call, arguments)
    if arguments.profile:
        writer.timings(profile(arguments.profile, arguments.repeat))
        return _finish(writer, exit_codes.OK)
    store = _place_to_write_back(arguments)
    root, warnings = read_document(name_of(arguments.source), read(arguments.source))
    _report_warnings(call, warnings)
    try:
        with paused_gc():
            code = _Simulation(call, arguments, writer, root).run()
    except CibError as error:
        raise Failure(error.rc, f"{arguments.source or 'the document'}: {error}") from error
    if store is not None:
        store(root)
    elif arguments.save_output:
        write_document(arguments.save_output, root)
    return _finish(writer, code)


def _place_to_write_back(arguments: Arguments) -> Store | None:
    if not arguments.in_place:
        return None
    return place_to_write_back(arguments.source)


def _keeps_document(call: ToolCall, arguments: Arguments) -> bool:
    """Return whether crm_simulate still needs the CIB XML after the simulation."""
    return arguments.in_place or bool(arguments.save_output) or _wants_details(call, arguments)


def _wants_details(call: ToolCall, arguments: Arguments) -> bool:
    return call.as_xml or arguments.attributes or arguments.failcounts


def _writer(call: ToolCall, arguments: Arguments) -> TextWriter | XmlWriter:
    if not call.as_xml:
        return TextWriter(quiet=arguments.quiet)
    return XmlWriter(call.root)


def _finish(writer: TextWriter | XmlWriter, code: int) -> int:
    if isinstance(writer, TextWriter):
        sys.stdout.write(writer.text())
    return code


def _report_warnings(call: ToolCall, sentences: list[str]) -> None:
    """Report warnings on standard error, or in the error list of the XML output."""
    if call.as_xml:
        call.errors += sentences
    else:
        sys.stderr.write("".join(f"{escape_controls(sentence)}\n" for sentence in sentences))


class _Simulation:
    """One simulation: inject events into a CIB, run the scheduler and simulate the transition."""

    def __init__(self, call: ToolCall, arguments: Arguments, writer: TextWriter | XmlWriter, root: Element) -> None:
        self._call = call
        self._arguments = arguments
        self._writer = writer
        self._root = root
        state = self._read()
        self._clock = _clock(arguments, state)
        self._now = _now(arguments, state)
        self._cluster = self._cluster_of(state)

    def run(self) -> int:
        """Run the simulation, write all output except the final CIB, and return the exit status."""
        arguments, writer = self._arguments, self._writer
        writer.clock(self._clock)
        writer.current_status(simulation_status(self._root, self._cluster), self._details())
        self._change(self._root)
        if not arguments.decide:
            return exit_codes.OK
        decide(self._cluster, complete=arguments.all_actions or bool(arguments.explain))
        graph = build_graph(self._cluster)
        if arguments.scores or arguments.utilization:
            writer.scores(self._cluster, scores=arguments.scores, utilization=arguments.utilization)
        if arguments.graph:
            write_text(arguments.graph, graph_to_xml(graph))
        if arguments.dot:
            drawing = graph_to_dot(self._cluster, arguments.all_actions, numbers=arguments.verbose)
            write_text(arguments.dot, drawing)
        writer.summary(summarize(self._cluster))
        if arguments.explain and isinstance(writer, TextWriter):
            writer.explanation(explain(self._cluster, arguments.explain, arguments.explain_node))
        return self._simulate(graph) if arguments.simulate else exit_codes.OK

    def _read(self) -> ClusterState:
        arguments = self._arguments
        as_run = arguments.as_pacekeeper or (arguments.source == LIVE and is_of_pacekeeper(self._root))
        return unpack_element(self._root, process_zone(), as_run=as_run)

    def _cluster_of(self, state: ClusterState) -> Cluster:
        return read_cluster(state, self._now, sanitized=True)

    def _change(self, document: Element) -> None:
        if self._arguments.injections:
            self._inject(document)
        if self._arguments.save_input:
            write_document(self._arguments.save_input, document)

    def _inject(self, document: Element) -> None:
        injections = self._arguments.injections
        done, problems = inject(document, self._cluster, injections)
        self._writer.modifications(injections, done)
        self._writer.clock(self._clock)
        _report_warnings(self._call, problems)
        self._cluster = self._cluster_of(self._read())

    def _simulate(self, graph: Graph) -> int:
        simulation = simulate(self._cluster, graph, self._arguments.failures)
        self._writer.transition(simulation.events)
        self._writer.clock(self._clock)
        details = None
        if _keeps_document(self._call, self._arguments):
            write_changes(self._root, simulation.changes)
            details = self._details()
        self._writer.revised_status(simulation_status(self._root, self._cluster_of(simulation.state)), details)
        if simulation.complete:
            return exit_codes.OK
        _report_warnings(self._call, ["Transition failed: terminated", "An invalid transition was produced"])
        return exit_codes.ERROR

    def _details(self) -> Details | None:
        if not _wants_details(self._call, self._arguments):
            return None
        arguments = self._arguments
        return Details(self._root, self._now, attributes=arguments.attributes, failcounts=arguments.failcounts)


def _now(arguments: Arguments, state: ClusterState) -> int:
    if arguments.date is not None:
        try:
            return parse_instant(arguments.date, state.zone, int(time.time()))
        except ValueFormatError as error:
            raise Failure(exit_codes.DATA_ERROR, f"Option --set-datetime: {error}") from None
    recorded = leading_integer(state.attributes.get("execution-date"))
    return recorded if recorded is not None else int(time.time())


def _clock(arguments: Arguments, state: ClusterState) -> str:
    """Return the line that reports the simulated time, or "" if the current time is used."""
    if arguments.date is not None:
        return f"Setting effective cluster time: {arguments.date}"
    recorded = leading_integer(state.attributes.get("execution-date"))
    if recorded is None:
        return ""
    when = time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(recorded))
    return f"Using the original execution date of: {when}"


if __name__ == "__main__":
    sys.exit(main())
