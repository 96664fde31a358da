"""Parse text that may or may not be an IP address."""

from ipaddress import IPv4Address, IPv6Address, ip_address


def parse_address(text: str) -> IPv4Address | IPv6Address | None:
    """Parse an IPv4 or IPv6 address. Return None for any other text, such as a host name."""
    try:
        return ip_address(text)
    except ValueError:
        return None
