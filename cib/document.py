"""A CIB in memory: parsing, Pacemaker-compatible serialisation, version, digests and sections."""

from __future__ import annotations

import copy
from functools import lru_cache
from itertools import islice

from cib.patches.apply import apply_patch
from cib.patches.patch import Patch
from cib.tree.digest import configuration_digest, filtered_digest
from cib.tree.elements import Tree
from cib.tree.xml import MAX_BYTES, Element, parse_cib, serialise, serialise_pretty, shell_of, shell_text
from cib.values.section_names import CONFIGURATION_SECTIONS
from cib.values.version import VERSION_ATTRIBUTES, CibVersion


class Document(Tree):
    """A CIB. `root` is the `cib` element."""

    __slots__ = ()

    @classmethod
    def from_bytes(cls, data: bytes, source: str = "the input", max_bytes: int = MAX_BYTES) -> Document:
        """Parse a CIB, naming it `source` in errors. Raise `ParseError` for bad XML or a root other than `cib`."""
        return cls(parse_cib(data, source, max_bytes))

    @classmethod
    def of(cls, given: Document | bytes, source: str = "the CIB") -> Document:
        """Return `given` as a document, parsing it if it is bytes.

        An existing document is not copied, so treat the result as read-only.
        """
        return given if isinstance(given, Document) else cls.from_bytes(given, source)

    def to_bytes(self) -> bytes:
        """Serialise the document in Pacemaker's file format: indented, without an XML declaration."""
        return serialise_pretty(self.root)

    def to_compact_bytes(self) -> bytes:
        """Serialise the document on one line, for transmission."""
        return serialise(self.root)

    def to_compact_disk_bytes(self, configuration: bytes | None = None) -> bytes:
        """Return the content of cib.xml on one line. This is twice as fast as `to_disk_bytes`.

        Use `pretty_printed` to indent the result later. To save work, pass the serialised `configuration` element if it
        is already available.
        """
        if configuration is None:
            element = self.root.find("configuration")
            configuration = b"" if element is None else serialise(element)
        return enclose(shell_text(self.root, num_updates="0"), [configuration] if configuration else [])

    def to_disk_bytes(self) -> bytes:
        """Return the content of cib.xml: the document without its status, and with `num_updates` 0."""
        root = shell_of(self.root)
        root.set("num_updates", "0")
        configuration = self.root.find("configuration")
        if configuration is None:
            return serialise_pretty(root)
        root.append(copy.deepcopy(configuration))
        return serialise_pretty(root)

    def to_bytes_without_status(self) -> bytes:
        """Return the document in one line, with nothing inside `status`."""
        children = [shell_of(child) if child.tag == "status" else child for child in self.root]
        return enclose(serialise(shell_of(self.root)), [serialise(child) for child in children])

    def to_outline_bytes(self, *, with_resources: bool = False) -> bytes:
        """Serialise only the parts that do not grow with the number of resources: options, nodes and tickets.

        One empty `lrm_resource` is kept per node to show that the node has an operation history. `with_resources` keeps
        the whole configuration.
        """
        left_out = ("lrm_resource",) if with_resources else ("resources", "constraints", "tags", "lrm_resource")

        def outlined(element: Element) -> bytes:
            if element.tag not in ("cib", "configuration", "status", "node_state", "lrm", "lrm_resources"):
                return serialise(shell_of(element) if element.tag in left_out else element)
            inner = islice(element.iterchildren("*"), 1 if element.tag == "lrm_resources" else None)
            return enclose(serialise(shell_of(element)), [outlined(child) for child in inner])

        return outlined(self.root)

    def copy(self) -> Document:
        """Return an independent copy of the CIB, with an empty undo journal."""
        return Document(copy.deepcopy(self.root))

    def digest(self) -> str:
        """Return Pacemaker's digest of the whole document."""
        return filtered_digest(self.root)

    def configuration_digest(self) -> str:
        """Return the digest that identifies this configuration version."""
        return configuration_digest(self.root)

    @property
    def version(self) -> CibVersion:
        """The CIB version: `admin_epoch`, `epoch` and `num_updates`."""
        get = self.root.get
        return _version(get("admin_epoch", "0"), get("epoch", "0"), get("num_updates", "0"))

    def section(self, name: str) -> Element | None:
        """Return a section's element, or None if it is unknown or absent. "", `cib` and `all` mean the root."""
        if name in ("", "cib", "all"):
            return self.root
        if name in ("status", "configuration"):
            return _first(self.root, name)
        if name in CONFIGURATION_SECTIONS:
            configuration = _first(self.root, "configuration")
            return None if configuration is None else _first(configuration, name)
        return None

    @property
    def is_regular(self) -> bool:
        """Whether the root holds one configuration, one status after it, and nothing else."""
        return [child.tag for child in self.root] == ["configuration", "status"]

    def apply(self, patch: Patch) -> None:
        """Apply a patch and clear the undo journal. On `PatchError` or `OldDataError`, nothing is changed."""
        apply_patch(self, patch)
        self.clear_journal()


@lru_cache(256)
def _version(*numbers: str) -> CibVersion:
    """Parse `admin_epoch`, `epoch` and `num_updates` into a CIB version.

    The result is cached because each change reads the version dozens of times.
    """
    return CibVersion.of(dict(zip(VERSION_ATTRIBUTES, numbers, strict=True)))


def _first(parent: Element, name: str) -> Element | None:
    """Return the first child with this tag. This is three times faster than `find`."""
    return next(parent.iterchildren(name), None)


def pretty_printed(data: bytes) -> bytes:
    """Convert a one-line document to Pacemaker's indented file format."""
    return Document.from_bytes(data).to_bytes()


def enclose(shell: bytes, children: list[bytes]) -> bytes:
    """Return the XML text of the empty element `shell` with the serialised `children` inserted.

    Joining text is faster than moving elements, because lxml traverses every subtree that it moves.
    """
    if not children:
        return shell
    name = shell[1:-2].split(b" ", 1)[0]
    return b"".join([shell.removesuffix(b"/>"), b">", *children, b"</", name, b">"])
