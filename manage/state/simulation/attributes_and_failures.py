"""Node attributes, fail counts and failed actions for `crm_simulate`, formatted as in `crm_mon`."""

from __future__ import annotations

from cib.document import Document
from cib.tree.xml import Element
from manage.common.xml_result import XmlTag
from manage.state.status.display_options import ShowOptions
from manage.state.status.node_text import attribute_blocks
from manage.state.status.operation_text import failure_detail, history_blocks
from manage.state.status.reader import status_of
from manage.state.status.text_layout import Item, item_lines
from manage.state.status.xml_output import add_status


class Details:
    """The detailed status of a simulated CIB at the Unix time `now`."""

    def __init__(self, root: Element, now: int, *, attributes: bool, failcounts: bool) -> None:
        self._status = status_of(Document(root), now)
        # List only resources that have a fail count.
        self._status.history = [
            (node, [view for view in views if view.fail_count]) for node, views in self._status.history
        ]
        sections = {"nodes", "resources"}
        if attributes:
            sections.add("attributes")
        if failcounts:
            sections |= {"failcounts", "failures"}
        self._options = ShowOptions(sections=sections, inactive=True)

    def lines(self) -> list[str]:
        """Return the text sections that follow the node and resource lists."""
        status, options = self._status, self._options
        blocks = [*attribute_blocks(status, options), *history_blocks(status, options)]
        failures = [Item(failure_detail(failure)) for failure in status.failures] if options.shows("failures") else []
        lines: list[str] = []
        for title, items, always in (
            *((block.title, block.items, block.always) for block in blocks),
            ("Failed Resource Actions", failures, False),
        ):
            if items or always:
                lines += ["", f"  * {title}:", *item_lines(items, 2).splitlines()]
        return lines

    def add_to(self, tag: XmlTag) -> None:
        """Add the complete status to an XML output element."""
        add_status(tag, self._status, self._options)
