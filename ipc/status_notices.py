"""The typed part of the notes that the controller and the scheduler show in the cluster status."""

from __future__ import annotations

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


def state_topic(name: str) -> Topic:
    """Return the topic that identifies a status notice about the state of the named node or resource."""
    return Topic("state", (name,))


def migration_target_topic(resource: str) -> Topic:
    """Return the topic of the notice that a resource is unmanaged until the target of its live migration rejoins."""
    return Topic("migration-target", (resource,))
