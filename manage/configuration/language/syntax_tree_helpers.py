"""Helpers that extract tokens and values from a syntax tree."""

from __future__ import annotations

import re

from manage.configuration.language.constraint_parsing import TransformError, canonical_role
from manage.configuration.language.syntax_tree import SyntaxTree, Token

XML_NAME = re.compile(r"[A-Za-z_][\w.\-]*$")


def tokens_of(tree: SyntaxTree, name: str = "") -> list[Token]:
    """Return the tokens among a syntax tree's direct children. If `name` is given, return only tokens of that type."""
    return [child for child in tree.children if isinstance(child, Token) and name in ("", child.type)]


def branches_of(tree: SyntaxTree) -> list[SyntaxTree]:
    """Return a tree's direct subtrees."""
    return [child for child in tree.children if isinstance(child, SyntaxTree)]


def text_of(tree: SyntaxTree, name: str) -> str:
    """Return the text of the first token of type `name` in a syntax tree, or an empty string."""
    for child in tree.children:
        if isinstance(child, Token) and child.type == name:
            return str(child)
    return ""


def setting_of(tree: SyntaxTree, name: str) -> str:
    """Find the first token of type `name` in a syntax tree, and return the part after its `=`."""
    return text_of(tree, name).partition("=")[2]


def checked_id(token: Token, text: str) -> str:
    """Return `text` if it is a valid ID. Otherwise raise TransformError at `token`."""
    if not XML_NAME.match(text):
        raise TransformError(
            f"'{text}' cannot be an id: it must begin with a letter or '_' and contain only letters, "
            "digits, '.', '-' and '_'",
            token,
        )
    return text


def option_of(token: Token) -> tuple[str, str]:
    """Split a `NAME=VALUE` token into its name and value."""
    name, _, value = token.partition("=")
    return name, value


def role_of(tree: SyntaxTree) -> str:
    """Return the value of `role=`, or an empty string. Raises TransformError for an unknown role."""
    roles = tokens_of(tree, "ROLE_SETTING")
    return canonical_role(roles[0], roles[0].partition("=")[2]) if roles else ""
