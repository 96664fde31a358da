"""Escape text for XML.

`xml.sax.saxutils` does the same, but importing it would load an HTTP client into every agent and tool.
"""

_IN_TEXT = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;"})
_IN_ATTRIBUTE = str.maketrans(
    {"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "\n": "&#10;", "\r": "&#13;", "\t": "&#9;"}
)


def escape_xml_text(text: str) -> str:
    """Escape a string for use as XML element content."""
    return text.translate(_IN_TEXT)


def quote_xml_attribute(value: str) -> str:
    """Escape a string and enclose it in quotes for use as an XML attribute value."""
    return f'"{value.translate(_IN_ATTRIBUTE)}"'
