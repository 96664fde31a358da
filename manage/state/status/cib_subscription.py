"""Maintains a local copy of the CIB from the full documents and patches that the controller sends."""

from __future__ import annotations

from collections import deque
from datetime import tzinfo

from cib.access.user_permission_summary import Part
from cib.errors import CibError
from cib.patches.patch import Patch
from crmd.messages import CibChanged, CibContent, ClusterState
from manage.common.available_memory import memory_left
from manage.state.status.acl_filtered import with_membership
from manage.state.status.incremental_cluster_state import IncrementalState
from manage.state.status.recent_events import RecentEvents

READ_MAX = 22
"""The memory needed for a parsed CIB and its derived state, as a multiple of the size of the XML."""
LARGE_BYTES = 64 << 20
"""The size above which parsing a CIB takes many seconds."""


class CibSubscription:
    """A local copy of the CIB that is kept current from a queue of updates.

    One thread may queue updates while another applies them.
    """

    def __init__(self, zone: tzinfo) -> None:
        """Create an empty queue. `zone` applies to dates in the CIB that have no time zone."""
        self._zone = zone
        self.news = RecentEvents()
        self.followed: IncrementalState | None = None
        """The parsed CIB. Only the thread that applies updates may use it."""
        self.part: Part | None = None
        """Set if ACLs may have hidden parts of the CIB."""
        self.state: ClusterState | None = None
        """The controller's latest state, if the caller sets it. It supplies the membership that ACLs hide."""
        self.trouble = ""
        """The error from the last update that could not be applied."""
        self.size = 0
        """The size of the last full CIB in bytes."""
        self.too_large = ""
        """The size of the CIB if there is not enough memory to parse it. Otherwise empty."""
        self.is_missing = False
        """Whether a full CIB is needed. The caller must request one unless it arrives anyway."""
        self._waiting: deque[CibContent | CibChanged] = deque()
        self._is_behind = True
        """Whether patches must be ignored until a full CIB arrives."""

    def enqueue(self, message: CibContent | CibChanged, now: int) -> None:
        """Queue a full CIB or a patch. `now` is in seconds since the epoch."""
        if isinstance(message, CibChanged):
            if not message.patch:
                self.is_missing = True
                return
            self.news.record_patch(message.patch, now)
        else:
            self.is_missing, self.size = False, len(message.xml)
            is_too_large = self.followed is None and len(message.xml) * READ_MAX > memory_left()
            self.too_large = f"{len(message.xml) >> 20} MiB" if is_too_large else ""
        if not self.too_large:
            self._waiting.append(message)

    @property
    def waiting(self) -> int:
        """The number of queued updates."""
        return len(self._waiting)

    @property
    def takes_long(self) -> bool:
        """Whether the initial CIB is still waiting in the queue, and is so large that parsing it will take many
        seconds.
        """
        return self.followed is None and any(
            isinstance(each, CibContent) and len(each.xml) > LARGE_BYTES for each in tuple(self._waiting)
        )

    def catch_up(self) -> bool:
        """Apply the queued updates, and return whether the CIB changed."""
        before = self.followed
        version = before.document.version if before is not None else None
        while self._waiting:
            message = self._waiting.popleft()
            try:
                if isinstance(message, CibContent):
                    self._load_full_cib(message)
                elif not self._is_behind and self.followed is not None:
                    self.followed.apply_patch(Patch.from_xml(message.patch))
            except CibError as error:
                self._is_behind, self.is_missing, self.trouble = True, True, error.text
        now = self.followed
        if now is None or (now is before and now.document.version == version):
            return False
        if version is None or version.configuration != now.document.version.configuration:
            self.news.names = now.names()
        return True

    def _load_full_cib(self, content: CibContent) -> None:
        xml = content.xml if content.part is None or self.state is None else with_membership(content.xml, self.state)
        followed = IncrementalState(xml, self._zone)
        if self.followed is not None:
            self.followed.close()
        self.followed, self.part, self._is_behind = followed, content.part, False
