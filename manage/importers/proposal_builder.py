"""The builder with which both importers assemble a proposal."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from manage.importers.proposal import NodeFile, Place, PreviewNote, Proposal, Requirement, Verdict


class ProposalBuilder:
    """Collects the crm lines, preview notes, files and preflight checks of an import, and allocates unique IDs."""

    def __init__(
        self, to_id: Callable[[str], str], reserved_ids: Iterable[str], local_nodes: Iterable[str] = ()
    ) -> None:
        """Create a builder for an empty import proposal.

        `to_id` turns a name into a valid ID. `local_nodes` are the cluster's names for this machine.
        """
        self.lines: list[str] = []
        self.remarks: list[PreviewNote] = []
        self._to_id = to_id
        self._local_nodes = tuple(local_nodes)
        self._files: list[NodeFile] = []
        self._requirements: dict[Requirement, None] = {}
        self._local_tests: dict[str, str] = {}
        self._reserved_ids = frozenset(reserved_ids)
        self._allocated_ids: set[str] = set()
        self._suffixes: dict[tuple[str, bool], int] = {}
        """The last suffix tried for each ID, so that many equal names do not take quadratic time."""

    def proposal(self) -> Proposal:
        """Return everything collected so far as a proposal."""
        local = (Requirement(node, *each) for node in self._local_nodes for each in self._local_tests.items())
        return Proposal(tuple(self.lines), tuple(self.remarks), tuple(self._files), (*self._requirements, *local))

    def note(self, verdict: Verdict, place: Place | None, text: str) -> None:
        """Add a note to the import preview."""
        self.remarks.append(PreviewNote(verdict, place, text))

    def require(self, node: str, test: str, otherwise: str, *, is_advisory: bool = False) -> None:
        """Require the shell command `test` to succeed on `node`. `otherwise` is the error message."""
        self._requirements[Requirement(node, test, otherwise, is_advisory)] = None

    def require_locally(self, test: str, otherwise: str) -> None:
        """Add a check, to be run before the import, that the shell command `test` succeeds on this node.

        `otherwise` is the error message. If the same command is added twice, the first message is used.
        """
        self._local_tests.setdefault(test, otherwise)

    def file(self, path: str, text: str, mode: int) -> None:
        """Add a file that the import will install on all nodes.

        All nodes get the same content, so that any node can be restored from another node's backup.
        """
        self._files.append(NodeFile(path, text, mode))

    def new_id(self, *words: str, may_be_taken: bool = False) -> str:
        """Choose an unused configuration ID with `free_id`, mark it as used, and return it."""
        identifier = self.free_id(*words, may_be_taken=may_be_taken)
        self._allocated_ids.add(identifier)
        return identifier

    def free_id(self, *words: str, may_be_taken: bool = False) -> str:
        """Join `words` into an unused configuration ID, adding a numeric suffix if necessary.

        If `may_be_taken` is true, the ID may equal one of the builder's reserved IDs. Importing the same file twice
        then fails with an ID conflict instead of creating duplicates.
        """
        stem = self._to_id("-".join(words))
        while True:
            number = self._suffixes.setdefault((stem, may_be_taken), 1)
            candidate = stem if number == 1 else f"{stem}-{number}"
            if candidate not in self._allocated_ids and (may_be_taken or candidate not in self._reserved_ids):
                return candidate
            self._suffixes[stem, may_be_taken] += 1


def format_pairs(values: Mapping[str, str], quote: Callable[[str], str]) -> str:
    """Format `values` as `name=value` words in crm syntax."""
    return " ".join(f"{name}={quote(value)}" for name, value in values.items())
