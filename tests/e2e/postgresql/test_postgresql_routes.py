"""store.sessions: postgresql: how nodes find the subscriptions in the database."""

import pytest
from kit.node import wait_until
from kit.sessions import clean, offline, stored

pytestmark = pytest.mark.dunlin


def test_routes_that_no_subscription_uses_are_removed(database, make_cluster):
    limits = {"shapes_per_session_max": 256}
    n1, n2 = make_cluster(2, database.config() | {"limits": limits}).nodes
    offline(n2, "group", "$share/used/jobs/+/#")
    offline(n2, "hoarder", "$share/former/é//+")
    offline(n2, "plain", "é//+")  # which has the pattern of that group
    shapes = ["/".join(f"{n:08b}".replace("1", "+")) for n in range(255)]
    for first in range(0, 254, 16):
        hoarder = stored(n2, "hoarder")
        assert {hoarder.subscribe(f, 1) for f in shapes[first : min(first + 16, 254)]} == {1}
    new = stored(n2, "new")
    assert new.subscribe(shapes[254], 1) == 0x97
    wait_until(lambda: "route_limit_reached" in n2.log(), what="a warning")
    clean(n2, "hoarder").disconnect()
    routes = "SELECT count(*), count(nullif(group_filter, '')) FROM dunlin.route"
    wait_until(lambda: database.sql(routes) == "2|1", what="its routes are gone", every=0.5)
    wait_until(lambda: new.subscribe(shapes[254], 1) == 1, what="its shapes are free")
    offline(n2, "again", shapes[0])
    for client_id, topic in [("plain", "é//x"), ("group", "jobs/1/2"), ("again", shapes[0])]:
        clean(n1, "p").publish_acked(topic, "x")
        assert stored(n1, client_id).take().topic == topic


def test_a_deposed_primary_hides_no_subscription(make_postgresql, make_node):
    server = make_postgresql(standbys=2)
    database = server.database()
    node = make_node(database.config())
    offline(node, "early", "t")
    publisher = clean(node, "p")
    publisher.publish_acked("t", "opens the connection that matches")
    server.depose(keeping="dunlin reader0")
    offline(node, "late", "t")  # the route exists, so only the new primary differs
    assert publisher.publish_acked("t", "for both") == 0
    assert stored(node, "late").take().payload == b"for both"


def test_a_match_waits_for_a_standby_only_on_a_server_that_the_node_does_not_know(
    database, make_node
):
    make_node(database.config()).stop()
    schema = database.sql("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'dunlin_v%'")

    def commits(server):
        return database.sql(
            f"SELECT * FROM {schema}.match_subscriptions('{{}}', '{{}}', 1, '{{}}', {server});"
            "SELECT pg_current_xact_id_if_assigned() IS NOT NULL"
        )

    this = "('x' || encode(timestamptz_send(pg_postmaster_start_time()), 'hex'))::bit(64)::bigint"
    assert (commits(this), commits(f"{this} + 1")) == ("f", "t")
