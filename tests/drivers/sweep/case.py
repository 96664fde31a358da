"""The state on which steps act: a prepared cluster, its administrator and its oracle."""

from __future__ import annotations

from cib.tree.xml import Element
from tests.drivers.sweep.administrator import Administrator
from tests.drivers.sweep.agents import Instance
from tests.drivers.sweep.oracle import Oracle
from tests.drivers.sweep.setups import APP, IDLE, OTHER, PARENT, REMOTE, RENAMED, Setup
from tests.drivers.sweep.site import Site

SLOW_MS = 12_000


class Case:
    """A cluster in which the tested resource runs on `host`, or in which its slow operation does."""

    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        self.site = Site(setup)
        self.admin = Administrator(self.site)
        dc = self.site.cluster.dc()
        assert dc is not None
        others = [name for name in setup.members if name != dc.name]
        self.host = REMOTE if setup.connection else dc.name if setup.variant == "dc" else others[0]
        self.spare = next(name for name in (*others, dc.name) if name != self.host)
        """The node to which steps move the resource."""
        self.carrier = others[-1] if setup.connection else ""
        """The member that initially runs the remote node's connection or the guest's virtual machine."""
        self._moves = 0
        self._configure(bystander=others[-1] if setup.variant == "dc" else dc.name)
        console = self.site.console()
        assert console is not None
        self.saved_cib = console.core.document.to_bytes()
        self.site.trace.clear()
        self.site.log(f"DC: {dc.name}; instances: {self.site.services.instances}")
        self.oracle = Oracle(self.site, self.host)
        if setup.moment != IDLE:
            self._begin_slow_operation()

    @property
    def primitive(self) -> Element | None:
        """The definition of the tested resource, unless it was deleted."""
        return next((each for each in self.site.select("resources//primitive") if _is_tested(each)), None)

    @property
    def name(self) -> str:
        """The current ID of the tested resource."""
        return APP if (primitive := self.primitive) is None else primitive.get("id", "")

    @property
    def top(self) -> str:
        """The ID of the tested resource's outermost parent, or its own ID."""
        tops = (top for top in self.site.select("resources/*") if any(map(_is_tested, top.iter("primitive"))))
        return next((top.get("id", "") for top in tops), APP)

    def expand(self, line: str) -> str:
        """Replace the placeholders of a command line."""
        return line.format(
            name=self.name,
            new=RENAMED if self.name == APP else APP,
            top=self.top,
            host=self.host,
            spare=self.spare,
            connection=self.setup.connection,
            now=self.site.world.now,
        )

    def service_of(self, resource: str) -> str:
        """Return the service that a resource is configured to control, or an empty string."""
        pairs = self.site.select(f"resources//primitive[@id='{resource}']//nvpair[@name='svc']")
        return pairs[0].get("value", "") if pairs else ""

    def instance_on(self, node: str) -> Instance | None:
        """Return the service that the tested resource has started on a node. Its container does not count."""
        found = (each for each in self.site.services.on(node) if each.subject == APP)
        return next((each for each in found if not each.service.startswith(PARENT)), None)

    def move(self, target: str) -> bool:
        """Move the resource or its promoted role with a constraint, without waiting."""
        self._moves += 1
        if self.setup.kind != "migratable":
            self.oracle.allow_stop(APP, *(node for node in self.site.machines if node != target))
        role = "role=Promoted " if self.setup.is_promotable and self.top == PARENT else ""
        return self.admin.crm(
            f"configure location move{self._moves} {self.top} {role}{1000 * 3**self._moves}: {target}"
        )

    def _configure(self, bystander: str) -> None:
        """Start the resources on their nodes. Afterwards, only stickiness keeps them there."""
        setup = self.setup
        places = [f"{OTHER} 500: {bystander}", f"fence 500: {bystander}"]
        if setup.connection:
            places.append(f"{setup.connection} 500: {self.carrier}")
        self._place(setup.surroundings(), places)
        if setup.is_promotable:
            places = [
                f"{PARENT} role=Promoted 500: {self.host}",
                *(f"{PARENT} 50: {n}" for n in (self.host, self.spare)),
            ]
        else:
            places = [f"{PARENT if setup.kind == 'group' else APP} 500: {self.host}"]
        self._place(setup.definition(APP), places)
        instance = self.instance_on(self.host)
        self._require(instance is not None and instance.state == ("promoted" if setup.is_promotable else "started"))

    def _place(self, lines: list[str], places: list[str]) -> None:
        named = {f"first{number}": place for number, place in enumerate(places)}
        self._require(self.admin.crm("configure", *lines, *(f"location {name} {at}" for name, at in named.items())))
        self.site.settle()
        self._require(self.admin.crm(f"configure delete {' '.join(named)}"))
        self.site.settle()

    def _begin_slow_operation(self) -> None:
        moment, slow = self.setup.moment, self.site.services.slow
        action = "monitor" if moment == "probe" else moment
        arrives = moment in ("start", "promote", "migrate_from")
        if arrives:
            self._require(self.move(self.spare))
            self.site.settle()
            self.oracle.stoppable.clear()
        slow[action] = SLOW_MS
        if moment == "probe":
            self._require(self.admin.crm(f"resource refresh {self.top} {self.host}"))
        else:
            self._require(self.move(self.host if arrives else self.spare))
        self._require(self.site.run_until(lambda: not slow, SLOW_MS))
        self.site.run(300)
        self._require(action in self.site.actions_in_progress())

    def _require(self, condition: bool) -> None:
        if not condition:
            raise RuntimeError("\n".join((f"cannot prepare the cluster for '{self.setup}':", *self.site.trace)))


def _is_tested(primitive: Element) -> bool:
    return primitive.get("id") in (APP, RENAMED)
