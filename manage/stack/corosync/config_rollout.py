"""Changes corosync.conf or Corosync's key on all members without downtime.

Each member first confirms that it has the expected file and that its Corosync accepts the new one. Corosync is reloaded
only after all members have written the file. An interrupted command can safely be repeated.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import reduce

from cib.document import Document
from crmd.client import Client
from crmd.messages import FilesChanged
from heartbeat.config.corosync_conf import Section, config_digest, encoded, parse, with_value
from heartbeat.config.corosync_nodes import LINKS_MAX
from heartbeat.crypto.key_wrapping import wrap_key
from heartbeat.file_changes import CorosyncSnapshot, FileChange, KeyBox, PutRingFiles
from ipc import exit_codes
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.fencing.sbd.inspection.watchdog_fencing import relied_on
from manage.procedures.cluster_lock import require_change_allowed
from manage.stack.corosync import local_corosync, node_list
from manage.stack.corosync.config_change_risks import Risk, RunningCluster, file_risks, reload_risks

ENCRYPTION_PATHS = ("totem.crypto_", "totem.secauth")
NAME_PATH = "totem.cluster_name"
_KNET = ("", "knet")
_IN_FORCE_S = 30.0
_FORCIBLE = ("timing", "fencing")
"""The risks that do not stop a service at once, so that an administrator may accept them."""
_EXIT_CODES = {"startup": exit_codes.CONFIG, "quorum": exit_codes.QUORUM, "timing": exit_codes.ERROR}


def refuse(risks: Sequence[Risk], *, can_force: bool) -> None:
    """Raise a Failure that lists the risks, if there are any."""
    if risks:
        first, *others = dict.fromkeys(risk.text for risk in risks)
        last = "Nothing was changed." + " Use 'crm -F' to make the change anyway." * can_force
        code = _EXIT_CODES.get(risks[0].kind, exit_codes.UNSAFE)
        raise Failure(code, first, tuple(f"  {line}" for line in (*others, last)))


def rings_of(answer: FilesChanged) -> dict[str, CorosyncSnapshot]:
    """Extract each member's Corosync state from the members' replies to a dry run of a configuration reload."""
    told = {each.node: each.taken.now for each in answer.members}
    return {node: now.ring for node, now in told.items() if now is not None and now.ring is not None}


class Rollout:
    """Applies one change to corosync.conf on all current members, starting from the local file.

    Its methods raise Failure.
    """

    def __init__(self, client: Client, *, force: bool = False) -> None:
        """Prepare a corosync.conf change by reading the local file and querying each member's Corosync state.

        `force` permits two changes that are otherwise rejected: a very short token timeout, and settings that would
        disable watchdog fencing.
        """
        self._client, self._force = client, force
        self._seen = self._request(None, trial=True)
        self.rings = rings_of(self._seen)
        self.text = local_corosync.read_text()
        self.root = self._parsed(self.text)

    @property
    def off(self) -> list[str]:
        """The configured nodes that are offline and will not receive the change."""
        with local_corosync.conf_errors_as_failure():
            return [node.name for node in node_list.listed(self.root) if node.name not in self.rings]

    @property
    def with_different_conf(self) -> list[str]:
        """The members whose corosync.conf differs from the local one."""
        return [node for node, ring in self.rings.items() if ring.conf != config_digest(self.root)]

    @property
    def unreported(self) -> list[str]:
        """The members that did not report their state."""
        return [each.node for each in self._seen.members if each.taken.now is None]

    def risks(self, root: Section, leaving: str = "") -> list[Risk]:
        """Return the risks of loading the parsed corosync.conf `root` into the running cluster.

        If `leaving` names a node, assume that it has stopped by then.
        """
        node_ids, document = self._client.state().node_ids, Document.from_bytes(self._client.query())
        rings = {node: ring for node, ring in self.rings.items() if node != leaving}
        cluster = RunningCluster(rings, dict(node_ids), relied_on(document, self._seen.members))
        with local_corosync.conf_errors_as_failure():
            return list(reload_risks(root, cluster))

    def change(self, edit: Callable[[str], str], *, trial: bool = False) -> None:
        """Apply `edit` to corosync.conf, distribute the result and reload Corosync."""
        with local_corosync.conf_errors_as_failure():
            text = edit(self.text)
        self._refuse_risks(text)
        # An interrupted command may have written the file without reloading it, so an unchanged file is not enough.
        if text != self.text or any(ring.not_in_force for ring in self.rings.values()):
            self._reject_corosync_only_nodes()
            self._put(text, trial=trial)
            if not trial:
                self._reload()

    def change_at_restart(self, edit: Callable[[str], str], *, trial: bool = False) -> None:
        """Like `change`, but without a reload, for a setting that Corosync reads only when it starts."""
        with local_corosync.conf_errors_as_failure():
            text = edit(self.text)
        self._refuse_risks(text)
        self._put(text, trial=trial)

    def move(self, name: str, addresses: Mapping[int, str], *, trial: bool = False) -> None:
        """Change a node's addresses on the given Corosync links.

        A running Corosync cannot change an address in place. An offline node is therefore removed from the node list
        and added again. For an online node, the affected links are removed and added again, provided that another link
        works.
        """
        with local_corosync.conf_errors_as_failure():
            before = text = self.text
            for link, address in addresses.items():
                text = node_list.with_address(text, name, link, address)
            text = node_list.with_next_version(text)
            if name in self.off:
                between = node_list.hiding_node(before, name)
            else:
                between = reduce(node_list.without_link, addresses, before)
                self._refuse_last_link(name, addresses)
        self._refuse_risks(text)
        self._reject_corosync_only_nodes()
        # Validate the final file before the intermediate one takes the node or its links out of the configuration.
        self._put(text, trial=True)
        if trial:
            return
        try:
            self._put(between)
            self._reload()
        finally:
            # Even after a failure, the members must not keep a file that lacks the node or its links.
            self._put(text, undo=False)
        self._reload()

    def unconnected(self, links: Collection[int]) -> tuple[str, ...]:
        """Query the members, and return a message line for each one that the given links do not fully connect."""
        states = {each.node: each.taken.now for each in self._request(None, trial=True).members}
        members = {each.node for each in self._seen.members} | states.keys()
        prefixes, lines = tuple(f"ring{link} " for link in links), []
        for node in sorted(members):
            now = states.get(node)
            usable = [link for link in now.all_links if link.name.startswith(prefixes)] if now else []
            if not usable:
                lines.append(f"  {node} reports no such link")
            elif missing := members - {node, *(peer for link in usable for peer in link.heard)}:
                lines.append(f"  {node} cannot reach {', '.join(sorted(missing))}")
        return tuple(lines)

    def _refuse_last_link(self, name: str, gone: Collection[int]) -> None:
        if self.unconnected([link for link in range(LINKS_MAX) if link not in gone]):
            text = (
                "Corosync cannot change an address on the only working link. Run 'crm cluster stop' on "
                f"{name} first, which stops or moves its services"
            )
            then = f"  Then repeat this command on {name}. If other members are running, also repeat it on one of them."
            raise Failure(exit_codes.UNAVAILABLE, text, (then,))

    def remove(self, name: str, *, trial: bool = False) -> None:
        """Remove a node from the node list. The change takes effect when Corosync has stopped on that node."""
        with local_corosync.conf_errors_as_failure():
            gone = next((node for node in node_list.listed(self.root) if node.name == name), None)
            if gone is None:
                return
            text = node_list.with_next_version(node_list.without_node(self.text, name))
        # The shorter node list takes effect only after the node has stopped. Until then, the others need the old number
        # of votes.
        for ring in self.rings.values():
            if name in ring.ring and ring.votes - gone.votes < ring.needed <= ring.votes:
                raise self._without_quorum(f"when {name} has stopped")
        self._refuse_risks(text, leaving=name)
        self._reject_corosync_only_nodes(but=name)
        self._put(text, leaving=gone.id, trial=trial)

    def rotate_key(self) -> None:
        """Give all members a new Corosync key, and enable encryption if the transport supports it.

        During the change, miss_count_const is set to 1, so that missed messages are requested again at once. A node
        that loads the new key slightly late misses a message, and needs that message before it can switch keys. Its
        peers accept the old key for only one more token rotation. With the default wait of five rotations, they could
        no longer decrypt its request.
        """
        if self.root.all("totem.key"):
            text = "cannot rotate a key that is stored in corosync.conf"
            raise Failure(
                exit_codes.CONFIG,
                f"{text}. Remove totem.key, and install the same key file from corosync-keygen on all nodes",
            )
        self._reject_corosync_only_nodes()
        self._refuse_risks(self.text)
        text, is_encrypted = self.text, all(ring.is_encrypted for ring in self.rings.values())
        if not is_encrypted and self.root.get("totem.transport") in _KNET:
            with local_corosync.conf_errors_as_failure():
                text = node_list.with_encryption(text)
        with local_corosync.conf_errors_as_failure():
            meanwhile = with_value(text, "totem.miss_count_const", "1")
        key = os.urandom(node_list.KEY_BYTES)
        locks = {each.node: each.taken.keys.lock for each in self._seen.members if each.taken.keys is not None}
        # The new key is encrypted with each member's public key, so that the old key does not reveal it.
        self._put(meanwhile, boxes=tuple(KeyBox(node, wrap_key(key, lock)) for node, lock in locks.items()))
        self._reload()
        self._put(text, undo=False)
        self._reload()

    def refuse_other_encryption(self) -> None:
        """Raise Failure if reloading corosync.conf would give the members different keys or change the cipher.

        Use `rotate_key` to change the key safely.
        """
        if len({ring.key for ring in self.rings.values() if ring.is_encrypted}) > 1:
            text = "Corosync's key file differs between the members, so a reload would split the cluster"
            raise Failure(exit_codes.UNSAFE, text, ("  Run 'crm cluster rotate-key' first.",))
        if any(path.startswith(ENCRYPTION_PATHS) for ring in self.rings.values() for path in ring.not_in_force):
            text = (
                "the encryption settings in corosync.conf differ from those in use, and a reload may cause "
                "the loss of a node"
            )
            raise Failure(
                exit_codes.UNSAFE,
                text,
                (
                    "  To apply them without stopping the services, run 'crm maintenance on', 'crm cluster "
                    "restart --all' and 'crm maintenance off'.",
                ),
            )

    def _reject_corosync_only_nodes(self, but: str = "") -> None:
        """Raise Failure if a node runs Corosync without Pacekeeper.

        Such a node cannot receive the new corosync.conf, so it would reload its old one and drop out of the ring.
        """
        known = {*self.rings, but}
        if alone := sorted({name for ring in self.rings.values() for name in ring.ring if name not in known}):
            text = f"Corosync is running without Pacekeeper on {', '.join(alone)} and would not receive the change"
            raise Failure(
                exit_codes.UNAVAILABLE, text, ("  Run either 'crm cluster start' or 'crm cluster stop' there first.",)
            )

    def _refuse_risks(self, text: str, leaving: str = "") -> None:
        """Raise Failure if the new corosync.conf `text` is unsafe to reload, or has defects that the current file
        lacks.
        """
        with local_corosync.conf_errors_as_failure():
            root, known = parse(text), set(file_risks(self.root))
            risks = [risk for risk in file_risks(root) if risk not in known]
        risks += self.risks(root, leaving)
        refuse([risk for risk in risks if risk.kind not in _FORCIBLE], can_force=False)
        if not self._force:
            refuse(risks, can_force=True)

    def _without_quorum(self, when: str) -> Failure:
        text = f"the members would have no quorum {when}, and would stop all services"
        way = (
            f"start {', '.join(self.off)} first, or remove the nodes that no longer exist"
            if self.off
            else ("run 'crm cluster check' for details")
        )
        return Failure(exit_codes.QUORUM, f"{text}: {way}")

    def _put(
        self, text: str, *, boxes: tuple[KeyBox, ...] = (), leaving: int = 0, trial: bool = False, undo: bool = True
    ) -> None:
        """Write corosync.conf on all members.

        If only some members can write it, restore the previous file, because differing files would block the next
        attempt. Clear `undo` if the previous file is a temporary one.
        """
        require_change_allowed()
        if not (boxes or self.with_different_conf):  # A member with a different file reports that itself.
            self.refuse_other_encryption()
        answer = self._request(PutRingFiles(encoded(text), config_digest(self.root), boxes, leaving), trial=trial)
        if answer.problems:
            if undo and not trial and any(each.taken.ok for each in answer.members):
                with suppress(Failure):
                    self._request(PutRingFiles(encoded(self.text), config_digest(parse(text))), trial=False)
            way = "Corosync was not reloaded. Fix the following problems and repeat the command"
            raise Failure(exit_codes.ERROR, f"some members rejected the change. {way}", answer.problems)
        if not trial:
            self.text, self.root = text, self._parsed(text)

    def wait_until_applied(self) -> None:
        """Wait until all members use the new node list. Call this after `remove`, once the removed node has stopped."""
        self._wait(self.rings)

    def _reload(self) -> None:
        before = self.rings
        local_corosync.reload()
        self._wait(before)

    def _wait(self, before: Mapping[str, CorosyncSnapshot]) -> None:
        """Wait until Corosync on all members uses the new settings.

        Do not wait for settings that were already pending before this change (as recorded in `before`), because they
        may need a Corosync restart.
        """
        waited = {path for ring in before.values() for path in ring.not_in_force} - {"nodelist"}

        def late() -> dict[str, list[str]]:
            self.rings = rings_of(self._request(None, trial=True))
            pending = {node: sorted(set(ring.not_in_force) - waited) for node, ring in self.rings.items()}
            return {node: paths for node, paths in pending.items() if paths}

        if not wait_for(lambda: not late(), _IN_FORCE_S, 0.2) and (pending := late()):
            said = tuple(f"  {node}: {', '.join(paths)}" for node, paths in pending.items())
            text = (
                "corosync.conf was changed, but Corosync has not applied the change. Run 'crm corosync log' for details"
            )
            raise Failure(exit_codes.TIMEOUT, text, said)

    def _request(self, change: FileChange | None, *, trial: bool) -> FilesChanged:
        return self._client.change_files(change, trial=trial)

    @staticmethod
    def _parsed(text: str) -> Section:
        with local_corosync.conf_errors_as_failure():
            return parse(text)
