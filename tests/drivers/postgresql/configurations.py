"""The rounds of the PostgreSQL soak test that bring back an earlier configuration.

Each saves the configuration, leaves one instance behind, and usually stops the database. The replication record of
the earlier configuration would then allow the promotion of that instance.
"""

import json
from collections.abc import Callable

from ocf.postgres.records import parse_record, record_name, record_set_name
from tests.drivers.postgresql import debian
from tests.drivers.postgresql.cluster import CLONE, RESOURCE
from tests.drivers.postgresql.faults import REACTION_S, Scenario
from tests.drivers.testbed.recovery_checks import NotSettled

_FILE = "$SHARED/configuration"
_SAVE = f"crm configure save {_FILE}; crm configure show {record_set_name(RESOURCE)} >>{_FILE}"
"""Saves the configuration with the record, as release 1.2 does."""
_EPOCH = "$(cibadmin --query --no-children | sed 's/.* epoch=\"\\([0-9]*\\)\".*/\\1/')"


class Configurations(Scenario):
    """Brings back one earlier configuration."""

    def load_update(self) -> str:
        """Load a saved file over the configuration."""
        return self._round("load update", _SAVE, lambda: f"crm configure load update {_FILE}")

    def load_replace(self) -> str:
        """Replace the configuration with a saved file."""
        method = self._rng.choice(("replace", "push"))
        return self._round(f"load {method}", _SAVE, lambda: f"crm --force configure load {method} {_FILE}")

    def replace_with_cibadmin(self) -> str:
        """Replace the configuration section, as pcs does, or the whole CIB with a raised epoch."""
        scope = self._rng.choice(("--scope configuration", ""))
        raise_epoch = f'sed -i "1s/ epoch=\\"[0-9]*\\"/ epoch=\\"$(({_EPOCH} + 100))\\"/" {_FILE}'
        restore = f"{raise_epoch}; cibadmin --replace {scope} --xml-file {_FILE}"
        return self._round(f"cibadmin --replace {scope}".strip(), f"cibadmin --query {scope} >{_FILE}", lambda: restore)

    def roll_back(self) -> str:
        """Restore the last checkpoint before the instance was left behind."""
        epoch = int(self._shell(f"echo {_EPOCH}"))

        def restore() -> str:
            listed = json.loads(self._shell("crm --json configure checkpoints"))["checkpoints"]
            earlier = [each for each in listed if int(each["version"].split(".")[1]) <= epoch] or listed[-1:]
            return f"crm --force configure checkpoints {earlier[0]['number']}"

        return self._round("rollback to a checkpoint", "", restore)

    def undo(self) -> str:
        """Undo a standby after which the agent has written its record. The node must return without another command."""
        self._leave_behind()
        self._restore("crm --force configure undo")
        return f"undo of the standby of {self._victim_text}"

    def _round(self, name: str, save: str, restore: Callable[[], str]) -> str:
        self._shell(save)
        self._leave_behind()
        if is_stopped := self._rng.random() < 0.8:
            self._shell(f"crm --wait resource stop {CLONE}")
        self._shell(f"crm --force node online {self._victim}")
        self._restore(restore())
        self._shell(f"crm --force resource start {CLONE}")
        condition = "stopped" if is_stopped else "running"
        return f"{name} after a standby of {self._victim_text}, with the resource {condition}"

    def _leave_behind(self) -> None:
        self._shell(f"crm --force node standby {self._victim}; crm_resource --wait")
        self._database.clients.wait_for_writes(REACTION_S)

    def _restore(self, script: str) -> None:
        before = self._generation()
        self._shell(script)
        if (after := self._generation()) < before:
            raise NotSettled(f"the replication record went back from generation {before} to {after}")

    def _generation(self) -> int:
        record = parse_record(self._shell(f"crm_attribute --query --quiet --name {record_name(RESOURCE)} || true"))
        return record.generation if record else 0

    def _shell(self, script: str) -> str:
        return debian.shell(self._lab, self._primary, script)


KINDS: dict[str, Callable[[Configurations], str]] = {
    "load-update": Configurations.load_update,
    "load-replace": Configurations.load_replace,
    "cibadmin-replace": Configurations.replace_with_cibadmin,
    "rollback": Configurations.roll_back,
    "undo": Configurations.undo,
}
