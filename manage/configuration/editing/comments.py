"""Comments on configuration objects: `#` lines in crm syntax, stored as XML comments.

As in crmsh, a new comment is stored at the start of its object's element, so that it is moved and deleted with the
object. XML comments above an element are also shown, and stay there until they are edited.
"""

from __future__ import annotations

from collections.abc import Sequence

from cib.tree.elements import Tree
from cib.tree.xml import Element, clone, is_comment, make_comment, parent_of, remove_element, text_of_comment
from manage.configuration.editing.sections import CONTAINERS, RESOURCES


def comment_lines(element: Element) -> tuple[str, ...]:
    """Return an object's comments as lines that start with `#`."""
    return _lines(comments_of(element))


def comments_of(element: Element) -> list[Element]:
    """Return the XML comments that belong to an object."""
    return [*comments_above(element), *_inside(element)]


def comment_lines_above(element: Element) -> tuple[str, ...]:
    """Return the comment lines that precede an object's element."""
    return _lines(comments_above(element))


def set_comments(document: Tree, element: Element, remarks: Sequence[str]) -> None:
    """Replace the comments of an object."""
    if comment_lines(element) == tuple(remarks):
        return
    for comment in comments_of(element):
        document.remove(comment)
    for remark in reversed(remarks):
        document.insert(element, make_comment(remark), 0)


def add_comments(document: Tree, element: Element, remarks: Sequence[str]) -> None:
    """Add comments to an object, skipping those that it already has."""
    known = comment_lines(element) if remarks else ()
    new = [remark for remark in remarks if remark not in known]
    if new:
        set_comments(document, element, (*known, *new))


def copy_inner_comments(document: Tree, old: Element, new: Element) -> None:
    """Copy the comments inside an object to the element that replaces it."""
    for comment in reversed(_inside(old)):
        document.insert(new, clone(comment), 0)


def copy_comments_above(document: Tree, element: Element, model: Element | None) -> None:
    """Replace the comments above `element` with those above `model`, an element of another document."""
    wanted = [] if model is None else [text_of_comment(comment) for comment in comments_above(model)]
    if [text_of_comment(comment) for comment in comments_above(element)] != wanted:
        for comment in comments_above(element):
            document.remove(comment)
        for text in wanted:
            document.insert_before(element, make_comment(text))


def comments_above(element: Element) -> list[Element]:
    """Return the XML comments directly above an element.

    Comments above the first child of a resource such as a group describe the group, so they are not returned for the
    child.
    """
    found: list[Element] = []
    before = element.getprevious()
    while before is not None and is_comment(before):
        found.insert(0, before)
        before = before.getprevious()
    parent = parent_of(element)
    is_of_parent = before is None and parent is not None and parent.tag in CONTAINERS
    return [] if is_of_parent else found


def _inside(element: Element) -> list[Element]:
    """Return the XML comments inside an element, excluding those that belong to its member resources.

    Comments before the first child belong to the element itself.
    """
    found: list[Element] = []
    waiting: list[Element] = []
    is_first = True
    for child in element:
        if is_comment(child):
            waiting.append(child)
            continue
        if is_first or child.tag not in RESOURCES:
            found += waiting
        if child.tag not in RESOURCES:
            found += _inside(child)
        waiting, is_first = [], False
    return found + waiting


def bare_line(line: str) -> str:
    """Return a line of a comment without surrounding whitespace, and without backslashes that would continue it."""
    return line[: len(line.replace("\\", " ").rstrip())].lstrip()


def split_comments(top: Element) -> Element:
    """Replace each multi-line comment in a detached element with one comment per line, and return the element."""
    for comment in [each for each in top.iter() if is_comment(each) and "\n" in text_of_comment(each)]:
        for line in filter(str.strip, text_of_comment(comment).split("\n")):
            comment.addprevious(make_comment(line))
        remove_element(comment)
    return top


def _lines(comments: list[Element]) -> tuple[str, ...]:
    lines = [bare_line(line) for comment in comments for line in text_of_comment(comment).split("\n")]
    return tuple(line if line.startswith("#") else f"# {line}" for line in lines if line)
