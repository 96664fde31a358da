"""Sets of names and values: `params`, `meta`, `utilization`, `attributes`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from cib.tree.xml import Element, add_element, children, new_element
from manage.language.build import Context, present, resolve
from manage.language.constraint_items import (
    TransformError,
    score_text,
)
from manage.language.kinds.rules import build_rule, parse_rule, read_rule, write_rule
from manage.language.objects import (
    AttributeSet,
    Pair,
)
from manage.language.pairs import can_be_written, fault_of, last_of_each
from manage.language.read import NotExpressible, only
from manage.language.secret_values import shown
from manage.language.syntax_tree import SyntaxTree, Token
from manage.language.transform import branches_of, checked_id, setting_of, tokens_of
from manage.language.write import Writer, quoted, score_word

KEYWORD_OF_SET = {
    "params_set": "params",
    "meta_set": "meta",
    "utilization_set": "utilization",
    "attributes_set": "attributes",
    "op_params_set": "op_params",
    "op_meta_set": "op_meta",
}


SET_TAGS = {
    "params": "instance_attributes",
    "attributes": "instance_attributes",
    "op_params": "instance_attributes",
    "meta": "meta_attributes",
    "op_meta": "meta_attributes",
    "utilization": "utilization",
    "property": "cluster_property_set",
    "rsc_defaults": "meta_attributes",
    "op_defaults": "meta_attributes",
}


KEYWORD_OF_TAG = {"instance_attributes": "params", "meta_attributes": "meta", "utilization": "utilization"}


def _parse_pair(token: Token) -> Pair:
    text = str(token)
    if token.type == "PAIR_REFERENCE":
        reference, _, name = text[1:].partition(":")
        return Pair(name, reference=reference)
    if token.type == "FLAG":
        return Pair(text)
    name, _, value = text.partition("=")
    if name.startswith("$") and ":" in name:
        identifier, _, name = name[1:].partition(":")
        return Pair(name, value, id=checked_id(token, identifier))
    return Pair(name, value)


def parse_pairs(keyword: str, tokens: Iterable[Token]) -> tuple[Pair, ...]:
    """The pairs that the words of a set are."""
    found: list[Pair] = []
    for token in tokens:
        pair = _parse_pair(token)
        if fault := fault_of(keyword, pair, found[-1] if found else None):
            raise TransformError(fault, token)
        found.append(pair)
    return last_of_each(found)


def pair_tokens(tree: SyntaxTree) -> list[Token]:
    return [token for child in branches_of(tree) if child.data == "pair" for token in tokens_of(child)]


def parse_set(keyword: str, tree: SyntaxTree) -> AttributeSet:
    if tree.data == "set_reference":
        return AttributeSet(keyword, reference=setting_of(tree, "ID_REFERENCE"))
    token = next(iter(tokens_of(tree, "ID_SETTING") + tokens_of(tree, "SET_ID")), None)
    identifier = ""
    if token is not None:
        identifier = checked_id(token, setting_of(tree, "ID_SETTING") or str(token).removesuffix(":"))
    score = tokens_of(tree, "SCORE")
    return AttributeSet(
        keyword,
        identifier,
        score=score_text(score[0], or_attribute=False) if score else "",
        rules=tuple(parse_rule(child) for child in branches_of(tree) if child.data in ("rule", "rule_reference")),
        pairs=parse_pairs(keyword, pair_tokens(tree)),
    )


def parse_keyword_set(tree: SyntaxTree) -> AttributeSet:
    return parse_set(KEYWORD_OF_SET[tree.data], branches_of(tree)[0])


def parse_bare_set(keyword: str, tree: SyntaxTree) -> AttributeSet:
    return AttributeSet(keyword, pairs=parse_pairs(keyword, (*tokens_of(tree, "OPTION"), *pair_tokens(tree))))


def parse_sets(tree: SyntaxTree, bare_keyword: str = "params") -> Iterator[AttributeSet]:
    for child in branches_of(tree):
        if child.data == "bare_set":
            yield parse_bare_set(bare_keyword, child)
        elif child.data in KEYWORD_OF_SET:
            yield parse_keyword_set(child)


def add_sets(parent: Element, sets: Iterable[AttributeSet], context: Context) -> None:
    for content in sets:
        parent.append(build_set(content, context))


def build_set(content: AttributeSet, context: Context) -> Element:
    tag = SET_TAGS[content.keyword]
    if content.reference:
        return new_element(tag, {"id-ref": resolve(content.reference, tag, content.keyword, context)})
    element = new_element(tag, present(id=content.id, score=content.score))
    for rule in content.rules:
        element.append(build_rule(rule, context))
    for pair in content.pairs:
        if pair.reference:
            resolve(pair.reference, "nvpair", content.keyword, context)
            add_element(element, "nvpair", present(id_ref=pair.reference, name=pair.name))
        else:
            attributes = present(id=pair.id, name=pair.name)
            if pair.value is not None:
                attributes["value"] = pair.value
            add_element(element, "nvpair", attributes)
    return element


def read_set(element: Element, keyword: str) -> AttributeSet:
    only(element, "id", "id-ref", "score", tags=("rule", "nvpair"))
    if "id-ref" in element.attrib:
        return AttributeSet(keyword, reference=element.get("id-ref", ""))
    rules = tuple(read_rule(child) for child in children(element) if child.tag == "rule")
    pairs = tuple(_read_pair(child) for child in children(element) if child.tag == "nvpair")
    if not can_be_written(keyword, pairs):
        raise NotExpressible("names without values, or the same name twice")
    return AttributeSet(keyword, element.get("id", ""), "", element.get("score", ""), rules, pairs)


def _read_pair(element: Element) -> Pair:
    only(element, "id", "id-ref", "name", "value")
    if "id-ref" in element.attrib:
        return Pair(element.get("name", ""), reference=element.get("id-ref", ""))
    if not element.get("name"):
        raise NotExpressible("nvpair without a name")
    return Pair(element.get("name", ""), element.get("value"), element.get("id", ""))


def read_sets(element: Element, keywords: dict[str, str] | None = None) -> tuple[AttributeSet, ...]:
    words = keywords or KEYWORD_OF_TAG
    return tuple(read_set(child, words[str(child.tag)]) for child in children(element) if child.tag in words)


def write_pair(writer: Writer, pair: Pair) -> str:
    if pair.reference:
        return f"@{pair.reference}" + (f":{pair.name}" if pair.name else "")
    if pair.value is None:
        return writer.style.name(pair.name)
    return writer.option(pair.name, shown(pair.name, pair.value, writer.obscure))


def write_set(writer: Writer, content: AttributeSet) -> str:
    return " ".join([writer.style.keyword(content.keyword), *_write_content(writer, content)]).rstrip()


def _write_content(writer: Writer, content: AttributeSet) -> list[str]:
    if content.reference:
        return [f"$id-ref={writer.style.reference(quoted(content.reference))}"]
    words = [writer.id_setting(content.id).strip()] if content.id in writer.referenced else []
    if content.score:
        words.append(writer.style.score(f"{score_word(content.score)}:"))
    words += [write_rule(writer, rule) for rule in content.rules]
    return words + [write_pair(writer, pair) for pair in content.pairs]
