"""Asks the nodes for the state of the services' files. The caller must be root on a member."""

from __future__ import annotations

import base64
import zlib
from collections.abc import Callable, Mapping
from functools import cache, partial

import msgspec

from cib.document import Document
from crmd.client import ClientError
from host.health.failover.node_facts import NodeFacts
from host.health.service_files.differences import with_parents
from host.health.service_files.items import Examined, Item, NodeStates, Question
from manage.actions.node_inspection import inspect_node
from manage.actions.run_on_nodes import map_nodes

TOPIC = "service-files"
_ROUNDS_MAX = 4
_ITEMS_PER_ROUND = 4000
_DECODED_BYTES_MAX = 4 << 20


def examine_nodes(document: Document, facts: Mapping[str, NodeFacts], *, with_times: bool = False) -> NodeStates:
    """Examine, on every node in `facts`, all items that any of them has listed."""
    listed = (each for node in facts.values() for resource in node.resources.values() for each in resource.items)
    names = sorted({each for name in facts for each in (name, name.partition(".")[0])})
    addresses = sorted({each for node in facts.values() for each in node.addresses})
    question = Question(with_parents(listed), names, addresses, with_times)
    # Equal answers share one object, so that memory does not grow with the number of nodes.
    ask = partial(_ask, document, question, cache(_decoded))
    return map_nodes(ask, facts)


def _ask(
    document: Document, question: Question, decode: Callable[[bytes], Examined], node: str
) -> dict[Item, Examined]:
    found: dict[Item, Examined] = {}
    for _ in range(_ROUNDS_MAX):
        if not (items := question.items[len(found) :][:_ITEMS_PER_ROUND]):
            break
        try:
            output = inspect_node(
                document, node, TOPIC, msgspec.json.encode(msgspec.structs.replace(question, items=items))
            )
        except ClientError:
            break
        found |= zip(items, map(decode, output.out.split(b"\n")[:-1]), strict=False)
        if output.code:
            break
    return found


def _decoded(line: bytes) -> Examined:
    try:
        data = zlib.decompressobj().decompress(base64.b64decode(line), _DECODED_BYTES_MAX)
        return msgspec.msgpack.decode(data, type=Examined)
    except ValueError, zlib.error, msgspec.MsgspecError, RecursionError:
        return Examined(not_checked="the node's answer is invalid")
