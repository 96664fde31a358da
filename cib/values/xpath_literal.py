"""Somebody's text within an XPath expression, where it has to stay text."""


def literal(value: str) -> str:
    """A text as XPath has it, which knows no way to write a quote inside quotes of its kind."""
    if "'" not in value:
        return f"'{value}'"
    if '"' not in value:
        return f'"{value}"'
    return "concat('" + "', \"'\", '".join(value.split("'")) + "')"
