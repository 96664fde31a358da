"""The crm syntax of attribute sets: `params`, `meta`, `utilization` and `attributes`."""

from __future__ import annotations

from collections.abc import Iterable

from cib.tree.xml import Element, add_element, new_element
from ipc.access.secret_masking import shown
from manage.configuration.language.constraint_parsing import TransformError, score_text
from manage.configuration.language.name_value_pairs import can_be_written, last_of_each, pair_error
from manage.configuration.language.object_types.converter_interface import Kind
from manage.configuration.language.object_types.rules import RULE
from manage.configuration.language.parsed_objects import AttributeSet, Pair
from manage.configuration.language.quoting_and_highlighting import Writer, quoted, score_word
from manage.configuration.language.syntax_tree import SyntaxTree, Token
from manage.configuration.language.syntax_tree_helpers import branches_of, checked_id, setting_of, tokens_of
from manage.configuration.language.xml_building import Context, nonempty_attributes, resolve
from manage.configuration.language.xml_reading import NotExpressible, require_only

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


def _parse_pair(token: Token) -> Pair:
    text = str(token)
    if token.type == "PAIR_REFERENCE":
        reference, _, name = text[1:].partition(":")
        return Pair(name, reference=reference)
    name, value = (text, None) if token.type == "FLAG" else text.partition("=")[::2]
    if name.startswith("$") and ":" in name:
        identifier, _, name = name[1:].partition(":")
        return Pair(name, value, id=checked_id(token, identifier))
    return Pair(name, value)


def parse_pairs(keyword: str, tokens: Iterable[Token]) -> tuple[Pair, ...]:
    """Parse the tokens of an attribute set into name/value pairs. Raises TransformError."""
    found: list[Pair] = []
    for token in tokens:
        pair = _parse_pair(token)
        if fault := pair_error(keyword, pair, found[-1] if found else None):
            raise TransformError(fault, token)
        found.append(pair)
    return last_of_each(found)


def pair_tokens(tree: SyntaxTree) -> list[Token]:
    return [token for child in branches_of(tree) if child.data == "pair" for token in tokens_of(child)]


def _read_pair(element: Element) -> Pair:
    require_only(element, "id", "id-ref", "name", "value")
    if "id-ref" in element.attrib:
        return Pair(element.get("name", ""), reference=element.get("id-ref", ""))
    if not element.get("name"):
        raise NotExpressible("nvpair without a name")
    return Pair(element.get("name", ""), element.get("value"), element.get("id", ""))


def write_pair(writer: Writer, pair: Pair) -> str:
    if pair.reference:
        return f"@{pair.reference}" + (f":{pair.name}" if pair.name else "")
    name = f"${pair.id}:{pair.name}" if pair.id in writer.referenced else pair.name
    if pair.value is None:
        return writer.style.name(name)
    return writer.option(name, shown(pair.name, pair.value, writer.obscure))


class Sets(Kind[AttributeSet]):
    """Converts the attribute sets of one keyword, such as `params`, between crm syntax and XML."""

    type = AttributeSet

    def __init__(self, keyword: str, *symbols: str) -> None:
        self._keyword, self.symbols, self.tags = keyword, symbols, (SET_TAGS[keyword],)

    def parse(self, tree: SyntaxTree) -> AttributeSet:
        keyword = self._keyword
        if tree.data == "bare_set":
            return AttributeSet(keyword, pairs=parse_pairs(keyword, (*tokens_of(tree, "OPTION"), *pair_tokens(tree))))
        tree = branches_of(tree)[0]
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
            rules=tuple(RULE.parse(child) for child in branches_of(tree) if child.data in RULE.symbols),
            pairs=parse_pairs(keyword, pair_tokens(tree)),
        )

    def build(self, thing: AttributeSet, context: Context) -> Element:
        tag = SET_TAGS[thing.keyword]
        if thing.reference:
            return new_element(tag, {"id-ref": resolve(thing.reference, tag, thing.keyword, context)})
        element = new_element(tag, nonempty_attributes(id=thing.id, score=thing.score))
        for rule in thing.rules:
            element.append(RULE.build(rule, context))
        for pair in thing.pairs:
            if pair.reference:
                resolve(pair.reference, "nvpair", thing.keyword, context)
                add_element(element, "nvpair", nonempty_attributes(id_ref=pair.reference, name=pair.name))
            else:
                attributes = nonempty_attributes(id=pair.id, name=pair.name)
                if pair.value is not None:
                    attributes["value"] = pair.value
                add_element(element, "nvpair", attributes)
        return element

    def read(self, element: Element) -> AttributeSet:
        require_only(element, "id", "id-ref", "score", tags=("rule", "nvpair"))
        if "id-ref" in element.attrib:
            return AttributeSet(self._keyword, reference=element.get("id-ref", ""))
        rules = tuple(RULE.read(child) for child in element if child.tag == "rule")
        pairs = tuple(_read_pair(child) for child in element if child.tag == "nvpair")
        if not can_be_written(self._keyword, pairs):
            raise NotExpressible(
                "crm syntax cannot express this attribute set: it has names without values, or the same name twice"
            )
        return AttributeSet(self._keyword, element.get("id", ""), "", element.get("score", ""), rules, pairs)

    def write(self, writer: Writer, thing: AttributeSet) -> list[str]:
        words = [writer.style.keyword(thing.keyword)]
        if thing.reference:
            return [f"{words[0]} $id-ref={writer.style.reference(quoted(thing.reference))}"]
        if thing.id in writer.referenced:
            words.append(writer.id_setting(thing.id).strip())
        if thing.score:
            words.append(writer.style.score(f"{score_word(thing.score)}:"))
        for rule in thing.rules:
            words += RULE.write(writer, rule)
        words += [write_pair(writer, pair) for pair in thing.pairs]
        return [" ".join(words).rstrip()]


PARAMS = Sets("params", "params_set", "bare_set")
ATTRIBUTES = Sets("attributes", "attributes_set", "bare_set")
META = Sets("meta", "meta_set")
UTILIZATION = Sets("utilization", "utilization_set")
