"""The addresses of the screen 'Change': several changes as one: forms, text, wizards."""

from __future__ import annotations

from starlette.routing import Route

from console.actions.order_queue import OrderQueue
from console.drafts.store import APPLY, Drafts
from console.engine import Engine
from console.web.configuration import Configuration
from console.web.draft_context import DraftContext
from console.web.draft_editing import Editing
from console.web.draft_pages import DraftPages
from console.web.draft_programs import DraftPrograms
from console.web.heads import Head
from console.web.wizard_pages import WizardPages


class Drafting:
    """Its pages, and the same for programs."""

    def __init__(
        self, engine: Engine, head: Head, drafts: Drafts | None = None, order_queue: OrderQueue | None = None
    ) -> None:
        """`order_queue`: the one that carries out all orders; it has to know those of `drafts`."""
        drafts = drafts or Drafts()
        room = DraftContext(engine, head, drafts, order_queue or OrderQueue({APPLY: drafts.kind}))
        self._parts = (Editing(room), DraftPages(room), WizardPages(room), Configuration(room), DraftPrograms(room))

    def routes(self) -> list[Route]:
        """For the application."""
        return [route for part in self._parts for route in part.routes()]
