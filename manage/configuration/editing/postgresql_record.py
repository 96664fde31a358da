"""Finds a database's replication record in a configuration, as the `postgresql` agent does."""

from __future__ import annotations

from cib.editing.replication_records import stored_records
from manage.configuration.editing.sections import primitives
from manage.configuration.editing.working_copy import WorkingCopy
from ocf.postgres.records import Record, former_name, parse_record


def find_record(copy: WorkingCopy, primitive: str, system_id: str, pgdata: str = "") -> tuple[str, Record | None]:
    """Return the primitive ID under which a database's record is stored, and the record."""
    texts = {resource: each.text for resource, each in stored_records(copy.root).items()}
    configured = set(primitives(copy.root))
    orphans = {resource: text for resource, text in texts.items() if resource not in configured}
    owner = primitive if primitive in texts else former_name(orphans, system_id, pgdata) or primitive
    return owner, parse_record(texts.get(owner, ""))
