"""Reads and writes a database's record, reports and promotion scores through the cluster's tools."""

import sys

import msgspec
from msgspec.structs import replace

from ipc.text.control_characters import printable
from ipc.text.xml_escaping import quote_xml_attribute
from ocf.lib.cluster_state import ClusterState
from ocf.lib.cluster_tools import call_tool, tool_output
from ocf.postgres import records
from ocf.postgres.data_directory import DataDirectory
from ocf.postgres.promotion_rules import is_final
from ocf.postgres.records import Record, Report

_NOTE_LENGTH = 1000
_MAINTENANCE = "maintenance"
_UNKNOWN = ClusterState(view=0, is_quorate=False, accepts_changes=False, has_fencing=True, nodes={})


class Cluster:
    """The cluster's state at the last `refresh`, plus this action's own updates."""

    def __init__(self, resource: str, node: str, data: DataDirectory, pgdata: str) -> None:
        self._resource = resource
        self._node = node
        self._data = data
        self._pgdata = pgdata
        self.record_owner = resource
        """The resource ID under which the record is stored. After a rename, the next write updates it."""
        self._record, self._report = records.record_name(resource), records.report_name(resource)
        self._note, self._score, self._address = (
            records.note_name(resource),
            f"master-{resource}",
            records.address_name(resource),
        )
        self.state = _UNKNOWN

    def refresh(self) -> bool:
        """Read the cluster's state. Return False if the controller does not answer or this node has not joined."""
        names = ",".join((self._record, self._report, self._note, self._score, self._address, _MAINTENANCE))
        try:
            self.state = msgspec.json.decode(tool_output("crm_node", "--state", names), type=ClusterState)
        except msgspec.DecodeError:
            self.state = _UNKNOWN
        self.record_owner = self._resource
        if self._resource not in self.state.records and self.state.orphans:
            former = records.former_name(self.state.orphans, self._data.system_id(), self._pgdata)
            self.record_owner = former or self._resource
        own = self.state.nodes.get(self._node)
        return bool(self.state.view) and own is not None and own.has_joined

    @property
    def record(self) -> Record | None:
        """The replication record."""
        return records.parse_record(self.state.records.get(self.record_owner, ""))

    @property
    def reports(self) -> dict[str, Report]:
        """The reports of the nodes in this partition."""
        joined = (name for name, node in self.state.nodes.items() if node.has_joined)
        return {name: report for name in joined if (report := records.parse_report(self._value(name, self._report)))}

    @property
    def present(self) -> set[str]:
        """The nodes in this partition."""
        return {name for name, node in self.state.nodes.items() if node.is_present}

    def host_of(self, node: str) -> str:
        """Return the name or address at which standbys reach a node."""
        return self._value(node, self._address) or node

    def is_in_maintenance(self, node: str) -> bool:
        """Return whether a node is in maintenance mode, in which its instance is not monitored."""
        return self._value(node, _MAINTENANCE).lower() in ("on", "true", "yes", "y", "1")

    def write_record(self, record: Record) -> str:
        """Replace the record by compare-and-swap. Return "" if the write is final, or the reason."""
        before, old = self.state, self.state.records.get(self.record_owner)
        if not before.is_only_partition:
            return "waiting for quorum or for the fencing of a lost node"
        record = replace(record, directory=records.directory_key(self._pgdata))
        name = records.record_set_name(self._resource)
        pair = f'<nvpair id="{name}-{self._record}" name="{self._record}" value={quote_xml_attribute(str(record))}/>'
        xml = f'<cluster_property_set id="{name}">{pair}</cluster_property_set>'
        current = f"/cib/configuration/crm_config/*[@id='{records.record_set_name(self.record_owner)}']"
        if old is None:
            request = ["--modify", "--allow-create", "--scope", "crm_config", "--xml-text", xml]
        elif self.record_owner == self._resource:
            request = ["--replace", "--xpath", f"{current}/nvpair[@value='{old}']", "--xml-text", pair]
        else:
            request = ["--replace", "--xpath", f"{current}[nvpair/@value='{old}']", "--xml-text", xml]
        if not before.accepts_changes and self.record and self.record.listed == record.listed == {self._node}:
            request.append("--force")  # A node that started alone gets here only after a forced promotion.
        if error := call_tool("cibadmin", *request):
            return error
        if not self.refresh() or not is_final(before, self.state) or self.record != record:
            return "the cluster membership has changed"
        return ""

    def publish(self, report: Report, note: str) -> None:
        """Publish the local instance's report and note."""
        self._set(self._node, self._report, str(report))
        self._set(self._node, self._note, " ".join(printable(note).split())[:_NOTE_LENGTH])

    def set_score(self, node: str, score: str) -> None:
        """Set an instance's promotion score."""
        self._set(node, self._score, score)

    def _value(self, node: str, name: str) -> str:
        return self.state.nodes[node].attributes.get(name, "") if node in self.state.nodes else ""

    def _set(self, node: str, name: str, value: str) -> None:
        """Change or delete a transient attribute. An error is only logged, because the next monitor tries again."""
        if node not in self.state.nodes or self._value(node, name) == value:
            return
        change = f"--update={value}" if value else "--delete"
        if error := call_tool("attrd_updater", "--name", name, change, "--node", node):
            sys.stderr.write(f"{error}\n")
        else:
            self.state.nodes[node].attributes[name] = value
