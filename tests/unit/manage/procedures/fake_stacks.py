"""The files of both cluster stacks on fake nodes."""

from dataclasses import replace

import msgspec

from heartbeat.config.authkeys import read_authkeys
from heartbeat.config.corosync_conf import config_digest, decoded, parse
from heartbeat.config.ha_cf import read_ha_cf
from heartbeat.corosync.timeouts import read_timeouts
from heartbeat.crypto.key_wrapping import WrappingKeyPair
from heartbeat.daemon.reload import ActiveConfig, PreparedReload, prepare_reload
from heartbeat.file_changes import CorosyncSnapshot, LinkNow, NodeSnapshot, PutRingFiles, ReloadResult, TimesNow
from ipc.files.node_directories import NodeDirectories
from manage.stack.corosync import link_settings, local_corosync, node_list

OLD_KEY = "the-first-secret-of-this-cluster"


class NativeStack:
    """Edits each node's ha.cf and authkeys with the daemon's code. A change that disconnects nodes fails the test."""

    def __init__(
        self, nodes, ha_cf="ucast lo 127.0.0.2\nucast lo 127.0.0.3\nkeepalive 500ms\ndeadtime 4\nnode n1 n2\n"
    ):
        self.nodes, self.active = nodes, {}
        self.failing = None
        """A node, and the number of writes after which its next write fails."""
        self._wrapping = WrappingKeyPair()
        for name in nodes.names:
            config = nodes.path(name, nodes.directories.config)
            (config / "ha.cf").write_text(ha_cf)
            (config / "authkeys").write_text(f"auth 1\n1 sha256 {OLD_KEY}\n")
            (config / "authkeys").chmod(0o600)
            directories = NodeDirectories(config, nodes.directories.state, nodes.directories.run, nodes.directories.log)
            files = read_ha_cf(config / "ha.cf", name).config, read_authkeys(config / "authkeys").keys
            self.active[name] = ActiveConfig(name, None, directories, *files, ())
        nodes.cluster.take_files = self._take_files

    def texts(self, file):
        return [(each.directories.config / file).read_text() for each in self.active.values()]

    def _take_files(self, node, request):
        if self.failing and self.failing[0] == node and not request.trial:
            self.failing = (node, self.failing[1] - 1) if self.failing[1] else None
            if not self.failing:
                return ReloadResult(request.number, ok=False, problems=("No space left on device",))
        return msgspec.structs.replace(self._apply(node, request), now=self._snapshot(node))

    def _apply(self, node, request):
        result = prepare_reload(request, self.active[node], self._wrapping)
        if not isinstance(result, PreparedReload):
            return result
        self.active[node] = replace(self.active[node], config=result.config, keys=result.keys)
        members = [self.active[machine.name] for machine in self.nodes.cluster.live()]
        keys = [self._wrapping.show(each.keys) for each in members]
        in_use = {key for each in keys for key in each.keys if key.number == each.sealing}
        assert all(in_use <= set(each.keys) for each in keys)
        assert 2 * max(each.config.keepalive for each in members) < min(each.config.deadtime for each in members)
        return result.answer

    def _snapshot(self, node):
        config = self.active[node].config
        return NodeSnapshot("1", 0, (), (), times=TimesNow(config.keepalive, config.deadtime, None))


class CorosyncStack(NativeStack):
    """Two nodes with one link. Reloading different files, or no working link, fails the test."""

    def __init__(self, nodes, monkeypatch):
        super().__init__(nodes, "engine corosync\n")
        text = node_list.with_node(node_list.new_conf("shop", "n1", ["10.0.0.1"]), "n2", {0: "10.0.0.2"})
        self.loaded, self.broken_links, self.keys = parse(text), set(), dict.fromkeys(nodes.names, b"old")
        for name in nodes.names:
            nodes.write(name, local_corosync.conf_path(), text)
        monkeypatch.setattr(local_corosync, "real_program", lambda name: name)
        nodes.on("^corosync-cfgtool -R$", self._reload)
        nodes.on("^ip ", lambda call: "".join(f" inet 10.0.{net}.{call.node[1]}/24\n" for net in range(3)))

    @property
    def links(self):
        """The address of n2 on each active link."""
        return {number: link.addresses["n2"] for number, link in link_settings.read_links(self.loaded).items()}

    def file(self, node):
        return parse(self.nodes.path(node, local_corosync.conf_path()).read_text())

    def _reload(self, _call):
        assert len({(config_digest(self.file(name)), self.keys[name]) for name in self.nodes.names}) == 1
        self.loaded = self.file("n1")
        assert self.links.keys() - self.broken_links

    def _apply(self, node, request):
        if not isinstance(change := request.change, PutRingFiles):
            return super()._apply(node, request)
        if config_digest(self.file(node)) not in (change.replaces, config_digest(parse(decoded(change.conf)))):
            return ReloadResult(request.number, ok=False, problems=("corosync.conf differs on this node",))
        if not request.trial:
            self.nodes.write(node, local_corosync.conf_path(), change.conf)
            self.keys.update({box.node: self._wrapping.open(box.content) for box in change.boxes if box.node == node})
        return ReloadResult(request.number, ok=True)

    def _snapshot(self, node):
        members, file = tuple(each.name for each in self.nodes.cluster.live()), self.file(node)
        pending = [path for path in ("totem.token", "totem.cluster_name") if file.get(path) != self.loaded.get(path)]
        pending += ["nodelist"] * (link_settings.read_links(file) != link_settings.read_links(self.loaded))
        timeouts = read_timeouts(self.loaded)
        ring = CorosyncSnapshot(
            conf=config_digest(file), key=self.keys[node], not_in_force=tuple(pending), ring=members,
            token_ms=timeouts.token_ms, consensus_ms=timeouts.consensus_ms, votes=len(members), needed=1,
        )  # fmt: skip
        links = (LinkNow(f"ring{each} ", "", () if each in self.broken_links else members, ()) for each in self.links)
        return NodeSnapshot("1", 0, (), tuple(links), ring=ring)
