"""A mail server's data, the comparison of its machines, and its reference after a failover."""

import json
import re

import pytest

from tests.lab.debian_site import cluster

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(seconds=200, watches=("manage/resources/service_files/", "manage/wizards/service_checks.py")),
]

EVERY_NODE = r"""
cd /etc/systemd/system; mkdir dovecot.service.d
useradd -r -u 4000 boxes; install -d -o boxes /var/boxes
printf '[Service]\nLimitNOFILE=\nPrivateDevices=no\n' >dovecot.service.d/a.conf
printf '[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n' >filter.service
systemctl daemon-reload; systemctl enable --now filter; systemctl stop postfix dovecot
"""
FIRST_NODE = r"""
echo 'ann@example.test x' >/etc/postfix/boxes; postmap /etc/postfix/boxes; echo 'ann:{PLAIN}pw' >/etc/dovecot/users
postconf -e virtual_mailbox_maps=hash:/etc/postfix/boxes inet_protocols=ipv4 default_transport=error
postconf -e myhostname=mail.example.test mydestination=localhost
printf 'listen = *\nssl = no\ndefault_vsz_limit = 0\nmail_uid = boxes\nmail_location = maildir:/var/boxes/%%n\n' \
  >/etc/dovecot/local.conf
: >/etc/dovecot/conf.d/10-ssl.conf; systemctl start postfix dovecot
"""
WIZARD = "crm --wait script run service id=mail unit=postfix,dovecot virtual-ip:ip=172.16.20.50"
DECLARED = "replicated=/var/boxes disposable='/var/spool/postfix /var/lib/postfix /var/lib/dovecot'"
FAULTS = {
    "dovecot-lmtpd is not installed": "dpkg -r dovecot-lmtpd",
    "user boxes does not exist": "userdel boxes",
    "tcp dport 143 drop": "nft 'add table ip t; add chain ip t c { type filter hook input priority 0; }; "
    "add rule ip t c tcp dport 143 drop'",
    "/var/spool/postfix/active belongs to root": "chown -R root /var/spool/postfix",
    "libsodium.so.23 of the package libsodium23 is missing": "rm /usr/lib/*/libsodium.so.23",
    "/usr/sbin/postdrop has the owner and mode root:postdrop 0555": "chmod g-s /usr/sbin/postdrop",
    "filter.service is inactive": "systemctl stop filter",
}
HARMLESS = """
echo '# A note' >>/etc/dovecot/conf.d/10-mail.conf; postmap /etc/postfix/boxes; cp /etc/postfix/main.cf{,.old}
useradd anna
nft 'add table ip u; add chain ip u c { type filter hook input priority 0; }'
nft 'add rule ip u c tcp dport 2323 drop'
"""


def alarms(site, on="node1"):
    site.settle(on)
    report = json.loads(site.ask("crm cluster health --json 2>/dev/null", on))
    return "\n".join(each["text"] for each in report["findings"] if each["level"] in ("risk", "wrong"))


def set_up(site):
    site.add_packages("postfix", "dovecot-imapd", "dovecot-lmtpd")
    site.everywhere(EVERY_NODE)
    site.do(FIRST_NODE, "node1")
    refusal = site.ask(f"{WIZARD}; echo status $?", "node1")
    assert re.search("data in /var/boxes behind.*data in /var/spool/postfix behind.*status 1", refusal, re.DOTALL), (
        refusal
    )
    site.do(f"{WIZARD} {DECLARED}; crm resource copy-files g-mail", "node1")
    shown = site.do("crm configure show mail mail-dovecot", "node1")
    assert re.search("systemd:.?postfix@-.*check_tcp=25.*check_tcp=143", shown, re.DOTALL), shown
    site.do("crm -w resource move g-mail node2; crm cluster health; crm -w resource move g-mail node1", "node1")
    assert alarms(site) == ""


def test_data_and_machines_are_compared():
    with cluster(2) as site:
        set_up(site)
        site.do(HARMLESS, "node2")
        site.do("useradd bert; systemd-run sleep 999", "node1")
        assert alarms(site) == ""

        site.do("systemctl stop filter", "node2")
        assert "g-mail may fail on node2, whose setup differs: filter.service is inactive" in alarms(site)
        site.do("crm resource accept-differences g-mail; systemctl start filter", "node2")
        assert alarms(site) == ""

        site.do("crm resource accept-differences g-mail\n" + "\n".join(FAULTS.values()), "node2")
        listed = site.ask("crm resource diff-files g-mail", "node1")
        assert [text for text in FAULTS if text not in listed] == [], listed


def test_the_active_node_is_not_the_reference_after_a_failover():
    with cluster(2) as site:
        set_up(site)
        site.do("echo 'bob:{PLAIN}pw' >>/etc/dovecot/users; sync; sleep 1", "node1")
        site.power_cut("node1")
        site.wait_running("mail", but_on="node1", on="node2")
        site.boot("node1")
        site.wait_online(on="node2")
        assert re.search("g-mail runs on node2, which was not ready.*/etc/dovecot/users", alarms(site, "node2"))
        assert "nothing was copied" in site.ask("crm resource copy-files g-mail", "node2")
        assert "run 'crm resource copy-files g-mail'" not in site.ask("crm resource diff-files g-mail", "node2")
        site.do("crm resource copy-files g-mail --from node1; grep bob /etc/dovecot/users", "node2")
        assert "g-mail" not in alarms(site, "node2")

        site.do("systemctl stop filter; crm cluster health || true", "node1")
        site.says("crm_mon -1A", "not-ready", on="node2")
        site.do("crm -w resource move g-mail node1", "node2")
        assert "g-mail runs on node1, which was not ready for it: compared with node2, filter.service" in alarms(site)
