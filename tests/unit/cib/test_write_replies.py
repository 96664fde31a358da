"""The reply to a CIB write remains correct after the DC fails."""

from cib.replica_messages import Decided
from cib.replication.events import MessageFrom, RoleChanged
from cib.requests import Request
from ipc import exit_codes
from tests.unit.cib.replicas import count_up, has, resource
from tests.unit.cib.test_replica import started


def ensure(identity):
    return Request("modify", section="resources", xml=resource(identity).xml, allow_create=True)


def test_no_op_write_also_waits_for_durability():
    cluster = started("n1", "n2", "n3")
    for node in cluster.nodes.values():
        node.disk_is_slow = True
    cluster.write("n2", ensure("vip"))
    cluster.run(200)
    again = cluster.write("n3", ensure("vip"))
    cluster.run(5_000)
    assert cluster.outcome("n3", again) is None
    cluster.persist("n1")
    cluster.persist("n2")
    cluster.run()
    assert (cluster.answer("n3", again).rc, cluster.answer("n3", again).kept_on) == (0, 0)


def test_minority_does_not_report_a_committed_write_as_rejected():
    cluster = started("n1", "n2", "n3")
    write = cluster.write("n3", resource("vip"))
    cluster.deliver("n3", "n1")
    cluster.fire()
    cluster.form("n3", writes=False)
    cluster.form("n1", "n2")
    cluster.run()
    assert has(cluster["n2"], "vip")
    assert cluster.answer("n3", write).rc == exit_codes.TIMEOUT
    assert "no quorum" in cluster.answer("n3", write).text
    assert "it is not known whether" in cluster.answer("n3", write).text

    later = cluster.write("n3", resource("web"))
    cluster.run()
    assert cluster.answer("n3", later).rc not in (0, exit_codes.TIMEOUT)


def test_rejected_write_is_not_applied_when_resent():
    cluster = started("n1", "n2", "n3")
    write = cluster.write("n3", Request("query", xpath="//primitive[@id='vip']"), resource("web"))
    forward = cluster.links["n3", "n1"][0]
    cluster.run()
    assert cluster.answer("n3", write).rc
    cluster.write("n1", resource("vip"))
    cluster.run()
    cluster.give("n1", MessageFrom("n3", forward))
    cluster.run(200)
    assert not has(cluster["n1"], "web")


def test_reply_is_not_forwarded_without_its_patch():
    cluster = started("n1", "n2", "n3")
    write = cluster.write("n3", count_up())
    cluster.deliver("n3", "n1")
    while cluster.fire():
        pass
    assert isinstance(cluster.links["n1", "n3"][-1], Decided)
    cluster.give("n3", RoleChanged("none", view=cluster.view))
    cluster.run()
    assert cluster.outcome("n3", write) is None
    cluster.form("n1", "n2", "n3")
    cluster.run()
    assert cluster.answer("n3", write).version <= cluster["n3"].replica.document.version
