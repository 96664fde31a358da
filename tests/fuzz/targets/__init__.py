"""Each target takes bytes. It may be refused in the way that its callers expect; whatever else is raised is a fault.

They import what they call by themselves: a search loads only that.
"""

from tests.fuzz.target import Target
from tests.fuzz.targets import commands, documents, doors, outputs, stored, written

TARGETS = {
    each.name: each
    for module in (written, commands, documents, outputs, doors, stored)
    for each in vars(module).values()
    if isinstance(each, Target)
}
