"""The range of ports in the status URL of a web server agent."""

import pytest

from ipc.access.secret_masking import masked_text
from ocf.lib.http_client import PageError, read_url, without_credentials


def test_the_highest_port_is_accepted():
    assert read_url("http://localhost:65535/").port == 65535


@pytest.mark.parametrize("port", ["65536", "9" * 5000], ids=["one-too-high", "thousands-of-digits"])
def test_a_port_out_of_range_is_rejected(port):
    with pytest.raises(PageError, match="is not a URL"):
        read_url(f"http://localhost:{port}/")


@pytest.mark.parametrize("password", ["p@ss", "Plain/2025", "a#b?c", "1234"])
def test_a_password_may_contain_separators_and_is_masked_whole(password):
    text = f"http://mon:{password}@localhost:8090/auth"
    url = read_url(text)
    assert (url.user, url.host, url.port, url.path) == (f"mon:{password}", "localhost", 8090, "/auth")
    assert without_credentials(text) == "http://localhost:8090/auth"
    assert masked_text(f"check_url={text} next") == "check_url=http://mon:******@localhost:8090/auth next"


@pytest.mark.parametrize(
    "text", ["http://localhost:8090/users/a@b", "http://[::1]/a@b", "http://localhost/?to=x://a@b"]
)
def test_an_at_sign_in_the_path_is_no_password(text):
    assert (read_url(text).user, without_credentials(text), masked_text(text)) == ("", text, text)
