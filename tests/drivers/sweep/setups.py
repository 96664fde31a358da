"""The clusters on which sequences run: kinds of resources, their variants, and their configurations."""

from __future__ import annotations

from dataclasses import dataclass

APP, RENAMED, TAIL, OTHER, VM = "app", "app2", "tail", "other", "vm"
"""The resource under test, its ID after a rename, its dependent, an unrelated resource, and the guest's launcher."""
PARENT = "parent"
"""The group, clone or bundle that contains the resource under test."""
REMOTE = "r1"
"""The remote or guest node."""
MONITOR_MS = 4_000
IDLE = "idle"

KINDS = ("primitive", "group", "promotable", "dependent", "migratable", "remote", "guest", "bundle")
VARIANTS = ("dc", "two", "corosync")
MOMENTS = (IDLE, "start", "stop", "probe", "promote", "demote", "migrate_to", "migrate_from")


@dataclass(frozen=True)
class Setup:
    """A kind of resource, a variant of the cluster, and the operation that is in progress when the steps begin."""

    kind: str
    variant: str
    moment: str

    @classmethod
    def parse(cls, label: str, moment: str) -> Setup:
        """Return the setup for `KIND` or `KIND@VARIANT` and a moment. Raise ValueError if there is none."""
        kind, _, variant = label.partition("@")
        setup = cls(kind, variant, moment)
        for word, known in ((kind, KINDS), (variant or VARIANTS[0], VARIANTS), (moment, setup.possible_moments)):
            if word not in known:
                raise ValueError(f"'{word}' is not valid in '{label} {moment}': use one of {', '.join(known)}")
        return setup

    def __str__(self) -> str:
        return f"{self.label} {self.moment}"

    @property
    def label(self) -> str:
        return f"{self.kind}@{self.variant}" if self.variant else self.kind

    @property
    def possible_moments(self) -> tuple[str, ...]:
        if self.kind == "migratable":
            return (IDLE, "probe", "migrate_to", "migrate_from")
        return (IDLE, "probe", "promote", "demote") if self.is_promotable else (IDLE, "probe", "start", "stop")

    @property
    def is_promotable(self) -> bool:
        return self.kind in ("promotable", "dependent", "bundle")

    @property
    def members(self) -> tuple[str, ...]:
        return ("a", "b") if self.variant == "two" else ("a", "b", "c")

    @property
    def connection(self) -> str:
        """The resource that defines the remote or guest node, or an empty string."""
        return {"remote": REMOTE, "guest": VM}.get(self.kind, "")

    def first_cib(self) -> bytes:
        """Return a CIB with the members, their promotion scores and a fence device."""
        nodes = "".join(
            f'<node id="{number}" uname="{node}">{_promotion_scores(node) if self.is_promotable else ""}</node>'
            for number, node in enumerate(self.members, 1)
        )
        targets = " ".join((*self.members, REMOTE) if self.kind == "remote" else self.members)
        return (
            '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>'
            f'<nodes>{nodes}</nodes><resources><primitive id="fence" class="stonith" type="fence_sim">'
            f'<instance_attributes id="fence-params"><nvpair id="targets" name="pcmk_host_list" value="{targets}"/>'
            '<nvpair id="outlet" name="outlet" value="1"/></instance_attributes></primitive></resources>'
            "<constraints/></configuration><status/></cib>"
        ).encode()

    def surroundings(self) -> list[str]:
        """Return the configuration lines that do not depend on the resource under test."""
        lines = ["rsc_defaults resource-stickiness=100", "op_defaults timeout=60s", _primitive(OTHER, "O")]
        if self.kind == "remote":
            lines.append(f"primitive {REMOTE} ocf:pacemaker:remote op monitor interval=30s op start timeout=8s")
        elif self.kind == "guest":
            lines.append(f"{_primitive(VM, 'V')} meta remote-node={REMOTE} remote-connect-timeout=8s")
        return lines

    def definition(self, name: str) -> list[str]:
        """Return the configuration lines of the resource under test, its parent and its dependent."""
        app, tail = _primitive(name, "A"), _primitive(TAIL, "T")
        promotable = f"{app} op monitor interval={MONITOR_MS // 1000 - 1}s role=Promoted"
        clone = f"clone {PARENT} {name} meta promotable=true"
        return {
            "group": [app, tail, f"group {PARENT} {name} {TAIL}"],
            "promotable": [promotable, clone],
            "dependent": [
                promotable,
                clone,
                tail,
                f"colocation with inf: {TAIL} {PARENT}:Promoted",
                f"order after Mandatory: {PARENT}:promote {TAIL}:start",
            ],
            "migratable": [f"{app} meta allow-migrate=true"],
            "bundle": [
                promotable,
                f"bundle {PARENT} podman image=base replicas=2 promoted-max=1 network control-port=3121 "
                f"primitive {name} meta container-attribute-target=host",
            ],
        }.get(self.kind, [app])


def subject_of(resource: str) -> str:
    """Return TAIL, OTHER or VM for those resources, and APP for any ID, instance or container of the tested one."""
    return resource if resource in (TAIL, OTHER, VM) else APP


def _primitive(name: str, service: str) -> str:
    return f"primitive {name} ocf:sweep:One params svc={service} op monitor interval={MONITOR_MS // 1000}s"


def _promotion_scores(node: str) -> str:
    pairs = "".join(f'<nvpair id="{node}-{name}" name="master-{name}" value="10"/>' for name in (APP, RENAMED))
    return f'<instance_attributes id="nodes-{node}">{pairs}</instance_attributes>'
