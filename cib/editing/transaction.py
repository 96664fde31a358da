"""Several requests as one XML document, in the form in which Pacemaker's clients send a transaction.

<cib_transaction>
  <cib_command cib_op="cib_create" cib_section="resources"><cib_calldata>… one element …</cib_calldata></cib_command>
</cib_transaction>
"""

from __future__ import annotations

from typing import cast, get_args

from cib.errors import InvalidRequestError, NotFoundError, UnsupportedError
from cib.requests import OperationName, Request
from cib.tree.xml import Element, elements, name_of, parse_input, serialise

ROOT = "cib_transaction"
_COMMAND = "cib_command"
_INPUT = "cib_calldata"
_PREFIX = "cib_"
_NAMES = {"apply_diff": "patch"}
"""Maps Pacemaker's operation names to ours where they differ."""
_XPATH, _MULTIPLE, _CAN_CREATE, _SCORE_UPDATE = 0x2, 0x4, 0x8, 0x800
"""The supported bits of `cib_callopt`. The others only control how the reply is delivered."""
_DRY_RUN = 0x200


def read_transaction(data: bytes) -> tuple[Request, ...]:
    """Parse a `cib_transaction` document into its requests, in order.

    Raise `NotFoundError` if the document is not a transaction, `UnsupportedError` for a query or a node-specific
    command, and `InvalidRequestError` for a malformed command.
    """
    root = parse_input(data, "a transaction")
    if root.tag != ROOT:
        raise NotFoundError(f"the input is not a transaction: the root element is <{name_of(root)}>, expected <{ROOT}>")
    return tuple(_request(command, number) for number, command in enumerate(elements(root), 1))


def _request(command: Element, number: int) -> Request:
    if command.tag != _COMMAND:
        raise InvalidRequestError(f"command {number} is <{name_of(command)}>, expected <{_COMMAND}>")
    name = command.get("cib_op", "").removeprefix(_PREFIX)
    operation = _NAMES.get(name, name)
    if operation not in get_args(OperationName) or operation == "query":
        allowed = ", ".join(f"{_PREFIX}{known}" for known in get_args(OperationName) if known != "query")
        text = f"command {number}: '{command.get('cib_op', '')}' cannot be part of a transaction. Use one of {allowed}"
        raise UnsupportedError(text)
    if command.get("cib_host"):
        raise UnsupportedError(
            f"command {number}: cib_host is not allowed, because a transaction applies to the whole cluster"
        )
    options = _options(command, number)
    section = command.get("cib_section", "")
    return Request(
        op=cast(OperationName, operation),
        section="" if options & _XPATH else section,
        xpath=section if options & _XPATH else "",
        xml=_input(command, number),
        allow_create=bool(options & _CAN_CREATE),
        multiple=bool(options & _MULTIPLE),
        score_update=bool(options & _SCORE_UPDATE),
    )


def _options(command: Element, number: int) -> int:
    text = command.get("cib_callopt", "0")
    if not text.isascii() or not text.isdigit() or len(text) > 10:
        raise InvalidRequestError(f"command {number}: cib_callopt must be a decimal bit mask, not '{text}'")
    if int(text) & _DRY_RUN:
        raise UnsupportedError(f"command {number}: a command in a transaction cannot be a dry run")
    return int(text)


def _input(command: Element, number: int) -> bytes:
    inputs = [element for holder in elements(command) if holder.tag == _INPUT for element in elements(holder)]
    if len(inputs) > 1:
        raise InvalidRequestError(f"command {number}: {_INPUT} must contain one element, not {len(inputs)}")
    return serialise(inputs[0]) if inputs else b""
