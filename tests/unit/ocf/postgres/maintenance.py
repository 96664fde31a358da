"""Adds maintenance to the model. Only the primary knows of it, as if the others had already seen its end."""

from msgspec.structs import replace

from ocf.postgres import promotion_rules, sync_rules
from ocf.postgres.sync_rules import Mode
from tests.unit.ocf.postgres.model import Model


class MaintainedModel(Model):
    def __init__(self, seed, mode):
        super().__init__(seed, mode)
        self.maintained, self.suspended = None, None

    def weights(self):
        return super().weights() | {self.begin_maintenance: 3, self.end_maintenance: 1.5}

    def recover(self):
        self.end_maintenance(None)
        return super().recover()

    def begin_maintenance(self, _node):
        if self.primary and not self.maintained:
            self.maintained = self.primary
            self.end_action(None)

    def end_maintenance(self, _node):
        node, waited, self.maintained, self.suspended = self.maintained, self.suspended, None, None
        if waited is not None and node.is_up:
            self.write(node, promotion_rules.after_maintenance(node.cib[1], node.name, waited))
        self.end_action(node)

    def power_cut(self, node):
        if node is self.maintained:
            self.maintained, self.suspended = None, None
        super().power_cut(node)

    def serve(self, node, standby_names):
        self.maintained, self.suspended = None, None
        super().serve(node, standby_names)

    def situation(self, node):
        now = super().situation(node)
        if not self.maintained:
            return now
        return replace(
            now, in_maintenance=True, available=self.names, is_final=now.is_final or self.suspended is not None
        )

    def monitor_primary(self, _node):
        names, was_final = self.standby_names, self.is_final
        super().monitor_primary(_node)
        if self.primary and self.maintained and self.mode is Mode.SYNC:
            waited = self.primary.cib[1].suspended if self.is_final and not was_final else self.suspended
            self.suspended = None if waited is None else sync_rules.wait_set(self.standby_names, waited)
            self.seen["release beside an unfenced peer"] += bool(self.isolated) and names != self.standby_names
