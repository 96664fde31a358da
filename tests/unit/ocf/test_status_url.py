"""The range of ports in the status URL of a web server agent."""

import pytest

from ocf.lib.http_client import PageError, read_url


def test_the_highest_port_is_accepted():
    assert read_url("http://localhost:65535/").port == 65535


@pytest.mark.parametrize("port", ["65536", "9" * 5000], ids=["one-too-high", "thousands-of-digits"])
def test_a_port_out_of_range_is_rejected(port):
    with pytest.raises(PageError, match="is not a URL"):
        read_url(f"http://localhost:{port}/")
