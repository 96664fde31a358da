"""The building blocks of the text status: titled sections with nested list items."""

from __future__ import annotations

import time

from msgspec import Struct, field

from ipc.text.control_characters import escape_controls


class Item(Struct):
    """A list item and its nested items."""

    text: str
    below: list[Item] = field(default_factory=list)


class Block(Struct):
    """A titled section of the text status."""

    title: str
    items: list[Item]
    always: bool = False
    """Show the title even without items."""


def format_timestamp(seconds: int) -> str:
    """Format seconds since the epoch as local time, in the style of crm_mon."""
    return time.strftime("%a %b %e %H:%M:%S %Y", time.localtime(seconds))


def item_lines(items: list[Item], depth: int) -> str:
    """Render items as a bulleted list, with two spaces of indentation per level and one line per item."""
    out = []
    for item in items:
        if item.text:
            out.append(f"{'  ' * depth}* {escape_controls(item.text)}\n")
        out.append(item_lines(item.below, depth + 1))
    return "".join(out)


def plural(number: int, noun: str) -> str:
    """Return a count with its noun, such as `1 node` or `2 nodes`."""
    return f"{number} {noun}{'' if number == 1 else 's'}"
