"""The crm syntax of rules and expressions in location constraints and attribute sets."""

from __future__ import annotations

import re

from cib.tree.xml import Element, add_element, children, new_element
from manage.configuration.language.constraint_parsing import TransformError, is_score_word, score_text
from manage.configuration.language.object_types.converter_interface import Kind
from manage.configuration.language.parsed_objects import AttributeExpression, DateExpression, Expression, Rule
from manage.configuration.language.quoting_and_highlighting import Writer, quoted, quoted_word, score_word
from manage.configuration.language.syntax_tree import SyntaxTree, Token
from manage.configuration.language.syntax_tree_helpers import (
    branches_of,
    checked_id,
    option_of,
    role_of,
    setting_of,
    tokens_of,
)
from manage.configuration.language.xml_building import Context, nonempty_attributes, resolve
from manage.configuration.language.xml_reading import NotExpressible, check_role, require_only

_COMPARISON_TYPES = ("", "string", "number", "version", "integer")


_NUMBER = re.compile(r"\s*[+-]?\.?\d")


class _Rules(Kind[Rule]):
    type, symbols, tags = Rule, ("rule", "rule_reference"), ("rule",)

    def parse(self, tree: SyntaxTree) -> Rule:
        if tree.data == "rule_reference":
            return Rule(reference=setting_of(tree, "ID_REFERENCE"))
        operators = tokens_of(tree, "AND") + tokens_of(tree, "OR")
        names = {str(operator).lower() for operator in operators}
        if len(names) > 1:
            odd = tokens_of(tree, "OR")[0]
            raise TransformError("'and' and 'or' cannot be mixed in one rule: write two rules", odd)
        score, attribute = "", ""
        if scores := tokens_of(tree, "SCORE"):
            score = score_text(scores[0], or_attribute=True)
            if not is_score_word(score):
                score, attribute = "", score
        return Rule(
            id=checked_id(tokens_of(tree, "ID_SETTING")[0], setting_of(tree, "ID_SETTING"))
            if tokens_of(tree, "ID_SETTING")
            else "",
            role=role_of(tree),
            score=score,
            score_attribute=attribute,
            boolean_op=names.pop() if names else "",
            expressions=tuple(_parse_expression(child) for child in branches_of(tree)),
        )

    def build(self, thing: Rule, context: Context) -> Element:
        if thing.reference:
            return new_element("rule", {"id-ref": resolve(thing.reference, "rule", "rule", context)})
        attributes = nonempty_attributes(id=thing.id, role=thing.role)
        if thing.score_attribute:
            attributes["score-attribute"] = thing.score_attribute
        else:
            attributes["score"] = thing.score or "INFINITY"
        if thing.boolean_op == "or":
            attributes["boolean-op"] = "or"
        element = new_element("rule", attributes)
        for expression in thing.expressions:
            _add_expression(element, expression)
        return element

    def read(self, element: Element) -> Rule:
        check_role(element)
        names = ("id", "id-ref", "role", "score", "score-attribute", "boolean-op")
        require_only(element, *names, tags=("expression", "date_expression"))
        if "id-ref" in element.attrib:
            return Rule(reference=element.get("id-ref", ""))
        expressions = tuple(_read_expression(child) for child in children(element))
        if not expressions:
            raise NotExpressible("rule without an expression")
        if is_score_word(element.get("score-attribute", "")):
            raise NotExpressible("the name of the score attribute would be read as a score")
        return Rule(
            element.get("id", ""),
            "",
            element.get("role", ""),
            element.get("score", ""),
            element.get("score-attribute", ""),
            element.get("boolean-op", ""),
            expressions,
        )

    def write(self, writer: Writer, thing: Rule) -> list[str]:
        keyword = writer.style.keyword("rule")
        if thing.reference:
            return [f"{keyword} $id-ref={writer.style.reference(quoted(thing.reference))}"]
        words = [keyword]
        if thing.id in writer.referenced:
            words.append(writer.id_setting(thing.id).strip())
        if thing.role:
            words.append(f"$role={quoted(thing.role)}")
        if thing.score_attribute:
            words.append(writer.style.score(f"{thing.score_attribute}:"))
        elif thing.score and thing.score != "INFINITY":
            words.append(writer.style.score(f"{score_word(thing.score)}:"))
        operator = writer.style.keyword(thing.boolean_op or "and")
        words.append(f" {operator} ".join(_write_expression(writer, expression) for expression in thing.expressions))
        return [" ".join(words)]


RULE = _Rules()


def _parse_expression(tree: SyntaxTree) -> Expression:
    words = [str(token) for token in tokens_of(tree)]
    match tree.data:
        case "unary":
            return AttributeExpression(words[0].lower(), words[1])
        case "comparison":
            return _comparison(*words)
        case "date_comparison":
            operation = words[1].lower()
            return DateExpression("lt", end=words[2]) if operation == "lt" else DateExpression("gt", start=words[2])
        case "date_in":
            return _date_in(tree)
        case _:
            return DateExpression("date_spec", spans=_spans(tokens_of(tree, "SPAN"), ()))


def _comparison(attribute: str, comparison: str, value: str) -> AttributeExpression:
    kind, _, operation = comparison.lower().rpartition(":")
    source = re.match(r"(param|meta)\{(.*)\}$", value)
    if source:
        return AttributeExpression(operation, attribute, source.group(2), kind, source.group(1))
    return AttributeExpression(operation, attribute, value, kind)


def _spans(tokens: list[Token], skipped: tuple[str, ...]) -> tuple[tuple[str, str], ...]:
    spans = []
    for token in tokens:
        name, value = option_of(token)
        if name in ("start", "end") and name not in skipped:
            raise TransformError(f"'{name}=' is not allowed in 'date spec': use 'date in'", token)
        if name not in skipped:
            spans.append((name, value))
    return tuple(spans)


def _date_in(tree: SyntaxTree) -> DateExpression:
    tokens = tokens_of(tree, "SPAN")
    given = dict(option_of(token) for token in tokens)
    spans = _spans(tokens, ("start", "end"))
    if "start" not in given and not ("end" in given and spans):
        raise TransformError("'date in' needs start=", tokens[0])
    if "end" not in given and not spans:
        raise TransformError("'date in' needs end= or a duration such as hours=8", tokens[-1])
    return DateExpression("in_range", given.get("start", ""), given.get("end", ""), spans)


def _add_expression(parent: Element, expression: Expression) -> None:
    if isinstance(expression, AttributeExpression):
        add_element(
            parent,
            "expression",
            nonempty_attributes(
                id=expression.id,
                operation=expression.operation,
                attribute=expression.attribute,
                type=expression.type,
                value_source=expression.value_source,
            )
            | ({} if expression.value is None else {"value": expression.value}),
        )
        return
    element = add_element(
        parent,
        "date_expression",
        nonempty_attributes(
            id=expression.id, operation=expression.operation, start=expression.start, end=expression.end
        ),
    )
    if expression.spans:
        tag = "date_spec" if expression.operation == "date_spec" else "duration"
        add_element(element, tag, nonempty_attributes(id=expression.spans_id) | dict(expression.spans))


def _read_expression(element: Element) -> Expression:
    if element.tag == "date_expression":
        return _read_date_expression(element)
    require_only(element, "id", "attribute", "operation", "type", "value", "value-source")
    kind, source = element.get("type", ""), element.get("value-source", "")
    operation = element.get("operation", "")
    unary = operation in ("defined", "not_defined")
    if (
        kind not in _COMPARISON_TYPES
        or source == "literal"
        or (unary and (kind or source or "value" in element.attrib))
    ):
        raise NotExpressible("expression")
    if not unary and "value" not in element.attrib:
        raise NotExpressible("expression without a value")
    return AttributeExpression(
        operation, element.get("attribute", ""), element.get("value"), kind, source, element.get("id", "")
    )


def _read_date_expression(element: Element) -> DateExpression:
    require_only(element, "id", "operation", "start", "end", tags=("duration", "date_spec"))
    operation, inner = element.get("operation", "in_range"), children(element)
    if len(inner) > 1 or operation not in ("lt", "gt", "in_range", "date_spec"):
        raise NotExpressible("date_expression")
    spans: tuple[tuple[str, str], ...] = ()
    spans_id = ""
    if inner:
        require_only(inner[0], *inner[0].attrib)
        spans_id = inner[0].get("id", "")
        spans = tuple((name, value) for name, value in inner[0].items() if name != "id")
        if inner[0].tag != ("date_spec" if operation == "date_spec" else "duration") or "id-ref" in dict(spans):
            raise NotExpressible("date_expression")
    start, end = element.get("start", ""), element.get("end", "")
    complete = {
        "lt": bool(end and not start and not spans),
        "gt": bool(start and not end and not spans),
        "in_range": bool((start and (end or spans)) or (end and spans)),
        "date_spec": bool(spans and not start and not end),
    }
    if not complete[operation]:
        raise NotExpressible("date_expression")
    return DateExpression(operation, start, end, spans, element.get("id", ""), spans_id)


def _write_expression(writer: Writer, expression: Expression) -> str:
    if isinstance(expression, AttributeExpression):
        if expression.value is None:
            return f"{expression.operation} {quoted_word(expression.attribute)}"
        # Non-numeric values are compared as strings anyway, so only numbers need the `string:` prefix.
        is_plain = expression.type == "string" and not _NUMBER.match(expression.value or "")
        kind = f"{expression.type}:" if expression.type and not is_plain else ""
        value = quoted_word(expression.value)
        if expression.value_source:
            value = quoted_word(f"{expression.value_source}{{{expression.value}}}")
        return f"{quoted_word(expression.attribute)} {kind}{expression.operation} {value}"
    match expression.operation:
        case "lt":
            return f"date lt {quoted(expression.end)}"
        case "gt":
            return f"date gt {quoted(expression.start)}"
        case operation:
            given = [("start", expression.start), ("end", expression.end), *expression.spans]
            spans = " ".join(writer.option(name, value) for name, value in given if value)
            return f"date {'spec' if operation == 'date_spec' else 'in'} {spans}"
