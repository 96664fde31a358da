"""A fence device for QEMU machines. Its agent sends requests as files in /lab, because no socket reaches the host."""

import threading
from collections.abc import Sequence
from pathlib import Path

from tests.lab.qemu.machine import EmulatedMachine

_LOOK_S = 0.2
_AGENT = """\
#!/bin/sh
while IFS== read -r name value; do
    case $name in action) action=$value ;; port) port=$value ;; esac
done
case $action in
metadata) cat <<END
<resource-agent name="fence_emulated" shortdesc="Power switch of emulated machines">
<parameters><parameter name="action"/><parameter name="port"/></parameters>
<actions><action name="on"/><action name="off"/><action name="reboot"/><action name="monitor"/></actions>
</resource-agent>
END
    ;;
monitor) ;;
on | off | reboot)
    request=/lab/power/$action.$port.$(hostname).$$
    : >"$request"
    while [ -e "$request" ]; do sleep 0.2; done ;;
*) exit 1 ;;
esac
"""


class PowerStrip:
    """Installs the agent `fence_emulated` on machines that have not booted yet, and serves its requests."""

    def __init__(self, lab: Path, machines: Sequence[EmulatedMachine]) -> None:
        self.done: list[tuple[str, str]] = []
        """The completed requests, as (action, machine) pairs."""
        self.holds_back = False
        """Requests wait while this is set."""
        self._machines = {machine.name: machine for machine in machines}
        self._requests = lab / "power"
        self._requests.mkdir()
        for machine in machines:
            machine.write({"/usr/sbin/fence_emulated": _AGENT}, 0o755)
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._serve, name="power", daemon=True)
        self._thread.start()

    @property
    def is_asked(self) -> bool:
        """Whether a request is pending."""
        return any(self._requests.iterdir())

    def close(self) -> None:
        """Stop serving requests. This also kills the machines that the device powered on."""
        self._closing.set()
        self._thread.join()

    def _serve(self) -> None:
        while not self._closing.wait(_LOOK_S):
            for request in [] if self.holds_back else list(self._requests.iterdir()):
                action, name, *_ = request.name.split(".")
                machine = self._machines[name]
                if action != "on":
                    machine.power_cut()
                if action != "off" and not machine.is_on:
                    machine.power_on()
                self.done.append((action, name))
                request.unlink()
