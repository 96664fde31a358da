"""Generates a configuration from a seed, and applies random changes to a model cluster that runs it."""

from __future__ import annotations

from random import Random

from tests.property.pengine.model_cluster import MEMBERS, ModelCluster

DUMMY = "ocf:heartbeat:Dummy"
_FEATURES = ("r1", "r2", "guest", "vm1", "vm2", "db", "kv", "vip")
_FOCUSES = (("r1", "r2", "vm1", "vm2"), ("kv", "vip"), ("r1", "guest", "vm1"), ("db", "vip"))
"""Each seed has one of these combinations, and any other feature by chance."""
_INTERRUPTIONS = ("stop", "demote", "migrate_to", "fence")


def bundle(name: str, replicas: int, promoted_max: int = 1) -> str:
    """Return the configuration of a promotable bundle that contains the primitive `kv`."""
    return (
        f'xml resources <bundle id="{name}"><podman image="kv" replicas="{replicas}" promoted-max="{promoted_max}"/>'
        '<primitive id="kv" class="ocf" provider="heartbeat" type="Stateful"/></bundle>'
    )


def interruptions(log: list[str]) -> list[str]:
    return [line for line in log if line.startswith(_INTERRUPTIONS)]


class Scenario:
    """One generated configuration and the changes made to it."""

    def __init__(self, seed: int) -> None:
        self._random = random = Random(seed)
        self.cluster = ModelCluster("", seed)
        self._focus = _FOCUSES[seed % len(_FOCUSES)]
        self._present = [name for name in _FEATURES if name in self._focus or random.random() < 0.25]
        self._names = {"db": "dbs", "kv": "kvs"}
        self._sizes = {name: random.randint(2, 3) for name in self._names}
        self._flags = {name: random.choice(("true", "false")) for name in ("notify", "ordered", "live", "group")}
        self._primary = "kv" if "kv" in self._focus else "db"
        self._ties = [name for name in ("colocation", "order", "vm-order") if random.random() < 0.6]
        self._locations: dict[tuple[str, str], str] = {}
        self.cluster.facts.cloned = {"db", "kv"}
        self.cluster.facts.promoted_max = {name: random.choice((1, 1, 2)) for name in self._names}
        for name in self._present:
            if random.random() < 0.6:
                self._locate("move", name, f"500 {self._node()}")

    def play(self, changes: int = 10) -> None:
        """Apply changes. Some arrive together, and some interrupt the transition of the previous change."""
        random, cluster = self._random, self.cluster
        kinds = [self._move, self._ban, self._standby, self._delete, self._refresh, self._lose_node, self._lose_node]
        if "vm1" in self._present:
            kinds += [self._move_vm, self._move_connection, self._move_both] * 3
        if self._names.keys() & self._present:
            kinds += [self._resize, self._resize, self._rename, self._score, self._score, self._refresh]
        self._configure()
        cluster.settle()
        for _ in range(changes):
            cluster.log.append(f"== {random.choice(kinds)()}")
            self._configure()
            if (draw := random.random()) < 0.5:
                cluster.run(lambda operation: random.random() < (0.5 if operation.startswith("migrate") else 0.15))
            elif draw < 0.75:
                cluster.settle()
        cluster.settle()

    def _configure(self) -> None:
        flags, names, limits = self._flags, self._names, self.cluster.facts.promoted_max
        grouped = flags["group"] == "true"
        definitions = {
            **{name: f"primitive {name} ocf:pacemaker:remote" for name in ("r1", "r2")},
            **{name: f"primitive {name} {DUMMY} meta allow-migrate=true" for name in ("vm1", "vm2")},
            "guest": f"primitive guest {DUMMY} meta remote-node=g1 allow-migrate={flags['live']}",
            "db": f"primitive db ocf:heartbeat:Stateful\nclone {names['db']} db meta promotable=true "
            f"clone-max={self._sizes['db']} promoted-max={limits['db']} "
            f"notify={flags['notify']} ordered={flags['ordered']}",
            "kv": bundle(names["kv"], self._sizes["kv"], limits["kv"]),
            "vip": f"primitive vip {DUMMY}" + f"\nprimitive app {DUMMY}\ngroup service vip app" * grouped,
        }
        lines = ["defaults rsc resource-stickiness=1", *(definitions[name] for name in self._present)]
        ties = {
            "colocation": (f"colocation with INFINITY vip {names[self._primary]} Started Promoted", self._primary),
            "order": (f"order after Mandatory {names[self._primary]} vip promote start", self._primary),
            "vm-order": ("order vm-after Mandatory vip vm2", "vm2"),
        }
        lines += [ties[name][0] for name in self._ties if {"vip", ties[name][1]} <= set(self._present)]
        lines += [
            f"location {kind}-{name} {names.get(name, name)} {place}"
            for (kind, name), place in self._locations.items()
            if name in self._present
        ]
        self.cluster.configuration = "\n".join(lines)

    def _node(self) -> str:
        others = [{"guest": "g1"}.get(name, name) for name in self._present if name in ("r1", "r2", "guest")]
        return self._random.choice((*MEMBERS, *others, *others))

    def _locate(self, kind: str, name: str, place: str) -> str:
        role = " role=Promoted" if name in self._names and self._random.random() < 0.5 else ""
        self._locations[kind, name] = place + role
        return f"{kind} {name} {place}{role}"

    def _move(self) -> str:
        return self._locate("move", self._random.choice(self._present), f"500 {self._node()}")

    def _move_vm(self) -> str:
        return self._locate("move", self._random.choice(("vm1", "vm1", "vm2")), f"500 {self._node()}")

    def _move_connection(self) -> str:
        return self._locate("move", self._random.choice(("r1", "r2")), f"500 {self._random.choice(MEMBERS)}")

    def _move_both(self) -> str:
        """Move a connection, and at a random step of that move, send a virtual machine to its node."""
        remote = self._random.choice(("r1", "r2"))
        self.cluster.log.append("== " + self._locate("move", remote, f"500 {self._random.choice(MEMBERS)}"))
        self._configure()
        step = self._random.choice(("monitor", "migrate_to", "migrate_from"))
        self.cluster.run(lambda operation: operation.startswith(f"{step} {remote}"))
        return self._locate("move", self._random.choice(("vm1", "vm2")), f"500 {remote}")

    def _ban(self) -> str:
        return self._locate("ban", self._random.choice(self._present), f"-INFINITY {self._node()}")

    def _standby(self) -> str:
        self.cluster.standby = {self._node()} - self.cluster.standby
        return f"standby {self.cluster.standby}"

    def _resize(self) -> str:
        self._sizes = {name: size - 1 or 3 for name, size in self._sizes.items()}
        return f"resize {self._sizes}"

    def _rename(self) -> str:
        name = self._random.choice(sorted(self._names))
        self._names[name] += "x"
        return f"rename to {self._names[name]}"

    def _delete(self) -> str:
        name = self._random.choice(self._present)
        self._present = [each for each in self._present if each != name] or self._present
        return f"delete {name}"

    def _score(self) -> str:
        nodes = [*self.cluster.where("db"), *self.cluster.where("kv")]
        self.cluster.scores = {node: self._random.choice((5, 100, 200)) for node in nodes}
        return f"promotion scores {self.cluster.scores}"

    def _lose_node(self) -> str:
        """Lose one node, or bring back the member that was fenced. A lost node runs on until it is fenced."""
        members = self.cluster.members
        if (name := self._node()) not in members:
            self.cluster.lose_remote(name)
            return f"{name} lost"
        name = next((name for name in MEMBERS if members[name] != "online"), self._random.choice(MEMBERS))
        members[name] = "online" if members[name] == "offline" else "lost"
        return f"{name} {members[name]}"

    def _refresh(self) -> str:
        """Erase history in an idle cluster. Either another change follows at once, or nothing may be interrupted."""
        cluster = self.cluster
        cluster.settle()
        prefix, node = self._random.choice(("", *self._present)), self._random.choice(("", self._node()))
        cluster.refresh(lambda name, host: name.startswith(prefix) and node in ("", host))
        text = f"refresh {prefix or 'everything'} on {node or 'all nodes'}"
        if self._random.random() < 0.5:
            length = len(cluster.log)
            cluster.settle()
            assert not (found := interruptions(cluster.log[length:])), f"needless interruption: {text}: {found}"
        return text
