"""What modules that make pages are given, to fill the frame of all pages (`templates/frame.html`)."""

from __future__ import annotations

from collections.abc import Callable

from starlette.requests import Request

from console.picture import Picture

Head = Callable[[Picture, Request], dict[str, object]]
"""The values that the frame of all pages needs."""
