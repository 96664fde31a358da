"""What to do about something: the line to type, or the page that says more."""

from __future__ import annotations

from msgspec import Struct

from console.actions.orders import KINDS, Order, order_of, title_of
from console.answers.buttons import is_possible
from console.answers.wording import begun
from console.picture import Picture
from manage.ground.remedy import Remedy

_EXPLAINING = ("crm explain", "crm_simulate --explain", "crm resource failures")
"""Commands that tell what the page of a resource has."""


class Way(Struct, frozen=True):
    """One piece of advice. `before` is the instruction, and `after` names the nodes on which to run the command."""

    before: str = ""
    command: str = ""
    """As it can be typed into a shell."""
    after: str = ""
    resource: str = ""
    """Instead of a command: whose page says more."""
    order: Order | None = None
    """What does the same from here; null: only a person can do it."""
    title: str = ""
    """What the order is about, in words."""
    sentence: str = ""
    """The instruction as a page shows it."""
    risk: str = ""
    """How following the advice can damage data or interrupt a service."""


def way(picture: Picture, remedy: Remedy) -> Way:
    """Return the advice for a page, with an order if the console can carry it out."""
    if remedy.action in _EXPLAINING and remedy.arguments:
        return Way(resource=remedy.arguments[0])
    order = None if remedy.on else order_of(remedy)
    if order is not None and not is_possible(picture, order):
        order = None
    instruction, place = remedy.instruction or remedy.text, f"on {remedy.on}" if remedy.on else ""
    return Way(
        before=instruction,
        command=remedy.command,
        after=place,
        order=order,
        title=title_of(order, KINDS[order.action]) if order is not None else "",
        sentence=f"{begun(instruction)}.{f' Run this command {place}.' if place else ''}",
        risk=remedy.risk,
    )
