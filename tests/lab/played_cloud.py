"""A mock of the AWS, Google Cloud and Azure APIs that the cloud agents use. It runs on the lab's client.

usage: played_cloud.py DIRECTORY n1=ADDRESS n2=ADDRESS

Inside the lab's network, it serves the metadata address and the API host names, and routes the virtual IPs. It controls
the nodes through the lab's power switch in DIRECTORY.
"""

import json
import os
import re
import socket
import ssl
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

METADATA = "169.254.169.254"
HOSTS = ("ec2.eu-central-1.amazonaws.com", "www.googleapis.com", "management.azure.com")
INSTANCES = {"n1": "i-0a1a1a1a1a1a1a1a1", "n2": "i-0b2b2b2b2b2b2b2b2"}
ZONES = {"n1": "europe-west1-b", "n2": "europe-west1-c"}
MACHINES = {"n1": "vm-1", "n2": "vm-2"}
TABLE = "rtb-0c3c3c3c3c3c3c3c3"
OVERLAY = "192.0.2.10"
"""The overlay IP address, which has an entry in the AWS route table from the start."""
FRONTEND, PROBE = "172.16.20.100", 62500
"""The frontend address and health probe port of the Azure load balancer."""
TOKEN = "played"
EVENTS, BEGUN = "scheduled-events", "begun-events"
"""The files for Azure scheduled events: those that the test schedules, and those that the nodes have approved."""
_GOOGLE_METHODS = {
    "routes": {"list": "GET global/routes", "insert": "POST global/routes", "get": "GET global/routes/{route}",
               "delete": "DELETE global/routes/{route}"},
    "globalOperations": {"get": "GET global/operations/{operation}"},
    "zoneOperations": {"get": "GET zones/{zone}/operations/{operation}", "list": "GET zones/{zone}/operations"},
    "instances": {"list": "GET zones/{zone}/instances", "get": "GET zones/{zone}/instances/{instance}",
                  "reset": "POST zones/{zone}/instances/{instance}/reset"},
}  # fmt: skip
Answer = str | dict | None
"""A response body, or None for HTTP 404."""


class Cloud:
    def __init__(self, directory: Path, addresses: dict[str, str]) -> None:
        self.directory = directory
        self.addresses = addresses
        self.overlay_at = "n2"
        self.routes: dict[str, dict] = {}

    def power(self, action: str, node: str) -> bool:
        """Send an action to the power switch. For `status`, return whether the node is on."""
        with socket.socket(socket.AF_UNIX) as switch:
            switch.connect(str(self.directory / "power"))
            switch.sendall(f"{action} {node}\n".encode())
            return switch.makefile().readline().strip() == "ok on"

    def route(self, address: str, node: str) -> None:
        """Route an address to a node regardless of ARP, or make it unreachable if `node` is empty."""
        way = [address, "via", self.addresses[node]] if node else ["unreachable", address]
        subprocess.run(["ip", "route", "replace", *way], check=True)

    def balance(self) -> None:
        while True:
            self.route(FRONTEND, next((node for node in self.addresses if self._answers(node)), ""))
            time.sleep(1)

    def _answers(self, node: str) -> bool:
        with socket.socket() as probe:
            probe.settimeout(1)
            return probe.connect_ex((self.addresses[node], PROBE)) == 0

    def metadata(self, node: str, path: str, body: str) -> Answer:
        if path == "/metadata/scheduledevents":
            if body:
                (self.directory / BEGUN).write_text(body)
            return json.loads((self.directory / EVENTS).read_text())
        if re.fullmatch(r"/latest/meta-data/network/interfaces/macs/[\w:]+/interface-id", path):
            return f"eni-{node}"
        token = {"access_token": TOKEN, "expires_in": 3600, "token_type": "Bearer"}
        keys = {"AccessKeyId": TOKEN, "SecretAccessKey": TOKEN, "Token": TOKEN, "Expiration": "2099-01-01T00:00:00Z"}
        group = {"resourceGroupName": "shop", "subscriptionId": "00000000-0000-0000-0000-000000000001"}
        google = "/computeMetadata/v1/"
        return {
            "/latest/api/token": TOKEN,
            "/latest/meta-data/instance-id": INSTANCES[node],
            "/latest/meta-data/iam/security-credentials/": "cluster",
            "/latest/meta-data/iam/security-credentials/cluster": keys,
            "/": "computeMetadata/",
            f"{google}project/project-id": "shop-123456",
            f"{google}instance/name": node,
            f"{google}instance/zone": f"projects/1/zones/{ZONES[node]}",
            f"{google}instance/service-accounts/default/": {"email": "default", "scopes": []},
            f"{google}instance/service-accounts/default/token": token,
            "/metadata/instance": {"compute": {"name": MACHINES[node], **group}},
            "/metadata/identity/oauth2/token": {**token, "expires_on": "4000000000", "resource": "played"},
        }.get(path)

    def amazon(self, body: str) -> Answer:
        asked = dict(parse_qsl(body))
        action, found = asked["Action"], ""
        nodes = [node for node, instance in INSTANCES.items() if instance in asked.values()]
        if action == "DescribeInstances":
            for node in nodes or INSTANCES:
                state = "running" if self.power("status", node) else "stopped"
                found += f"<item><instanceId>{INSTANCES[node]}</instanceId>"
                found += f"<instanceState><name>{state}</name></instanceState></item>"
            found = f"<reservationSet><item><instancesSet>{found}</instancesSet></item></reservationSet>"
        elif action in ("StopInstances", "StartInstances"):
            self.power("off" if action == "StopInstances" else "on", *nodes)
        elif action == "DescribeRouteTables" and TABLE in asked.values():
            found = f"<destinationCidrBlock>{OVERLAY}/32</destinationCidrBlock>"
            found += f"<instanceId>{INSTANCES[self.overlay_at]}</instanceId>"
            found = f"<routeTableSet><item><routeSet><item>{found}</item></routeSet></item></routeTableSet>"
        elif action == "ReplaceRoute" and {TABLE, f"{OVERLAY}/32"} <= set(asked.values()):
            self.overlay_at = asked["NetworkInterfaceId"].removeprefix("eni-")
            self.route(OVERLAY, self.overlay_at)
        else:
            return None
        return f"<{action}Response>{found}</{action}Response>"

    def google(self, method: str, path: str, body: str) -> Answer:
        done = {"name": "operation", "status": "DONE"}
        match method, path.split("/")[5:]:
            case "GET", ["v1", "rest"]:
                return _discovery()
            case "GET", ["global", "routes"] | ["zones", _, "operations"]:
                return {}  # the agent is searching for conflicting entries
            case "GET", [*_, "operations", _]:
                return done
            case "GET", ["global", "routes", name]:
                return self.routes.get(name)
            case "DELETE", ["global", "routes", name] if name in self.routes:
                self.route(self.routes.pop(name)["destRange"], "")
                return done
            case "POST", ["global", "routes"] if re.fullmatch(r"[a-z][-a-z0-9]*", json.loads(body)["name"]):
                route = self.routes[json.loads(body)["name"]] = json.loads(body)
                self.route(route["destRange"], route["nextHopInstance"].rpartition("/")[2])
                return done
            case "GET", ["zones", zone, "instances"]:
                return {"items": [self._instance(node) for node in ZONES if ZONES[node] == zone]}
            case "GET", ["zones", zone, "instances", node] if ZONES.get(node) == zone:
                return self._instance(node)
            case "POST", ["zones", zone, "instances", node, "reset"] if ZONES.get(node) == zone:
                self.power("reboot", node)
                return done
        return None

    def _instance(self, node: str) -> dict:
        return {"id": node[1:], "name": node, "status": "RUNNING" if self.power("status", node) else "TERMINATED"}

    def microsoft(self, path: str) -> Answer:
        nodes = {machine: node for node, machine in MACHINES.items()}
        match path.split("/")[7:]:
            case ["virtualMachines"]:
                return {"value": [{"name": machine, "location": "westeurope"} for machine in nodes]}
            case ["virtualMachines", machine] if machine in nodes:
                state = "running" if self.power("status", nodes[machine]) else "stopped"
                return {
                    "name": machine,
                    "properties": {"instanceView": {"statuses": [{"code": f"PowerState/{state}"}]}},
                }
            case ["virtualMachines", machine, "powerOff" | "start" as action] if machine in nodes:
                self.power("on" if action == "start" else "off", nodes[machine])
                return {}
        return None


def _discovery() -> dict:
    """Return the discovery document from which Google's client library generates its methods."""

    def method(name: str, request: str) -> dict:
        verb, path = request.replace(" ", " {project}/").split()
        given = {each: {"type": "string", "location": "path"} for each in re.findall(r"{(\w+)}", path)}
        given |= {each: {"type": "string", "location": "query"} for each in ("filter", "maxResults")}
        sent = {"request": {"$ref": "Any"}} if name == "insert" else {}
        return {"id": name, "httpMethod": verb, "path": path, "parameters": given, "response": {"$ref": "Any"}, **sent}

    return {
        "rootUrl": "https://www.googleapis.com/",
        "servicePath": "compute/v1/projects/",
        "auth": {"oauth2": {"scopes": {"https://www.googleapis.com/auth/compute": {}}}},
        "schemas": {"Any": {"id": "Any", "type": "object", "properties": {}}},
        "resources": {
            kind: {"methods": {name: method(name, request) for name, request in methods.items()}}
            for kind, methods in _GOOGLE_METHODS.items()
        },
    }


def _handler(cloud: Cloud) -> type[BaseHTTPRequestHandler]:
    class Handler(BaseHTTPRequestHandler):
        def answer(self) -> None:
            found = self.found(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode())
            content = (found if isinstance(found, str) else json.dumps(found or {})).encode()
            self.send_response(404 if found is None else 200)
            self.send_header("Content-Type", "text/plain" if isinstance(found, str) else "application/json")
            self.send_header("Content-Length", str(len(content)))
            self.send_header("Metadata-Flavor", "Google")
            self.end_headers()
            self.wfile.write(content)

        def found(self, body: str) -> Answer:
            host, path = self.headers["Host"], urlsplit(self.path).path
            if host not in HOSTS:
                (node,) = (name for name, address in cloud.addresses.items() if address == self.client_address[0])
                return cloud.metadata(node, path, body)
            if TOKEN not in self.headers.get("Authorization", "") and not path.startswith("/discovery/"):
                return None
            if host == HOSTS[0]:
                return cloud.amazon(body)
            return cloud.google(self.command, path, body) if host == HOSTS[1] else cloud.microsoft(path)

        do_GET = do_PUT = do_POST = do_DELETE = answer

    return Handler


def main() -> None:
    directory = Path(sys.argv[1])
    cloud = Cloud(directory, dict(word.split("=") for word in sys.argv[2:]))
    sys.stderr = (directory / "cloud.log").open("w", buffering=1)
    plain, secure = (ThreadingHTTPServer((METADATA, port), _handler(cloud)) for port in (80, 443))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "cloud.crt", directory / "cloud.key")
    secure.socket = context.wrap_socket(secure.socket, server_side=True, do_handshake_on_connect=False)
    for server in (plain, secure):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    os.write(1, b"ready\n")
    cloud.balance()


if __name__ == "__main__":
    main()
