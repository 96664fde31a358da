"""A version counts as stored only when its own write has finished."""

from unittest.mock import Mock

from cib.replication.disk_write_scheduler import Persister
from cib.replication.version_history import start
from cib.values.version import CibVersion


def configuration(epoch):
    version = CibVersion(0, epoch, 0)
    return Mock(document=Mock(version=version)), start(version, f"digest {epoch}")


def test_change_made_during_a_write_is_stored_only_by_the_next_write():
    persister = Persister(None, Mock(retry_ms=1000))
    (first,) = persister.persist(*configuration(1), None)
    assert persister.persist(*configuration(2), None) == []

    (second,) = persister.persisted(first.token, *configuration(2))
    assert persister.kept.version.epoch == 1
    persister.persisted(second.token, *configuration(2))
    assert persister.kept.version.epoch == 2
