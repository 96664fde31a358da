"""What comes along when lines are copied from a web page, a PDF or somebody's terminal."""

import re

_PROMPT = re.compile(r"crm(\([^ ]*|[#>].*)|\[?[\w.\-]+@[\w.\-]+(:.*[#$])?|[\w.\-]+:[~/].*|[$>%]")
_OTHER_REMARKS = (";", "//", "/*", "<!--")
_OTHER_QUOTES = re.compile("^[\u2018-\u201f\u00ab\u00bb\u2033]|[\u201c-\u201f\u00ab\u00bb\u2033]$|&(quot|apos|#3[49]);")


def why_not_first(word: str) -> str:
    """What is in the way at the beginning of a line, to stand behind a refusal; empty: nothing of that kind."""
    if begins_other_remark(word):
        return ": a remark begins with #"
    if _PROMPT.fullmatch(word):
        return ": this is a prompt that was copied with the command; take it away, and the '>' before continued lines"
    return ""


def begins_other_remark(word: str) -> bool:
    """Whether remarks begin so in other languages."""
    return word.startswith(_OTHER_REMARKS)


def false_quote(value: str) -> str:
    """The sign around a value that looks like a quotation mark and is none here; empty: there is no such sign."""
    found = _OTHER_QUOTES.search(value)
    return "" if found is None else found[0]
