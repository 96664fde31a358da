"""A CIB document with lookup by name, on which the individual edit operations work."""

from collections.abc import Callable
from functools import cached_property

from cib.configuration import voteless_nodes, voters
from cib.document import Document
from cib.tree.schema_versions import version_of
from cib.tree.xml import Element
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.id_index import NameIndex
from manage.configuration.editing.sections import configuration_in, object_id, objects_of
from manage.configuration.language.xml_building import Context


class EditableConfiguration:
    """A configuration whose objects can be found by name, and the notices that its edits have produced.

    `WorkingCopy` adds the original CIB, the commands and undo. The operations that its commands call need only this
    class, so they do not import the working copy.
    """

    def __init__(self, document: Document, is_running: Callable[[str], bool] | None = None) -> None:
        self.document = document
        self.is_running = is_running or (lambda resource: False)
        self.notices: list[str] = []
        """Messages about the side effects of edits. The caller clears the list after displaying it."""

    @property
    def cib(self) -> Element:
        """The `cib` element."""
        return self.document.root

    @property
    def root(self) -> Element:
        """The `configuration` element."""
        return configuration_in(self.cib)

    @cached_property
    def index(self) -> NameIndex:
        """The index of the current objects by name and reference."""
        return NameIndex(self.document)

    @property
    def schema(self) -> str:
        """The CIB's schema name, from `validate-with`."""
        return self.cib.get("validate-with", "")

    def objects(self) -> list[Element]:
        """All objects in document order."""
        return objects_of(self.root)

    def find(self, identifier: str) -> Element | None:
        """Return the object with this name or ID, preferring a resource to a node of the same name."""
        found = self.find_all(identifier)
        return found[0] if found else None

    def find_all(self, identifier: str) -> list[Element]:
        """Return all objects with this name or ID, nodes last."""
        return self.index.objects(identifier)

    def find_node(self, name: str) -> Element | None:
        """Return the node with this name, or failing that, with this ID."""
        nodes = [each for each in self.find_all(name) if each.tag == "node"]
        return min(nodes, key=lambda each: each.get("uname") != name, default=None)

    def names(self, *tags: str) -> list[str]:
        """Return the names of the objects with the given XML tags, or of all objects."""
        return [object_id(element) for element in self.objects() if not tags or element.tag in tags]

    def node_names(self) -> list[str]:
        """Return the names of the nodes in the `nodes` section."""
        return self.names("node")

    def member_names(self) -> list[str]:
        """Return the names of the voting nodes."""
        return list(voters(self.document))

    def all_node_names(self) -> list[str]:
        """Return the names of all nodes, including remote, guest and bundle nodes."""
        return list(dict.fromkeys((*self.node_names(), *voteless_nodes(self.document))))

    @property
    def uses_legacy_acls(self) -> bool:
        """Whether the CIB uses the ACL syntax from before schema pacemaker-2.0."""
        return version_of(self.schema) < (2, 0)

    def free_id(self, wanted: str) -> str:
        """Return `wanted`, with a numeric suffix if that ID is in use."""
        return Context(self.root, self.index.is_used, None).free_id(wanted)

    def suggest(self, name: str, *tags: str) -> str:
        """Return a "did you mean" suffix with the closest object name, or an empty string."""
        return did_you_mean(name, self.names(*tags))
