"""Find the devices that can fence a target, by querying them once their agents' metadata is known."""

from collections.abc import Iterable

from stonith.agent_call_queue import DeviceRun, DeviceRuns, describe_end
from stonith.device import DEFAULT_QUERY_TIMEOUT_MS, Device, QueryAction
from stonith.device_registry import DeviceRegistry
from stonith.host_mapping import may_fence


class DeviceSearch:
    """A search for the devices that can fence one target node.

    If a fence agent's `list` action gives no clear answer, its `status` action is tried. If that is also unclear, the
    device is not used.
    """

    def __init__(
        self, device_registry: DeviceRegistry, runs: DeviceRuns, job: int, target: str, reaching: Iterable[str] = ()
    ) -> None:
        """Prepare a search for the devices that can fence `target`.

        `job` is the number of the fencing job that needs the result. The devices in `reaching` are known to reach
        the target, and are not queried.
        """
        self._device_registry = device_registry
        self._runs = runs
        self._job = job
        self._target = target
        self._reaches: dict[str, bool] = dict.fromkeys(reaching, True)
        """Whether each device can fence the target."""
        self._asked_status: dict[str, int] = {}
        """The number of `status` calls made to each device."""
        self._wanted = fetch_missing_metadata(device_registry, runs)
        """The numbers of the pending agent runs. Their order does not matter."""

    @property
    def reaching(self) -> list[Device]:
        """The devices that can fence the target, in configuration order."""
        return [device for device in self._device_registry.devices if self._reaches.get(device.id)]

    def advance(self) -> bool:
        """Query each device whose ability to fence the target is still unknown, once all agent metadata is available.

        Return whether the search is complete.
        """
        if self._wanted:
            return False
        for device in self._device_registry.devices:
            if device.id in self._reaches:
                continue
            if not may_fence(device, self._target):
                self._reaches[device.id] = False
                continue
            match self._device_registry.check(device):
                case "none" | "static-list":
                    self._reaches[device.id] = True
                case "dynamic-list":
                    self._ask(device, "list", None)
                case "status":
                    self._ask_status(device)
        return not self._wanted

    def run_finished(self, run: int) -> bool:
        """Record that an agent run has finished, and return whether this search was waiting for it."""
        if run not in self._wanted:
            return False
        self._wanted.discard(run)
        return True

    def answered(self, run: DeviceRun, exit_code: int | None, output: str, errors: str) -> str:
        """Process a `list` or `status` result. Return an error message if a failure rules the device out."""
        device = run.device
        self._wanted.discard(run.number)
        if run.action == "list":
            reaches = self._device_registry.reaches_by_list(device, self._target, exit_code, output)
        else:
            reaches = self._device_registry.reaches_by_status(exit_code)
            if not reaches and self._asked_status[device.id] < device.attempts("status"):
                reaches = None
        if reaches is None:
            self._ask_status(device)
            return ""
        self._reaches[device.id] = reaches
        failed = not reaches and exit_code != 0
        return f"querying {device.id} failed: {describe_end(exit_code, errors or output)}" if failed else ""

    def _ask_status(self, device: Device) -> None:
        self._asked_status[device.id] = self._asked_status.get(device.id, 0) + 1
        self._ask(device, "status", self._target)

    def _ask(self, device: Device, action: QueryAction, target: str | None) -> None:
        timeout_ms = device.timeout_ms(action, DEFAULT_QUERY_TIMEOUT_MS)
        parameters = self._device_registry.parameters(device, action, target)
        self._wanted.add(self._runs.begin(self._job, "query", device, action, parameters, timeout_ms))


def fetch_missing_metadata(device_registry: DeviceRegistry, runs: DeviceRuns) -> set[int]:
    """Request the metadata of all agents that have none cached, and return the run numbers."""
    return {
        runs.metadata_run(device.agent) or runs.begin(0, "metadata", device, "metadata", {}, DEFAULT_QUERY_TIMEOUT_MS)
        for device in device_registry.without_metadata()
    }
