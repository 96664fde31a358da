"""Adds, changes and removes Corosync links in a running cluster.

A link is removed only while the remaining links connect every pair of members. An interruption therefore leaves the
cluster connected, although it may leave a link missing or a temporary link in place.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from heartbeat.config.corosync_conf import parse
from ipc import exit_codes
from ipc.system.waiting import FOREVER, wait_for
from ipc.tool_error import Failure
from manage.stack.corosync import link_settings, node_list
from manage.stack.corosync.config_rollout import Rollout, refuse
from manage.stack.corosync.link_settings import CorosyncLink

CONNECT_S = 30.0
"""How long a new link may take to connect, in addition to two token timeouts."""
STABLE_S = 3.0
"""How long a new link must stay connected. The members cache the link states, so one report may be out of date."""


class LinkRollout:
    """Applies a link change as a sequence of corosync.conf changes. Its methods raise Failure or BadConf."""

    def __init__(self, rollout: Rollout, report: Callable[[str], None]) -> None:
        if rollout.off:
            text = f"offline nodes ({', '.join(rollout.off)}) would keep the old links and could not rejoin"
            raise Failure(
                exit_codes.UNAVAILABLE, f"{text}: start all nodes first, or remove those that no longer exist"
            )
        self._rollout, self._report = rollout, report

    def put(self, link: CorosyncLink, *, force: bool = False, trial: bool = False) -> None:
        """Add or replace a link. If it does not connect all members, restore the previous link."""
        root, text = self._rollout.root, link_settings.with_link(self._rollout.text, link)
        if not force:
            known = set(link_settings.ping_risks(root, link.number))
            risks = link_settings.ping_risks(parse(text), link.number)
            refuse([risk for risk in risks if risk not in known], can_force=True)
        # Check the final file first, because the steps below may remove the old link before they add the new one.
        self._rollout.change(lambda _: text, trial=True)
        if trial:
            return
        old = link_settings.read_links(root).get(link.number)
        if old is None:
            self._add(link)
        elif not link_settings.needs_recreating(old, link):
            self._write(link)
        elif not self._unconnected_without(link.number):
            self._recreate(old, link)
        else:
            spare = link_settings.free_number(root, parse(text))
            self._report(f"adding temporary link {spare} to carry the traffic while link {link.number} changes")
            self._add(CorosyncLink(spare, link.addresses, {}))
            try:
                self._recreate(old, link)
            finally:
                self.remove(spare)

    def remove(self, number: int, *, trial: bool = False) -> None:
        """Remove a link, unless the members depend on it."""
        if link_settings.read_links(self._rollout.root).keys() == {number}:
            raise Failure(exit_codes.UNSAFE, f"cannot remove link {number}, which is the only link: add another first")
        if problems := self._unconnected_without(number):
            text = f"removing link {number} would split the cluster: repair the other links first"
            raise Failure(exit_codes.UNSAFE, text, problems)
        self._change(lambda text: node_list.without_link(text, number), trial=trial)
        if not trial:
            self._report(f"removed link {number} on all nodes")

    def _unconnected_without(self, number: int) -> tuple[str, ...]:
        return self._rollout.unconnected(link_settings.read_links(self._rollout.root).keys() - {number})

    def _recreate(self, old: CorosyncLink, new: CorosyncLink) -> None:
        self.remove(old.number)
        try:
            self._add(new)
        except Failure:
            if old.number not in link_settings.read_links(self._rollout.root):
                self._report(f"restoring the previous settings of link {old.number}")
                self._write(old)
                self._wait_until_connected(old.number)
            raise

    def _add(self, link: CorosyncLink) -> None:
        self._write(link)
        if problems := self._wait_until_connected(link.number):
            port = node_list.port_of(self._rollout.root, link.number)
            self.remove(link.number)
            text = f"link {link.number} did not connect, so the change was rolled back"
            raise Failure(exit_codes.UNAVAILABLE, f"{text}: check the network, and open port {port}", problems)
        self._report(f"link {link.number} connects all nodes")

    def _write(self, link: CorosyncLink) -> None:
        self._change(lambda text: link_settings.with_link(text, link))
        self._report(f"configured link {link.number} on all nodes")

    def _change(self, edit: Callable[[str], str], *, trial: bool = False) -> None:
        self._rollout.change(lambda text: node_list.with_next_version(edit(text)), trial=trial)

    def _wait_until_connected(self, number: int) -> tuple[str, ...]:
        """Wait until a link connects all members. After a timeout, return the missing connections."""
        since = time.monotonic()
        until = since + CONNECT_S + 2 * max(ring.token_ms for ring in self._rollout.rings.values()) / 1000
        problems: tuple[str, ...] = ()

        def is_decided() -> bool:
            nonlocal problems, since
            problems, now = self._rollout.unconnected([number]), time.monotonic()
            if problems:
                since = now
            return now >= (until if problems else since + STABLE_S)

        wait_for(is_decided, FOREVER, 0.5)
        return problems
