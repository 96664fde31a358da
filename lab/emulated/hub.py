"""The network of emulated machines: Ethernet frames as datagrams between unix sockets."""

import contextlib
import socket
import threading
from pathlib import Path

_FRAME_MAX = 65536
_FULL_S = 0.2
"""A machine that takes no frame for so long loses it."""


class Hub:
    """Passes a frame on to the machine that has its address, or to all others."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.bind(str(path))
        self._socket.settimeout(_FULL_S)
        self._plugged: dict[str, bytes] = {}
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._serve, name="hub", daemon=True)
        self._thread.start()

    def plug(self, cable: Path, hardware_address: str) -> None:
        """`cable`: the socket of a machine."""
        self._plugged[str(cable)] = bytes.fromhex(hardware_address.replace(":", ""))

    def unplug(self, cable: Path) -> None:
        """Nothing comes from it or reaches it any more."""
        self._plugged.pop(str(cable), None)

    def close(self) -> None:
        """End it."""
        self._closing.set()
        self._thread.join()
        self._socket.close()

    def _serve(self) -> None:
        while not self._closing.is_set():
            try:
                frame, sender = self._socket.recvfrom(_FRAME_MAX)
            except TimeoutError:
                continue
            others = dict(self._plugged)
            if others.pop(sender, None) is None:
                continue
            for cable in [cable for cable, address in others.items() if address == frame[:6]] or others:
                with contextlib.suppress(OSError):  # it is off
                    self._socket.sendto(frame, cable)
