"""Show and apply the operation timeouts that agents recommend."""

from __future__ import annotations

from msgspec import Struct

from cib.tree.xml import Element, children
from manage.agents.metadata import read_metadata
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.working_copy import WorkingCopy

BUILT_IN_TIMEOUT = "20s"
"""The timeout that applies if none is configured. Source: Pacemaker Explained, "Operation properties"."""


class OperationTimeout(Struct, frozen=True):
    """The effective timeout of an operation. Times are written as in the configuration, such as `20s`."""

    task: str
    interval: str
    timeout: str
    origin: str
    """`configured`, `op_defaults` or `built in`."""
    advised: str | None
    """The timeout that the agent recommends."""

    @property
    def line(self) -> str:
        """The timeout as a line of text."""
        every = f" every {self.interval}" if self.interval.strip("0smhu") else ""
        advice = f"; the agent advises {self.advised}" if self.advised not in (None, self.timeout) else ""
        return f"{self.task}{every}: timeout {self.timeout} ({self.origin}){advice}"


def _primitive(copy: WorkingCopy, name: str) -> Element:
    element = copy.find(name)
    if element is None or element.tag != "primitive":
        raise LanguageError("", f"there is no primitive '{name}'{did_you_mean(name, copy.names('primitive'))}")
    return element


def _advised_timeouts(element: Element) -> dict[str, str] | None:
    """Return the agent's recommended timeout for each operation, or None if the agent is not installed."""
    metadata = read_metadata(element.get("class", ""), element.get("provider", ""), element.get("type", ""))
    if metadata is None:
        return None
    advised: dict[str, str] = {}
    for action in metadata.actions:
        if timeout := dict(action.attributes).get("timeout"):
            advised.setdefault(action.name, timeout)
    return advised


def operation_timeouts(copy: WorkingCopy, name: str) -> list[OperationTimeout]:
    """List a primitive's operations with their effective timeout, its origin and the agent's recommendation.

    Raises LanguageError if `name` is not a primitive.
    """
    element = _primitive(copy, name)
    advised = _advised_timeouts(element) or {}
    general = _op_default(copy)
    own = [op for part in children(element) if part.tag == "operations" for op in children(part) if op.tag == "op"]
    present = [(op.get("name", ""), op.get("interval", "0"), op.get("timeout", "")) for op in own]
    present += [(task, "0", "") for task in ("start", "stop") if task not in {each[0] for each in present}]
    found = []
    for task, interval, timeout in present:
        value, origin = (timeout, "configured") if timeout else (general, "op_defaults")
        if not value:
            value, origin = BUILT_IN_TIMEOUT, "built in"
        found.append(OperationTimeout(task, interval, value, origin, advised.get(task)))
    return found


def general_timeout(copy: WorkingCopy) -> str:
    """Return the timeout for operations that do not set their own."""
    return _op_default(copy) or BUILT_IN_TIMEOUT


def _op_default(copy: WorkingCopy) -> str:
    return next((_default_timeout(section) for section in children(copy.root) if section.tag == "op_defaults"), "")


def _default_timeout(section: Element) -> str:
    pairs = [pair for content in children(section) for pair in children(content) if pair.get("name") == "timeout"]
    return pairs[0].get("value", "") if pairs else ""


def apply_advised_timeouts(copy: WorkingCopy, name: str) -> None:
    """Set a primitive's operation timeouts to those that its agent recommends, adding start and stop operations.

    Raises LanguageError.
    """
    element = _primitive(copy, name)
    advised = _advised_timeouts(element)
    if advised is None:
        raise LanguageError(
            "", f"cannot read the recommended timeouts of '{name}': its agent is not installed on this node"
        )
    operations = next((child for child in children(element) if child.tag == "operations"), None)
    if operations is None:
        operations = copy.document.add(element, "operations")
    for operation in children(operations):
        if timeout := advised.get(operation.get("name", "")):
            copy.document.set_attribute(operation, "timeout", timeout)
    present = {operation.get("name") for operation in children(operations)}
    for wanted in ("start", "stop"):
        if wanted not in present and wanted in advised:
            attributes = {"name": wanted, "timeout": advised[wanted], "interval": "0", "id": f"{name}-{wanted}-0"}
            copy.document.add(operations, "op", attributes)
