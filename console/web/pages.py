"""Pages: the templates filled with answers. Whatever an answer says is text there, never markup."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Sequence
from datetime import UTC, datetime, tzinfo
from importlib.resources import files
from urllib.parse import quote, urlencode

import msgspec
from jinja2 import Environment, PackageLoader, StrictUndefined

from cib.values.scalars import readable_interval
from console.actions.orders import Order
from console.answers.wording import begun, plainly
from manage.ground.durations import in_words

_TYPES = {"css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}


def _static() -> dict[str, tuple[bytes, str]]:
    """Style and scripts with their types, by name."""
    found = {each.name: each.read_bytes() for each in files("console.web").joinpath("static").iterdir()}
    parts = {f'"./{name}"'.encode(): f'"{_address_of(name, found[name])}"'.encode() for name in found}
    for name, content in found.items():
        # What a script imports has to be the part that belongs to it, and not one that a browser has kept.
        found[name] = _IMPORTED.sub(lambda match: parts[match[0]], content)
    return {name: (content, _TYPES[name.rpartition(".")[2]]) for name, content in found.items()}


def _address_of(name: str, content: bytes) -> str:
    """Another one when the content is another, so that browsers may keep it."""
    return f"/static/{name}?{hashlib.sha256(content).hexdigest()[:12]}"


_IMPORTED = re.compile(rb'(?<=from )"\./[a-z]+\.js"')
STATIC = _static()


def _address(name: str) -> str:
    """That of a static file."""
    return _address_of(name, STATIC[name][0])


def _clock(at: int, page_at: int, zone: tzinfo) -> str:
    """A time as people read it on a page that is about another time: with the day where that is not the same."""
    then = datetime.fromtimestamp(at, zone)
    same_day = then.date() == datetime.fromtimestamp(page_at, zone).date()
    return then.strftime("%H:%M:%S" if same_day else "%a %d %b %Y, %H:%M")


def _whole(at: int, zone: tzinfo) -> str:
    return datetime.fromtimestamp(at, zone).strftime("%a %d %b %Y, %H:%M:%S %Z")


def _day(at: int, zone: tzinfo) -> str:
    return datetime.fromtimestamp(at, zone).strftime("%a %d %b %Y")


def _since(duration_s: int) -> str:
    return f"{in_words(duration_s)} ago" if duration_s > 0 else "now"


def _shared_domain(names: Sequence[str]) -> str:
    """What all nodes have behind their first dot, and lists leave out."""
    domains = {name.partition(".")[2] for name in names}
    return f".{domains.pop()}" if len(domains) == 1 and all(domains) and not names[0][:1].isdigit() else ""


def _for_machines(at: int) -> str:
    return datetime.fromtimestamp(at, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _name_in_path(name: str) -> str:
    return quote(name, safe="")


def address_of_order(order: Order, why: str = "") -> str:
    """The page that says what an order would lead to; `why` somebody is asked again."""
    given = {**msgspec.structs.asdict(order), "why": why}
    return f"/act?{urlencode({name: value for name, value in given.items() if value})}"


_PLACES = {
    "resource": "/resources/",
    "node": "/nodes/",
    "draft": "/drafts/",
    "version": "/history/versions/",
    "access": "/access/users/",
}
"""The pages of what orders are about, by the first word of their actions."""


def _place_of_order(order: Order) -> str:
    """The page of what an order is about."""
    if " " in order.name:
        return "/resources"  # several at once
    place = _PLACES.get(order.action.partition(".")[0])
    return place + _name_in_path(order.name) if place is not None else "/"


_TEMPLATES = Environment(
    loader=PackageLoader("console.web"),
    autoescape=True,
    undefined=StrictUndefined,
    auto_reload=False,
    trim_blocks=True,
    lstrip_blocks=True,
)
_TEMPLATES.filters |= {
    "clock": _clock,
    "whole": _whole,
    "day": _day,
    "since": _since,
    "begun": begun,
    "plainly": plainly,
    "domain": _shared_domain,
    "iso": _for_machines,
    "path": _name_in_path,
    "order": address_of_order,
    "place": _place_of_order,
    "duration": in_words,
    "interval": readable_interval,
}
_TEMPLATES.globals["static"] = _address


def load_all() -> None:
    """Read all templates now, for who may not read files later."""
    for name in _TEMPLATES.list_templates():
        _TEMPLATES.get_template(name)


def render(template: str, **values: object) -> str:
    """The page."""
    return _TEMPLATES.get_template(template).render(values)
