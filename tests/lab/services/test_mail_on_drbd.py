"""Runs drbd.md with Postfix, Dovecot and LVM on emulated machines, in one test because booting is slow."""

import re

import pytest

from tests.lab import debian_site
from tests.lab.emulated_site import EmulatedSite, emulated
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.emulated, pytest.mark.timeout(5400)]
DISK = "/dev/disk/by-id/virtio-"
POWER = "crm configure primitive power stonith:fence_emulated pcmk_host_list='node1 node2' pcmk_reboot_timeout=600"
INSTALL = """
systemctl mask lvm2-monitor blk-availability
sed -i -E '/^ssl_(cert|key) /d' /etc/dovecot/conf.d/10-ssl.conf  # The host has no certificate.
useradd --system --uid 5000 --user-group vmail
"""
MAIL_SERVER = """
install -d -o vmail -g vmail /var/vmail
postconf -e myhostname=mail.example.test mydestination=localhost virtual_mailbox_domains=example.test \\
    virtual_transport=lmtp:unix:private/dovecot-lmtp inet_interfaces=all inet_protocols=ipv4 smtpd_peername_lookup=no \\
    smtpd_tls_security_level=none queue_run_delay=10s minimal_backoff_time=10s maximal_backoff_time=10s
sed -i 's/^!include auth-system/#&/' /etc/dovecot/conf.d/10-auth.conf
cat >/etc/dovecot/local.conf <<'END'
listen = *
ssl = no
disable_plaintext_auth = no
mail_location = maildir:/var/vmail/%n
passdb {
  driver = static
  args = password=secret
}
userdb {
  driver = static
  args = uid=vmail gid=vmail home=/var/vmail/%n allow_all_users=yes
}
service lmtp {
  unix_listener /var/spool/postfix/private/dovecot-lmtp {
    user = postfix
  }
}
END
"""
SENDER = """
import itertools, os, smtplib, time
for number in itertools.count(1):
    time.sleep(1)
    address = "192.0.2.10" if os.path.exists("/run/clustered") else "192.0.2.1"
    try:
        server = smtplib.SMTP(address, local_hostname="client", timeout=10)
        server.sendmail("bob@example.test", "ann@example.test", f"Subject: message {number}\\r\\n\\r\\ntext\\r\\n")
    except OSError:
        continue
    with open("/lab/accepted", "a") as accepted:
        print(number, file=accepted)
    server.close()
"""
"""Sends numbered messages, also while the wizard runs, and records each one that the server has accepted."""
READER = """
import imaplib
server = imaplib.IMAP4("192.0.2.10", timeout=60)
server.login("ann@example.test", "secret")
server.select()
print(server.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])"))
"""
SPLIT = """
nft 'add table ip split; add chain ip split in { type filter hook input priority 0; }'
nft 'add chain ip split out { type filter hook output priority 0; }'
nft 'add rule ip split in ip saddr 192.0.2.2 drop; add rule ip split out ip daddr 192.0.2.2 drop'
"""
"""A blackhole route would cut only DRBD, because the cluster link is bound to its interface."""
SHOP = """
mkdir /var/lib/shop
printf '[Service]\\nExecStart=/bin/sh -c "exec >>/var/lib/shop/starts; hostname; exec sleep infinity"\\n' \\
    >/etc/systemd/system/shop.service
"""


def install(site: debian_site.Site) -> None:
    site.add_packages("postfix", "dovecot-imapd", "dovecot-lmtpd", "lvm2")
    site.everywhere(INSTALL + SHOP)
    site.do(MAIL_SERVER, "node1")


def accepted(site: EmulatedSite) -> list[str]:
    path = site["client"].directory.with_name("accepted")
    return path.read_text().split() if path.exists() else []


def accepts_mail(site: EmulatedSite, on: str, count: int = 3) -> None:
    before = len(accepted(site))
    site.wait("the server accepts mail", lambda: len(accepted(site)) >= before + count, on)


def has_all_mail(site: EmulatedSite, on: str) -> None:
    """Wait until the service accepts mail on this node, and every message so far can be read."""
    site.says("ip address; cat /proc/mounts", "192.0.2.10", "/var/vmail", on=on)
    accepts_mail(site, on)
    expected = set(accepted(site))

    def is_complete() -> bool:
        return expected <= set(re.findall(r"message (\d+)", site.ask("/usr/bin/python3 -S /run/reader.py", "client")))

    site.wait(f"all {len(expected)} messages can be read", is_complete, on)


def is_replicated(site: EmulatedSite, on: str) -> None:
    site.wait_online(on=on)
    site.says("cat /proc/drbd", "cs:Connected", "UpToDate/UpToDate", on=on)
    site.wait("both nodes may be promoted", lambda: "drbd-fence" not in site.transcript("cibadmin -Q", on), on)
    site.settle(on)


def start_on_one_machine(site: EmulatedSite) -> None:
    site.wait_online(on="node1")
    site.do(POWER, "node1")
    site.do("systemctl start postfix dovecot", "node1")
    site.do("cat >/run/reader.py", "client", stdin=READER)
    site.do(
        "cat >/run/sender.py; setsid /usr/bin/python3 -S /run/sender.py >/run/sender.log 2>&1 &", "client", stdin=SENDER
    )
    accepts_mail(site, "node1", 2)


def replicate(site: EmulatedSite) -> None:
    site.do(block("drbd.md", "stop the units that they have started"), "node2")
    recipe = block("drbd.md", "On node1, create the service").replacing({"/dev/sdb1": f"{DISK}mail"})
    for command in recipe.commands:  # Together, they can exceed the time limit of one script.
        site.do(command, "node1")
    site.do("touch /run/clustered", "client")
    has_all_mail(site, "node1")


def move(site: EmulatedSite) -> None:
    site.do(block("drbd.md", "To test a switchover"), "node1")
    has_all_mail(site, "node2")
    assert "/var/vmail" not in site.do("cat /proc/mounts", "node1")


def cut_power(site: EmulatedSite) -> None:
    site["node2"].power_cut()
    has_all_mail(site, "node1")
    site["node2"].wait_boot(2)
    is_replicated(site, "node1")


def split(site: EmulatedSite) -> str:
    """Separate the nodes while the client can reach both. Return the survivor."""
    before, boots = len(site.power.done), {name: site[name].boots for name in site.names}
    site.do(SPLIT, "node1")
    site.wait("a node is fenced", lambda: site.power.done[before:], "node1")
    ((_, lost),) = site.power.done[before:]
    (survivor,) = set(site.names) - {lost}
    site.do("nft flush ruleset", survivor)
    has_all_mail(site, survivor)
    site[lost].wait_boot(boots[lost] + 1)
    is_replicated(site, survivor)
    assert len(site.power.done) == before + 1
    return survivor


def replicate_existing_service(site: EmulatedSite) -> None:
    """The service runs on the second node, its disk is a volume group, and the first run is killed."""
    site.everywhere(f"vgcreate vg0 {DISK}volumes")
    site.do("crm configure load update -", "node2", stdin="primitive shop systemd:shop\ngroup g-shop shop\n")
    node = site.wait_running("shop", on="node2")
    (peer,) = set(site.names) - {node}
    (command,) = block("drbd.md", "creates a logical volume").replacing({"20G": "128M"}).commands
    site.do(KILLED.format(command=command), node)
    assert "continuing with the DRBD device" in site.transcript(command, node)
    site.do("crm resource move g-shop", node)
    assert site.do("cat /var/lib/shop/starts", peer).split() == [node, node, peer]


KILLED = """
printf '#!/bin/sh\\n/usr/bin/rsync "$@"; systemctl is-active shop || kill -9 $PPID\\n' >/usr/local/bin/rsync
chmod +x /usr/local/bin/rsync
! {command}
rm /usr/local/bin/rsync
"""
"""Kills the wizard at the end of its last copy."""


def test_every_accepted_message_survives_a_move_a_power_cut_and_a_split() -> None:
    disks = ["mail", "volumes"]
    with emulated(2, packages=["drbd-utils"], own_disks=disks, disk_mb=256, client=True, before=install) as site:
        start_on_one_machine(site)
        replicate(site)
        move(site)
        cut_power(site)
        survivor = split(site)
        assert "mail-drbd is replicated from" in site.ask("crm --json cluster health", survivor)
        replicate_existing_service(site)
