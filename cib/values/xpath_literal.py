"""Quotes untrusted text for safe use in an XPath expression."""


def literal(value: str) -> str:
    """Return `value` as an XPath string literal. XPath has no escapes, so mixed quotes require `concat()`."""
    if "'" not in value:
        return f"'{value}'"
    if '"' not in value:
        return f'"{value}"'
    return "concat('" + "', \"'\", '".join(value.split("'")) + "')"
