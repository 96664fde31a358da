"""Manages the bundle containers on this host for the executor daemon."""

import asyncio
import contextlib
import signal
from collections.abc import Callable, Collection, Mapping
from functools import partial
from itertools import count

from msgspec.structs import replace

from ipc import exit_codes
from ipc.bundle_mounts import ASKER_VARIABLE, mount_options
from ipc.files.directory_writer import DirectoryWriter
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from lrmd.agent_environment import DEFAULT_OCF_ROOT, ocf_environment
from lrmd.agent_processes import AgentProcesses, ProcessEnd
from lrmd.classes.agent_class import AgentNotFound, Launch, entries, is_name, read_text
from lrmd.containers import init_process, seccomp, shared_tool_directory
from lrmd.containers.cluster_tool_proxy import ToolAnswer, ToolCalls, ToolRequest
from lrmd.containers.init_process import RUNTIMES, ContainerInit
from lrmd.events import SignalGroup
from lrmd.messages import AgentName, Operation, inner_name

TOOL_RUNS = range(3 << 60, 1 << 62)
"""The run ids of tools called from containers. These runs are not recorded in the run directory."""
TOOL_LIMIT_S = 60.0
ANSWER_BYTES = 64 * 1024 * 1024
_ENTERING = "lrmd.containers.entering"
_OPTIONS = "run_opts"
_UNKNOWN = "unknown"
"""The placeholder for the identity of an init process that no operation has found yet."""


def metadata_key(operation: Operation) -> AgentName:
    """Return the cache key for an agent's meta-data.

    It includes the container, since images can have different agents.
    """
    agent = operation.agent
    return replace(agent, type=f"{agent.type} in {operation.container}") if operation.container else agent


class HostedContainers:
    """Supports the bundle containers on this node.

    For each one, it maintains the host directory mounted in the container, runs cluster tools at the container's
    request, and detects when the container dies.
    """

    def __init__(
        self,
        directories: NodeDirectories,
        base: Mapping[str, str],
        processes: AgentProcesses,
        send: Callable[[SignalGroup], None],
        died: Callable[[str], None],
    ) -> None:
        """Create the manager of this node's bundle containers.

        `base` is the environment common to all agents. `died` is called when a container's init process exits.
        """
        self._root = directories.state / "bundles"
        self._writer = DirectoryWriter(directories.state)
        self._notes = directories.run / "bundles"
        self._base = base
        self._processes = processes
        self._send = send
        self._died = died
        self._calls: dict[str, ToolCalls] = {}
        self._nodes: dict[str, str] = {}
        self._active: list[str] = []
        self._watched: dict[str, ContainerInit] = {}
        self._warned: dict[str, str] = {}
        """For each container, the init process whose unreadable seccomp filter was already reported."""
        self._answers: dict[int, asyncio.Future[ToolAnswer]] = {}
        self._run_ids = count(TOOL_RUNS.start)

    def resume(self, active: Collection[str]) -> None:
        """After an executor restart, resume handling cluster tool requests from the bundle containers that are still
        running.
        """
        for each in entries(self._root):
            with contextlib.suppress(OSError):  # The container's tools then report that the host does not answer.
                self._open(each.name)
            self.watch(each.name)
        self.set_active(active)

    def with_mounts(self, operation: Operation) -> Operation:
        """If `operation` starts a bundle's container, prepare the host directories to mount in it, and return the
        operation adjusted to use them.

        Return any other operation unchanged.
        """
        if operation.action != "start" or operation.agent.type not in RUNTIMES or not is_name(operation.resource):
            return operation
        name, options = operation.resource, operation.parameters.get(_OPTIONS, "")
        if mount_options(name) not in options:
            return operation
        self._open(name)
        self._active = list(dict.fromkeys((*self._active, name)))
        ours = mount_options(name, str(self._root), self._base.get("OCF_ROOT") or DEFAULT_OCF_ROOT)
        options = options.replace(mount_options(name), ours)
        return replace(operation, parameters={**operation.parameters, _OPTIONS: options})

    def launch(self, operation: Operation) -> Launch:
        """Return the command that runs an operation in its container. May raise `AgentNotFound` or `OSError`."""
        agent, container = operation.agent, operation.container
        if agent.standard != "ocf" or not all(map(is_name, (agent.provider, agent.type, container))):
            raise AgentNotFound(agent, "only agents of the class ocf can run in a bundle")
        resource, node = inner_name(operation.resource)
        if node and container in self._calls and self._node(container) != node:
            file = self._root / container / shared_tool_directory.NODE
            self._writer.write(file, partial(file.write_text, node))
            self._nodes[container] = node
        identity = self._watched[container].identity if self.watch(container) else _UNKNOWN
        words = (f"{self._root}/{container}", f"{self._notes}/{container}", identity, f"{agent.provider}/{agent.type}")
        for_runtime = {name: value for name, value in self._base.items() if not name.startswith("OCF_")}
        environment = {**for_runtime, **ocf_environment(replace(operation, resource=resource))}
        return Launch((container, *words, operation.action), environment, module=_ENTERING, home=identity)

    def is_hosted(self, resource: str) -> bool:
        """Return whether a resource is a bundle's container in which this executor runs agents."""
        return resource in self._calls

    def watch(self, container: str) -> bool:
        """Watch a container's init process for its exit, and return whether it is known to be running."""
        first = self._watched.get(container)
        if first is not None and not first.is_alive():
            self._unwatch(container)
        if container not in self._watched and (first := init_process.load_cached(self._notes / container)):
            self._watched[container] = first
            asyncio.get_running_loop().add_reader(first.ends, self._ended, container)
        return container in self._watched

    def seccomp_warning(self, container: str) -> Note | None:
        """Return a warning, once per container start, if agents run in the container without its seccomp filter."""
        identity = read_text(seccomp.unfiltered_marker(self._notes / container))
        first = self._watched.get(container)
        if first is None or first.identity != identity or self._warned.get(container) == identity:
            return None
        self._warned[container] = identity
        text = (
            f"Resource agents run in container {container} without its seccomp filter, because this host does not "
            "allow reading the filter. Check kernel.yama.ptrace_scope, the SELinux or AppArmor policy, and any seccomp "
            "filter on Pacekeeper itself; see 'crm help manual bundles'"
        )
        return Note("warning", "container.no_seccomp", text, {"resource": container})

    def set_active(self, active: Collection[str]) -> None:
        """Update the set of possibly active resources, and clean up after containers that have stopped."""
        for container in [name for name in self._active if name not in active]:
            self._unwatch(container)
            self._calls.pop(container).close()
            self._nodes.pop(container, None)
            with contextlib.suppress(OSError):
                self._writer.write(container, partial(shared_tool_directory.remove, self._root / container))
        self._active = [name for name in self._calls if name in active]

    def tool_ended(self, end: ProcessEnd) -> None:
        """Send the result of a cluster command-line tool back to the process in the container that requested it."""
        if end.signal:
            self.tool_lost(end.run_id, f"killed by signal {end.signal}")
        else:
            self._answer(end.run_id, ToolAnswer(end.exit_code, end.output, end.errors))

    def tool_lost(self, run_id: int, reason: str) -> None:
        """Tell a process in a container that the cluster tool it requested has failed without an exit code."""
        self._answer(run_id, _failure(reason))

    def _answer(self, run_id: int, answer: ToolAnswer) -> None:
        if (waiting := self._answers.pop(run_id, None)) is not None and not waiting.done():
            waiting.set_result(answer)

    def _open(self, container: str) -> None:
        self._writer.write(container, partial(shared_tool_directory.provide, self._root / container))
        if container not in self._calls:
            self._calls[container] = ToolCalls(self._root / container, partial(self._run_tool, container), self._writer)

    def _node(self, container: str) -> str:
        """Return the name of the bundle node that a container provides.

        Return "" if no operation has run in the container yet.
        """
        if container not in self._nodes:
            with contextlib.suppress(FileNotFoundError):
                self._nodes[container] = (self._root / container / shared_tool_directory.NODE).read_text()
        return self._nodes.get(container, "")

    async def _run_tool(self, container: str, request: ToolRequest) -> ToolAnswer:
        if not (node := self._node(container)):
            return _failure("this container is not yet a node of the cluster")
        environment = {**self._base, **request.environment, ASKER_VARIABLE: node, "OCF_RESKEY_CRM_meta_on_node": node}
        argv = (f"{self._base['HA_SBIN_DIR']}/{request.tool}", *request.words)
        run_id = next(self._run_ids)
        self._processes.spawn(run_id, Launch(argv, environment, standard_input=request.standard_input), ANSWER_BYTES)
        self._answers[run_id] = asyncio.get_running_loop().create_future()
        try:
            return await asyncio.wait_for(self._answers[run_id], TOOL_LIMIT_S)
        except TimeoutError:
            return _failure(f"timed out after {TOOL_LIMIT_S:g} s")
        finally:
            if self._answers.pop(run_id, None) is not None:
                self._send(SignalGroup(run_id, signal.SIGKILL))

    def _ended(self, container: str) -> None:
        self._unwatch(container)
        self._died(container)

    def _unwatch(self, container: str) -> None:
        if (first := self._watched.pop(container, None)) is not None:
            asyncio.get_running_loop().remove_reader(first.ends)
            first.close()


def _failure(reason: str) -> ToolAnswer:
    return ToolAnswer(exit_codes.ERROR, "", f"The command failed on the container's host: {reason}\n")
