"""The cluster's words as a page has them: tools keep Pacemaker's, by which scripts know them."""

from __future__ import annotations

import re
from collections.abc import Container

_PLAINER = {
    "UNCLEAN (offline)": "lost, may still run",
    "UNCLEAN (online)": "has to be fenced",
    "(UNCLEAN)": "(may still run)",
    "peer is no longer part of the cluster": "it left the cluster without saying so",
    "colocation group:members": "its group",
    "masked-probe-failure": "the probe said that it can't work there",
}
_KNOWN = re.compile("|".join(map(re.escape, _PLAINER)))
_STILL_TO_DO = re.compile(r"^after (?=\d+ s: )")


def plainly(text: str) -> str:
    """The same for somebody who has not learnt these words."""
    return _STILL_TO_DO.sub("still to do after ", _KNOWN.sub(lambda found: _PLAINER[found[0]], text))


def begun(clause: str, names: Container[str] = ()) -> str:
    """A clause as a sentence begins. An id keeps its letters: one of `names`, or a word that no language has."""
    first = re.split(r"[ ,:]", clause, maxsplit=1)[0]
    return clause if first in names or re.search(r"[-_./\d]", first) else clause[:1].upper() + clause[1:]
