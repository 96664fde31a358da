"""Renders the cluster status as JSON or as an HTML page."""

from __future__ import annotations

import html
import json

from msgspec import Struct
from msgspec import to_builtins as plain

from manage.status.display_options import ShowOptions, shown_node, shown_resource
from manage.status.model import ClusterStatus, NodeView, ResourceView
from manage.status.text import render_text


def render_json(status: ClusterStatus, options: ShowOptions) -> str:
    """Render the status as a JSON object whose keys are the field names of the model."""
    body: dict[str, object] = {"summary": plain(status.summary)}
    only = options.only_nodes
    if options.shows("nodes"):
        body["nodes"] = [_node(node) for node in status.nodes if shown_node(options, node)]
    if options.shows("resources"):
        shown = [each for each in status.resources if not each.internal and shown_resource(options, each)]
        body["resources"] = [_resource(each) for each in shown if only is None or _runs_on(each, only)]
    if options.shows("failures"):
        body["failures"] = [plain(failure) for failure in status.failures if only is None or failure.node in only]
    if options.shows("bans"):
        body["bans"] = [plain(ban) for ban in status.bans]
    if options.shows("tickets"):
        body["tickets"] = [plain(ticket) for ticket in status.tickets]
    if options.shows("operations") or options.shows("failcounts"):
        body["history"] = {
            node.name: [plain(view) for view in views] for node, views in status.history if shown_node(options, node)
        }
    body["services"] = plain(status.services)
    body["under_way"] = [plain(operation) for operation in status.under_way]
    body["fencing"] = [plain(record) for record in status.fencing]
    body["notes"] = status.advice
    return json.dumps(body, indent=2, ensure_ascii=False) + "\n"


def _runs_on(resource: ResourceView, nodes: tuple[str, ...]) -> bool:
    return any(node.name in nodes for node in resource.running_on())


def _node(node: NodeView) -> dict[str, object]:
    body: dict[str, object] = {
        name: getattr(node, name)
        for name in ("name", "id", "kind", "online", "standby", "maintenance", "pending", "unclean", "shutdown",
                     "coordinator", "health_colour", "feature_set")
    }  # fmt: skip
    body["state"] = node.state
    body |= {name: value for name in ("host", "absent") if (value := getattr(node, name))}
    body["running"] = [resource.id for resource in node.running]
    body["attributes"] = {attribute.name: attribute.value for attribute in node.attributes}
    return body


def _resource(resource: ResourceView) -> dict[str, object]:
    body: dict[str, object] = {
        name: getattr(resource, name)
        for name in ("kind", "id", "agent", "role", "orphaned", "blocked", "managed", "maintenance", "failed",
                     "promotable", "pending")
    }  # fmt: skip
    body["target_role"] = resource.configured_target_role
    body["nodes"] = [node.name for node in resource.nodes]
    if resource.children:
        body["members"] = [_resource(child) for child in resource.children]
    return body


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
    chosen = page or HtmlOptions()
    out: list[str] = []
    depth = 0
    for line in [*render_text(status, options).splitlines(), ""]:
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
