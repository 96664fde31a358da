"""Detect copy-and-paste artefacts: shell prompts, other languages' comments and typographic quotes."""

import re

_PROMPT = re.compile(r"crm(\([^ ]*|[#>].*)|\[?[\w.\-]+@[\w.\-]+(:.*[#$])?|[\w.\-]+:[~/].*|[$>%]")
_FOREIGN_COMMENTS = (";", "//", "/*", "<!--")
_OTHER_QUOTES = re.compile("^[\u2018-\u201f\u00ab\u00bb\u2033]|[\u201c-\u201f\u00ab\u00bb\u2033]$|&(quot|apos|#3[49]);")


def line_start_hint(word: str) -> str:
    """Return a hint to append to a syntax error if a pasted line starts with a prompt or a comment marker such as `//`.

    Otherwise return an empty string.
    """
    if starts_foreign_comment(word):
        return ": a comment must start with #"
    if _PROMPT.fullmatch(word):
        return ": this looks like a copied prompt; remove it, and any '>' before continuation lines"
    return ""


def starts_foreign_comment(word: str) -> bool:
    """Return whether a word starts with another language's comment marker, such as `//`."""
    return word.startswith(_FOREIGN_COMMENTS)


def typographic_quote(value: str) -> str:
    """Return the typographic quote or HTML quote entity in a value, or an empty string."""
    found = _OTHER_QUOTES.search(value)
    return "" if found is None else found[0]
