"""The typed part of the notes that the controller and the scheduler show in the cluster status."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec


class Topic(msgspec.Struct, frozen=True):
    """A code that identifies what a notice in the cluster status is about.

    Programs check this code instead of parsing the notice's text.
    """

    code: str = "other"
    subjects: tuple[str, ...] = ()
    """The affected nodes, resources or constraints."""


Notices = dict[str, Topic]
"""The texts of notes, in display order, with their topics."""
OTHER = Topic()
CLAIM = "claim"
"""The code of a notice that its subjects cannot start, because the service may still be active elsewhere."""
STARTUP_WAIT = "startup-wait"
"""The code of the notice that the cluster waits for the nodes in `subjects` until `initdead` expires."""
CIB_EDIT = "cib-edit"
"""The code of a notice that cib.xml was edited on a running node, which is its subject."""
TCP_UNAVAILABLE = "tcp-unavailable"
"""The code of a notice that the DC has no TCP connection to its subjects."""
REMOTE_UNREACHABLE = "remote-unreachable"
"""The code of a notice that its subjects are remote nodes in maintenance that have stopped answering."""
SCHEDULER_FAILED = "scheduler-failed"
"""The code of the notice that the DC's last scheduler run has failed."""


def state_topic(name: str) -> Topic:
    """Return the topic that identifies a status notice about the state of the named node or resource."""
    return Topic("state", (name,))


def migration_target_topic(resource: str) -> Topic:
    """Return the topic of the notice that a resource is unmanaged until the target of its live migration rejoins."""
    return Topic("migration-target", (resource,))


def claim_notices(notices: Notices, resources: Iterable[str]) -> list[str]:
    """Return the notices about the claims that block any of these primitives or clone instances."""
    names = {name.partition(":")[0] for name in resources}
    return [text for text, topic in notices.items() if topic.code == CLAIM and not names.isdisjoint(topic.subjects)]
