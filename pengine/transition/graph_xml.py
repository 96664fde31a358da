"""Writes a graph as Pacemaker's `transition_graph` document."""

from __future__ import annotations

from ipc.text.xml_escaping import quote_xml_attribute
from pengine.graph import Action, Graph, Synapse


def graph_to_xml(graph: Graph) -> str:
    """Return a transition graph as XML text in Pacemaker's layout."""
    lines = [_header(graph)]
    by_id = {action.id: action for synapse in graph.synapses for action in synapse.actions}
    by_id.update((action.id, action) for action in graph.outside)
    for synapse in graph.synapses:
        _write_synapse(synapse, by_id, lines)
    lines.append("</transition_graph>\n")
    return "\n".join(lines)


def _header(graph: Graph) -> str:
    parts = [
        f"cluster-delay={quote_xml_attribute(graph.cluster_delay)}",
        f"fencing-timeout={quote_xml_attribute(graph.stonith_timeout)}",
        f'failed-stop-offset="{graph.failed_stop_offset}"',
        f'failed-start-offset="{graph.failed_start_offset}"',
    ]
    if graph.batch_limit:
        parts.append(f'batch-limit="{graph.batch_limit}"')
    parts.append(f'transition_id="{graph.transition_id}"')
    if graph.migration_limit > 0:
        parts.append(f'migration-limit="{graph.migration_limit}"')
    if graph.recheck_at is not None:
        parts.append(f'recheck-by="{graph.recheck_at}"')
    return f"<transition_graph {' '.join(parts)}>"


def _write_synapse(synapse: Synapse, by_id: dict[int, Action], lines: list[str]) -> None:
    priority = f' priority="{synapse.priority}"' if synapse.priority > 0 else ""
    lines.append(f'  <synapse id="{synapse.id}"{priority}>')
    lines.append("    <action_set>")
    for action in synapse.actions:
        _write_action(action, lines)
    lines.append("    </action_set>")
    inputs = [by_id[identifier] for identifier in synapse.inputs]
    if not inputs:
        lines.append("    <inputs/>")
    else:
        lines.append("    <inputs>")
        for action in inputs:
            lines.extend(("      <trigger>", f"        <{_element(action)}/>", "      </trigger>"))
        lines.append("    </inputs>")
    lines.append("  </synapse>")


def _element(action: Action) -> str:
    pairs: list[tuple[str, str | None]] = [
        ("id", str(action.id)),
        ("mode", action.mode),
        ("operation", action.task),
        ("operation_key", action.task_key),
        ("internal_operation_key", action.internal_key),
        ("on_node", action.node_name),
        ("on_node_uuid", action.node_uuid),
        ("router_node", action.router_node),
        ("shutdown-lock", None if action.shutdown_lock is None else str(action.shutdown_lock)),
    ]
    return action.kind + "".join(f" {name}={quote_xml_attribute(value)}" for name, value in pairs if value is not None)


def _write_action(action: Action, lines: list[str]) -> None:
    children: list[str] = []
    resource = action.resource
    if resource is not None:
        pairs: list[tuple[str, str | None]] = [
            ("id", resource.id),
            ("long-id", resource.long_id),
            ("class", resource.standard),
            ("provider", resource.provider),
            ("type", resource.type),
        ]
        text = "".join(f" {name}={quote_xml_attribute(value)}" for name, value in pairs if value)
        children.append(f"        <{resource.tag}{text}/>")
    if action.attributes is not None:
        text = "".join(f" {name}={quote_xml_attribute(value)}" for name, value in sorted(action.attributes.items()))
        if action.parameters:
            children.append(f"        <attributes{text}>")
            children.extend(
                f"          <param name={quote_xml_attribute(name)} value={quote_xml_attribute(value)}/>"
                for name, value in action.parameters
            )
            children.append("        </attributes>")
        else:
            children.append(f"        <attributes{text}/>")
    if action.downed is not None:
        children.append("        <downed>")
        children.extend(f"          <node id={quote_xml_attribute(node)}/>" for node in action.downed)
        children.append("        </downed>")
    if action.maintenance is not None:
        children.append("        <maintenance>")
        children.extend(
            f'          <node id={quote_xml_attribute(node)} node_in_maintenance="{value}"/>'
            for node, value in action.maintenance
        )
        children.append("        </maintenance>")
    lines.append(f"      <{_element(action)}>")
    lines.extend(children)
    lines.append(f"      </{action.kind}>")
