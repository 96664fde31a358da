"""`crm cluster geo_init`, `geo_join` and `geo_init_arbitrator`: connect clusters at several sites with booth."""

from __future__ import annotations

import re
from collections.abc import Sequence

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.setup.setup_options import COMMON, applied, converted, parse_setup_options
from heartbeat.ip_addresses import canonical_address, is_ipv6, is_loopback, parsed
from manage.common.option_parser import REQUIRED, Option, Parsed, named_values
from manage.geo_tickets import site_setup
from manage.nodes.joining.host_facts import addresses_of
from manage.nodes.remote_execution.ssh_logins import parse_login

_CLUSTERS = Option("clusters", ("-s", "--clusters"), value=REQUIRED)
_SOURCE = Option("source", ("-c", "--cluster-node"), value=REQUIRED)
_ARBITRATOR = Option("arbitrator", ("-a", "--arbitrator"), value=REQUIRED)
_TICKETS = Option("tickets", ("-t", "--tickets"), value=REQUIRED)


def init(session: ShellSession, arguments: list[str]) -> None:
    """Create booth's configuration, and make this cluster the first site."""
    options = _parse("geo_init", arguments, (_CLUSTERS,), (_ARBITRATOR, _TICKETS))
    sites, tickets = _sites(options), list(dict.fromkeys(_words(options, "tickets")))
    for ticket in tickets:
        if not re.fullmatch(r"[A-Za-z][A-Za-z0-9-]{0,62}", ticket):
            raise CommandError(f"-t '{ticket}': expected up to 63 letters, digits and hyphens, starting with a letter")
    arbitrators = [_arbitrator(word, list(sites.values())) for word in _words(options, "arbitrator")]
    if len({*sites.values(), *arbitrators}) < len(sites) + len(arbitrators):
        raise CommandError("geo_init: each site and each arbitrator needs its own address")
    with applied(session, options):
        site_setup.create(session, sites, arbitrators, tickets)


def join(session: ShellSession, arguments: list[str]) -> None:
    """Make this cluster a site of an existing geo cluster."""
    options = _parse("geo_join", arguments, (_SOURCE, _CLUSTERS))
    sites = _sites(options)
    with applied(session, options) as logins:
        site_setup.join(session, sites, logins, converted("-c", options.get("source"), parse_login))


def init_arbitrator(session: ShellSession, arguments: list[str]) -> None:
    """Make this machine the arbitrator of an existing geo cluster."""
    options = _parse("geo_init_arbitrator", arguments, (_SOURCE,))
    with applied(session, options) as logins:
        site_setup.set_up_arbitrator(session, logins, converted("-c", options.get("source"), parse_login))


def _parse(command: str, arguments: list[str], required: Sequence[Option], optional: Sequence[Option] = ()) -> Parsed:
    options = parse_setup_options(command, (*COMMON, *required, *optional), arguments)
    if options.words:
        raise CommandError(f"{command}: unexpected argument '{options.words[0]}': put quotes around a list")
    for option in required:
        if not options.has(option.key):
            raise CommandError(f"{command}: {option.names[1]} is required: see 'crm help cluster {command}'")
    return options


def _words(options: Parsed, key: str) -> list[str]:
    return re.findall(r"[^\s,;]+", " ".join(options.all(key)))


def _sites(options: Parsed) -> dict[str, str]:
    """Return the virtual IP of each site, by cluster name."""
    sites = {}
    for name, word in named_values(_words(options, "clusters")).items():
        address = parsed(word)
        if address is None or "%" in word or address.is_multicast or address.is_unspecified or address.is_loopback:
            raise CommandError(f"-s '{name}={word}': expected a cluster name and a virtual IP, as in east=192.0.2.10")
        sites[name] = canonical_address(word)
    if len(set(sites.values())) < max(2, len(sites)):
        raise CommandError("-s: expected at least two clusters, each with its own address")
    if len(set(map(is_ipv6, sites.values()))) > 1:
        raise CommandError("-s: booth cannot mix IPv4 and IPv6 addresses")
    return sites


def _arbitrator(word: str, sites: list[str]) -> str:
    """Resolve the arbitrator's name once, because it may resolve to a loopback address on the arbitrator itself."""
    for address in addresses_of(word):
        if is_ipv6(address) == is_ipv6(sites[0]) and not is_loopback(address):
            return canonical_address(address)
    raise CommandError(
        f"-a '{word}': expected the IPv{6 if is_ipv6(sites[0]) else 4} address or name of another machine"
    )
