"""Fuzz targets. Each takes bytes, and any exception that its callers do not expect is a failure.

Targets import their dependencies lazily, so that a run loads only the code under test.
"""

from tests.fuzz.target import Target
from tests.fuzz.targets import commands, documents, doors, outputs, replication, stored, written

TARGETS = {
    each.name: each
    for module in (written, commands, documents, outputs, doors, stored, replication)
    for each in vars(module).values()
    if isinstance(each, Target)
}
