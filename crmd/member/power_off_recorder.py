"""Keeps the measured power-off times of a pair on both nodes' disks and in the CIB's status section.

The status section replicates the records and shows them to tools. The copy on each disk restores them after a restart.
Both nodes apply the same rule to the same CIB, so their writes converge.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Never

from cib.configuration import fencing_devices, voters
from cib.requests import Request
from crmd.events import SavePowerOffTimes
from crmd.outbox import Outbox
from crmd.peer_messages import Term
from crmd.recorded.cib_view import CibView
from ipc.time_units import Milliseconds
from stonith.device import Device
from stonith.events import PowerOffMeasured
from stonith.power_off_times import PowerOffTimes, device_digest, publish_request, published_times


class PowerOffRecorder:
    """Adds this node's measurements to the records, and discards the measurements of changed devices."""

    def __init__(
        self,
        outbox: Outbox[Never],
        cib: CibView,
        write: Callable[[tuple[Request, ...], Milliseconds], None],
        saved: Mapping[str, PowerOffTimes],
    ) -> None:
        self._outbox = outbox
        self._cib = cib
        self._write = write
        self._records = dict(saved)
        self._seen_version: object = None
        self._reconciled: object = None
        """The inputs of the last reconciliation. A write is not repeated until one of them changes."""

    def record(self, measured: PowerOffMeasured) -> None:
        """Save a measurement at once. `advance` publishes it when this node has a DC."""
        target = measured.target.lower()
        if target not in self._pair():
            return
        records = self._newest(published_times(self._cib.document))
        earlier = records.get(target, PowerOffTimes())
        records[target] = earlier.with_measurement(measured.device, measured.took_ms, self._cib.wall)
        self._save(records)
        self._seen_version = None
        text = f"{measured.device.id} switched {measured.target} off in {measured.took_ms / 1000:.1f} s"
        self._outbox.note("notice", "fencing.measured", text, device=measured.device.id, target=measured.target)

    def advance(self, term: Term, now: Milliseconds) -> None:
        """Reconcile the saved records with the CIB. Call this only while this node has joined the DC of `term`."""
        document = self._cib.document
        if self._seen_version == (term, document.version):
            return
        self._seen_version = (term, document.version)
        published = published_times(document)
        inputs = (term, document.version.configuration, published)
        if not (published or self._records) or self._reconciled == (inputs, self._records):
            return
        pair = self._pair()
        # A stopped device keeps its measurements.
        digests = {device_digest(Device(each.id, each.type, each.parameters)) for each in fencing_devices(document)}
        records = {name: each.limited_to(digests) for name, each in self._newest(published).items() if name in pair}
        self._save(records)
        self._reconciled = (inputs, records)
        outdated = [name for name in sorted({*published, *records}) if published.get(name) != records.get(name)]
        if outdated:
            self._write(tuple(publish_request(name, records.get(name)) for name in outdated), now)

    def _pair(self) -> set[str]:
        """Return the names of both voters in lower case, or nothing if the cluster is not a pair."""
        names = {name.lower() for name in voters(self._cib.document)}
        return names if len(names) == 2 else set()

    def _newest(self, published: Mapping[str, PowerOffTimes]) -> dict[str, PowerOffTimes]:
        """Return the newer of the saved and the published record for each target."""
        copies = [*self._records.items(), *published.items()]
        return dict(sorted(copies, key=lambda copy: (copy[1].serial, copy[1].to_text())))

    def _save(self, records: dict[str, PowerOffTimes]) -> None:
        if records != self._records:
            self._records = records
            self._outbox.put(SavePowerOffTimes(records))
