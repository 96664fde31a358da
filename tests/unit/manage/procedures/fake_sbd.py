"""Blank shared disks and sbd daemons for fake nodes."""

import msgspec

from crmd.messages import InspectNode, Output
from crmd.recorded.fencer_adapter import devices_of
from manage.fencing.sbd.inspection.disks_and_daemons import DEFAULTS, TIMEOUTS, SbdDaemon
from manage.fencing.sbd.inspection.sbd_inspection import SbdNode
from stonith.sbd import SETTINGS, disks_of, read_settings

FENCING = ("primitive kill stonith:fence_sbd devices=/dev/one outlet=kill", "property stonith-enabled=true")


class FakeSbd:
    """All nodes watch /dev/one at first. Stopping a daemon while fencing may use it fails the test."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.headers = {"/dev/one": dict(DEFAULTS)}
        self.watched = dict.fromkeys(nodes.names, ("/dev/one",))
        self.links, self.uuids = {}, {}
        for name in nodes.names:
            nodes.write(name, SETTINGS, "SBD_DEVICE=/dev/one\n")
        nodes.on("^test |lsblk |^wipefs |^od |^sbd .* list$|^fence_sbd |SBD_DELAY_START=no|^rm ")
        nodes.on("^readlink", lambda call: "\n".join(self.links.get(each, each) for each in call.words[3:]))
        nodes.on("pgrep -ax sbd", self._query)
        nodes.on("^sbd .* dump$", self._dump)
        nodes.on("^sbd .* create$", self._create)
        nodes.on("systemctl kill", self._stop)
        nodes.on("^systemd-run", self._start)
        nodes.replies[InspectNode] = self._inspect

    @property
    def fencing_disks(self):
        """The `devices` parameter of each enabled fence device."""
        fencing = devices_of(self.nodes.cluster.controller("n1").document, concurrent=True)
        return [each.parameters["devices"] for each in fencing.devices]

    def _inspect(self, request):
        if request.topic != "sbd":
            return Output(request.id, 0, b"")
        settings = read_settings(self.nodes.path(request.node, SETTINGS).read_text())
        daemon = SbdDaemon(request.node, self.watched[request.node], settings)
        headers = {disk: self.headers.get(disk, {}) for disk in daemon.disks}
        uuids = dict.fromkeys(daemon.watched, str(self.uuids.get(request.node, 1)))
        return Output(request.id, 0, msgspec.json.encode(SbdNode(daemon, headers, uuids, self.links)))

    def _query(self, call):
        titles = "".join(f"7 sbd: watcher: {disk} - slot: 0 - uuid: 1\n" for disk in self.watched[call.node])
        return f"{titles}--\n{self.nodes.path(call.node, SETTINGS).read_text()}"

    def _dump(self, call):
        lines = [f"Timeout ({name}) : {value}" for name, value in self.headers.get(call.words[2], {}).items()]
        return "\n".join([f"UUID : {self.uuids.get(call.node, 1)}", *lines]) if lines else (1, "no header")

    def _create(self, call):
        words = call.words
        self.headers[words[-2]] = {name: int(words[words.index(option) + 1]) for name, option in TIMEOUTS.items()}

    def _stop(self, call):
        assert not self.fencing_disks
        assert len(self.nodes.cluster.live()) == len(self.nodes.names)
        self.watched[call.node] = ()

    def _start(self, call):
        self.watched[call.node] = disks_of(read_settings(self.nodes.path(call.node, SETTINGS).read_text()))
