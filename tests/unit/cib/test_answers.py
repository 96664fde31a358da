"""What a client is told of its write stays true, whatever becomes of the DC."""

from cib.replica_messages import Decided
from cib.replication.events import MessageFrom, RoleChanged
from cib.requests import Request
from ipc import exit_codes
from tests.unit.cib.replicas import count_up, has, resource
from tests.unit.cib.test_replica import started


def ensure(identity):
    return Request("modify", section="resources", xml=resource(identity).xml, allow_create=True)


def test_a_write_that_finds_it_so_already_waits_for_the_disks_too():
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


def test_a_minority_does_not_call_refused_what_the_majority_has_carried_out():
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


def test_a_refused_write_that_was_sent_twice_is_not_carried_out_the_second_time():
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


def test_an_answer_is_not_passed_on_without_the_patch_that_holds_the_write():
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
