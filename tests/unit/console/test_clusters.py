"""The list of other clusters, tested with a console that queries itself by token."""

import asyncio
import socket
import time
from pathlib import Path

import pytest

from console.privileged.cluster_list_file import other_clusters
from tests.unit.console.test_access import TOKEN, USERS
from tests.unit.console.test_emergencies import Person
from tests.unit.console.test_peers import make_authority, served


def test_each_cluster_shows_its_health_or_a_connection_error(tmp_path: Path) -> None:
    make_authority(tmp_path)

    async def play() -> None:
        async with served(tmp_path) as (here, port), here.browser() as browser:
            await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
            assert "No other clusters are configured" in await Person(browser).opens("/clusters")
            (tmp_path / "users").write_text(USERS)
            with socket.socket() as closed:
                closed.bind(("127.0.0.1", 0))
                there, gone = f"https://localhost:{port}", f"https://localhost:{closed.getsockname()[1]}"
                lines = f"# ours\r\nmail {gone},{there} {TOKEN} ca.pem\r\n"
                lines += f"old {there} no-token ca.pem\nodd {there} {TOKEN}\n"
                (tmp_path / "remote/clusters").write_text(lines, encoding="utf-8-sig")
                mail, old, odd = (await browser.get("/api/v1/clusters")).json()["clusters"]
            assert (mail["address"], mail["sentence"]) == (
                there,
                (await browser.get("/api/v1/cluster")).json()["sentence"],
            )
            assert "no console is running there" in mail["silent"][0]
            assert (old["tone"], old["sentence"]) == (odd["tone"], odd["sentence"]) == ("wrong", "Status unavailable")
            assert "add the other cluster's CA certificate" in odd["silent"][0]
            assert TOKEN not in (await browser.get("/clusters")).text

    asyncio.run(play())


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ("mail swordfish", "found 2 fields"),
        ("mail http://n1:7630 swordfish", "the second field must contain 1 to 8 URLs"),
        ("mail swordfish https://n1:7630", "the second field must contain 1 to 8 URLs"),
        ("mail https://n1:7630 ca.pem swordfish", "cannot read the CA file"),
        ("mail https://n1:7630 swordfish clusters", "expected a PEM certificate"),
    ],
)
def test_syntax_errors_do_not_reveal_the_token(tmp_path: Path, line: str, told: str) -> None:
    (tmp_path / "clusters").write_text(f"\n{line}\n")
    with pytest.raises(ValueError, match=f"clusters:2: .*{told}") as refused:
        other_clusters(tmp_path / "clusters")
    assert "swordfish" not in str(refused.value)
