"""ACL marks (read, write, deny) on CIB elements, and the inheritance of rights from ancestors."""

from __future__ import annotations

from enum import IntFlag
from typing import NamedTuple

from cib.tree.xml import Element


class Mark(IntFlag):
    """The kinds of ACL permission that match an element. Several can match at once."""

    READ = 1
    WRITE = 2
    DENY = 4


type Marks = dict[Element, Mark]


class Rights(NamedTuple):
    """Whether a user may read and write an element."""

    read: bool
    write: bool

    def exceed(self, others: Rights) -> bool:
        """Return whether these rights allow something that `others` does not."""
        return (self.read and not others.read) or (self.write and not others.write)


NOTHING = Rights(read=False, write=False)


def rights_by(mark: Mark | None, inherited: Rights) -> Rights:
    """Return the read and write rights to an element.

    `mark` holds the kinds of ACL permission that match the element, and `inherited` the rights to its parent.
    """
    if mark is None:
        return inherited
    if Mark.DENY in mark:
        return NOTHING
    return Rights(read=True, write=Mark.WRITE in mark or inherited.write)


def rights_in(marks: Marks, element: Element) -> Rights:
    """Return the read and write rights to an element, from the ACL permissions that match it and its ancestors."""
    rights = NOTHING
    for step in (*reversed(list(element.iterancestors())), element):
        rights = rights_by(marks.get(step), rights)
    return rights
