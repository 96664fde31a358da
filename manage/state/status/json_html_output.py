"""Renders the cluster status as JSON or as an HTML page."""

from __future__ import annotations

import html
import json

from msgspec import UNSET, Struct, UnsetType
from msgspec import to_builtins as plain

from manage.state.status.display_options import ShowOptions, shown_node, shown_resource
from manage.state.status.model import (
    BanView,
    ClusterStatus,
    FailureView,
    FencingView,
    HistoryView,
    NodeState,
    NodeView,
    PendingOperationView,
    ResourceView,
    StatusSummary,
    TicketView,
)
from manage.state.status.text import render_text
from pengine.explain.availability_types import Service


class NodeStatus(Struct, frozen=True, kw_only=True):
    """The status of a node."""

    name: str
    id: str
    kind: str
    """`cluster`, `remote` or `guest`."""
    online: bool
    standby: bool
    maintenance: bool
    pending: bool
    """Whether the node is still joining."""
    unclean: bool
    """Whether the node must be fenced."""
    shutdown: bool
    coordinator: bool
    """Whether the node is the DC."""
    health_colour: str
    """`green`, `yellow` or `red`."""
    feature_set: str
    state: NodeState
    host: str | UnsetType = UNSET
    """The node that hosts this guest node."""
    absent: str | UnsetType = UNSET
    """Why the cluster neither connects to this remote node nor fences it."""
    running: list[str]
    """The active resources."""
    attributes: dict[str, str]


class ResourceStatus(Struct, frozen=True):
    """The status of a resource. For a group, clone or bundle, read the roles and nodes of its `members`."""

    kind: str
    id: str
    agent: str
    role: str
    """`Started`, `Stopped`, `Promoted` or `Unpromoted`."""
    orphaned: bool
    blocked: bool
    managed: bool
    maintenance: bool
    failed: bool
    promotable: bool
    pending: str
    """The pending state, such as `Starting`. Empty if no such operation is pending."""
    target_role: str
    nodes: list[str]
    members: list[ResourceStatus] | UnsetType = UNSET


class Status(Struct, kw_only=True):
    """The cluster status. The command's arguments select the optional keys."""

    summary: StatusSummary
    nodes: list[NodeStatus] | UnsetType = UNSET
    resources: list[ResourceStatus] | UnsetType = UNSET
    failures: list[FailureView] | UnsetType = UNSET
    bans: list[BanView] | UnsetType = UNSET
    tickets: list[TicketView] | UnsetType = UNSET
    history: dict[str, list[HistoryView]] | UnsetType = UNSET
    """The operation history, by node."""
    services: list[Service]
    under_way: list[PendingOperationView]
    fencing: list[FencingView]
    notes: list[str]


def render_json(status: ClusterStatus, options: ShowOptions) -> str:
    """Render the status as a JSON object."""
    return json.dumps(plain(status_document(status, options)), indent=2, ensure_ascii=False) + "\n"


def status_document(status: ClusterStatus, options: ShowOptions) -> Status:
    """Return the parts of the status that `options` selects."""
    body = Status(
        summary=status.summary,
        services=status.services,
        under_way=status.under_way,
        fencing=status.fencing,
        notes=status.advice,
    )
    only = options.only_nodes
    if options.shows("nodes"):
        body.nodes = [_node(node) for node in status.nodes if shown_node(options, node)]
    if options.shows("resources"):
        shown = [each for each in status.resources if not each.internal and shown_resource(options, each)]
        body.resources = [_resource(each) for each in shown if only is None or _runs_on(each, only)]
    if options.shows("failures"):
        body.failures = [failure for failure in status.failures if only is None or failure.node in only]
    if options.shows("bans"):
        body.bans = status.bans
    if options.shows("tickets"):
        body.tickets = status.tickets
    if options.shows("operations") or options.shows("failcounts"):
        body.history = {node.name: views for node, views in status.history if shown_node(options, node)}
    return body


def _runs_on(resource: ResourceView, nodes: tuple[str, ...]) -> bool:
    return any(node.name in nodes for node in resource.running_on())


def _node(node: NodeView) -> NodeStatus:
    return NodeStatus(
        name=node.name,
        id=node.id,
        kind=node.kind,
        online=node.online,
        standby=node.standby,
        maintenance=node.maintenance,
        pending=node.pending,
        unclean=node.unclean,
        shutdown=node.shutdown,
        coordinator=node.coordinator,
        health_colour=node.health_colour,
        feature_set=node.feature_set,
        state=node.state,
        host=node.host or UNSET,
        absent=node.absent or UNSET,
        running=[resource.id for resource in node.running],
        attributes={attribute.name: attribute.value for attribute in node.attributes},
    )


def _resource(resource: ResourceView) -> ResourceStatus:
    return ResourceStatus(
        kind=resource.kind,
        id=resource.id,
        agent=resource.agent,
        role=resource.role,
        orphaned=resource.orphaned,
        blocked=resource.blocked,
        managed=resource.managed,
        maintenance=resource.maintenance,
        failed=resource.failed,
        promotable=resource.promotable,
        pending=resource.pending,
        target_role=resource.configured_target_role,
        nodes=[node.name for node in resource.nodes],
        members=[_resource(child) for child in resource.children] or UNSET,
    )


class HtmlOptions(Struct, frozen=True):
    """Options for the HTML page. `stylesheet` is the URL of an additional style sheet."""

    title: str = "Cluster Status"
    stylesheet: str = ""
    charset: str = "utf-8"


_PAGE = """<!DOCTYPE html>
<html lang="en">
  <head>
    <meta charset="{charset}"/>
    <title>{title}</title>
    <style>
      body {{ font-family: sans-serif; margin: 2em; }}
      h2 {{ font-size: 1.1em; }}
      .online {{ color: green; }} .offline, .failed {{ color: #c00; font-weight: bold; }}
    </style>{stylesheet}
  </head>
  <body>
{body}
  </body>
</html>
"""


def render_html(status: ClusterStatus, options: ShowOptions, page: HtmlOptions | None = None) -> str:
    """Render the status as an HTML page with the same sections as the text output."""
    return text_as_html(render_text(status, options), page or HtmlOptions())


def text_as_html(text: str, chosen: HtmlOptions) -> str:
    """Convert a tool's text output to an HTML page, with headings and nested lists."""
    out: list[str] = []
    depth = 0
    for line in [*text.split("\n"), ""]:
        level = (len(line) - len(line.lstrip())) // 2 if line.lstrip().startswith("* ") else 0
        while depth > level:
            out.append("    " * depth + "</ul>")
            depth -= 1
        while depth < level:
            depth += 1
            out.append("    " * depth + "<ul>")
        if level:
            out.append("    " * level + f"  <li>{_marked(line.strip()[2:])}</li>")
        elif line.strip():
            tag = "h2" if line.endswith(":") else "p"
            out.append(f"    <{tag}>{html.escape(line.strip().rstrip(':'))}</{tag}>")
    link = f'\n    <link rel="stylesheet" href="{html.escape(chosen.stylesheet)}"/>' if chosen.stylesheet else ""
    return _PAGE.format(
        title=html.escape(chosen.title), charset=html.escape(chosen.charset), stylesheet=link, body="\n".join(out)
    )  # fmt: skip


def _marked(text: str) -> str:
    escaped = html.escape(text.replace("\t", " "))
    if text.startswith(("Online:", "GuestOnline:", "RemoteOnline:")):
        return f'<span class="online">{escaped}</span>'
    if text.startswith("OFFLINE") or "FAILED" in text or "UNCLEAN" in text:
        return f'<span class="offline">{escaped}</span>'
    return escaped
