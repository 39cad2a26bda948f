"""The situations. To add one, write a function with @situation; scene.py has the vocabulary.

A situation starts the nodes, prepares its parties, calls begin(), and plays for about ten seconds.
Queues are short, to save time. Rates cannot shrink with them: a subscriber that may slow its
publishers must take more than the minimum rate of 1,000 messages per second.
"""

import itertools

from clients import BatchWorker, Forwarder, OrderedWorker
from kit.rules import FAST

SITUATIONS = {}
KEEPS_UP = 1500  # messages per second


def situation(play):
    SITUATIONS[play.__name__] = play
    return play


def queues(messages, **limits):
    return {"limits": {"queue_messages_max": messages, **limits}}


def start_with_full_spool(scene):
    """A rule for `up/meter`, whose endpoint is down."""
    hook = scene.webhook("endpoint receives", "up/meter")
    rule = {"id": "meters", "type": "outbound", "connector": "remote", "topics": ["up/meter"]}
    rule |= FAST | {"spool_bytes_max": "1MiB", "order": "device"}
    scene.start({"connectors": [hook.connector()], "rules": [rule]})
    scene.fill_spool("up/meter")
    return hook


def begin_with_nearly_full_queue(scene, devices):
    """Devices keep a backend's queue beyond three quarters. Each gets an equal part of its rate."""
    scene.start(queues(20_000))
    backend = scene.receiver("backend receives", rate=KEEPS_UP, receive_max=100)
    scene.backlog(backend, 17_500)
    fleet = scene.publishers("devices publish", devices, window=1000 // devices)
    scene.begin()
    backend.join()
    scene.offer(fleet, 3000)
    scene.run(2)
    return backend


@situation
def user_briefly_missing(scene):
    """A reload lacks the user of a connected backend with a backlog. The next one has it again."""
    everything = {"client_id": "any", "topics": [{"filter": "#"}]}
    roles = [{"name": name} | everything for name in ("anonymous", "backend")]
    users = [{"name": name, "password": "secret", "role": "backend"} for name in ("other", "bill")]
    access = {"anonymous": True, "roles": roles, "users": users}
    scene.start({"access": access})
    login = {"user": "bill", "password": "secret"}
    backend = scene.receiver("backend receives", receive_max=10, rate=50, **login)
    scene.backlog(backend, 1000)
    devices = scene.publishers("devices publish", 5)
    scene.begin()
    backend.join()
    scene.offer(devices, 100)
    scene.wait_for(lambda: backend.is_ready)
    scene.run(1)
    scene.reload(access=access | {"users": users[:1]})
    scene.run(2)
    scene.reload(access=access)
    backend.options.rate = None
    scene.wait_for(lambda: backend.is_ready)
    scene.run(3)


@situation
def slow_service_publishes(scene):
    """A service takes 100 messages/s from a long queue, and publishes its status to that queue."""
    scene.start(queues(5000, inflight_max=500))
    service = scene.receiver(
        "service receives", publishes_as="service publishes", receive_max=100, rate=100
    )
    scene.backlog(service, 3000)
    devices = scene.publishers("devices publish", 200, window=5)
    scene.begin()
    service.join()
    scene.offer([service], 1, "up/status")
    scene.offer(devices, 500)
    scene.run(12)


@situation
def slow_service_crashes(scene):
    """A service with a long queue takes 100 messages/s for 1.5 s, and is then away for 5 s."""
    scene.start(queues(40_000))
    service = scene.receiver("service receives", receive_max=100, rate=100)
    scene.backlog(service, 26_000)
    devices = scene.publishers("devices publish", 5, window=200)
    scene.begin()
    scene.offer(devices, 2000)
    for _ in range(2):
        service.join()
        scene.run(1.5)
        service.leave(politely=False)
        scene.run(5)


@situation
def qos2_on_slow_disk(scene):
    """A node's syncs take 20 ms. A prompt QoS 2 subscriber has Receive Maximum 20."""
    scene.start(queues(1500), sync_ms=20)
    scene.receiver("backend receives", qos=2, receive_max=20)
    devices = scene.publishers("devices publish", 20, qos=2)
    scene.begin()
    scene.offer(devices, 500)
    scene.run(12)


@situation
def device_returns_after_refusal(scene):
    """A full spool refuses an MQTT 3.1.1 device's window. It returns when the spool is empty."""
    hook = start_with_full_spool(scene)
    (device,) = scene.publishers("device publishes")
    scene.begin()
    for _ in range(40):
        device.publish("up/meter")
    scene.run(10, until=lambda: device.publishers.disconnects)
    device.leave()
    hook.is_up = True
    scene.wait_for(lambda: scene.call(scene.near.api.rule, "meters")["lag"] == 0)
    device.join()
    scene.run(5)


@situation
def refused_identifier_is_reused(scene):
    """A full spool refuses QoS 2 messages. The MQTT 5 client reuses the ID for another topic."""
    hook = start_with_full_spool(scene)
    scene.receiver("lamp receives", "down/lamp", qos=2)
    (meter,) = scene.publishers("meter publishes", version=5, qos=2, window=1)
    scene.begin()
    for topic in 20 * ("up/meter", "down/lamp"):
        meter.publish(topic)
    scene.run(3)
    scene.wait_for(lambda: not meter.unsent and not meter.in_flight)
    hook.is_up = True
    scene.wait_for(lambda: scene.call(scene.near.api.rule, "meters")["lag"] == 0)


@situation
def backend_returns_to_backlog(scene):
    """A backend works off a nearly full queue. Devices reconnect after 5 s without a PUBACK."""
    scene.start(queues(24_000))
    backend = scene.receiver("backend receives", rate=KEEPS_UP)
    scene.backlog(backend, 22_000)
    devices = scene.publishers("devices publish", 20, patience=5)
    scene.begin()
    backend.join()
    scene.offer(devices, 20)
    scene.run(10)


@situation
def excluded_watcher(scene):
    """Someone watches a fleet with a clean session, at half its rate, and may not slow it."""
    scene.start(queues(4000, inflight_max=500), {"limits": {"back_pressure": "persistent"}})
    scene.receiver("watcher receives", clean=True, rate=1200)
    gateways = scene.publishers("gateways publish", 4, window=500)
    scene.begin()
    scene.offer(gateways, 2400)
    scene.run(12)


@situation
def backend_restarts_during_upload(scene):
    """Gateways are slowed to a backend's rate. It restarts for 3 s, and its queue has room."""
    scene.start(queues(20_000))
    backend = scene.receiver("backend receives", rate=KEEPS_UP)
    scene.backlog(backend, 10_000)
    gateways = scene.publishers("gateways publish", 4, window=250)
    scene.begin()
    backend.join()
    scene.offer(gateways, 4000)
    scene.run(5)
    backend.leave()
    scene.run(3)
    backend.join()
    scene.run(3)


@situation
def api_publishes_to_backlog(scene):
    """An API caller sends QoS 2 messages to a door. An archive with a backlog also gets them."""
    scene.start(queues(24_000))
    archive = scene.receiver("archive receives", rate=KEEPS_UP)
    scene.backlog(archive, 22_000)
    scene.receiver("door receives", "up/door", qos=2)
    devices, caller = scene.publishers("device publishes"), scene.api_caller("API caller", qos=2)
    scene.begin()
    archive.join()
    scene.offer(devices, 2)
    scene.run(1)
    scene.offer([caller], 2, "up/door")
    scene.run(9)


@situation
def pool_with_crowded_worker(scene):
    """One worker of a shared subscription returns to a backlog. Three others are idle."""
    scene.start(queues(16_000))
    worker = {"name": "workers receive", "topic_filter": "$share/pool/up/#", "receive_max": 100}
    crowded = scene.receiver(**worker, rate=1200)
    scene.backlog(crowded, 14_000)
    devices = scene.publishers("devices publish", 10, window=100)
    scene.begin()
    crowded.join()
    scene.run(1)
    for _ in range(3):
        scene.receiver(**worker)
    scene.wait_for(lambda: True)
    scene.offer(devices, 2500)
    scene.run(8)


@situation
def worker_with_stable_id_restarts(scene):
    """One of two busy workers crashes, and is back after 3 s with the same client ID."""
    scene.start()
    worker = {"name": "workers receive", "topic_filter": "$share/pool/up/#", "rate": 400}
    restarting, _ = (scene.receiver(**worker) for _ in range(2))
    devices = scene.publishers("devices publish", 20)
    scene.begin()
    scene.offer(devices, 1000)
    scene.run(3)
    restarting.leave(politely=False)
    scene.run(3)
    restarting.join()
    scene.run(4)


@situation
def workers_acknowledge_in_batches(scene):
    """Two workers acknowledge in batches of 1,000."""
    scene.start()
    for _ in range(2):
        scene.receiver("workers receive", "$share/pool/up/#", kind=BatchWorker)
    devices = scene.publishers("devices publish", 10, window=100)
    scene.begin()
    scene.offer(devices, 2500)
    scene.run(10)


@situation
def order_of_each_strategy(scene):
    """A pool for each strategy has a prompt and a slow worker. A message out of order is lost."""
    ordered = "sticky", "hash_client", "hash_topic"
    strategies = "round_robin", "random", "least_outstanding", *ordered
    scene.start({"topics": {"shared_groups": [{"group": s, "strategy": s} for s in strategies]}})
    for strategy in strategies:
        pool = f"{strategy} receives", f"$share/{strategy}/up/jobs/#"
        prompt = scene.receiver(*pool, kind=OrderedWorker)
        slow = scene.receiver(*pool, kind=OrderedWorker, rate=120, receive_max=10)
        if strategy in ordered:
            slow.latest = prompt.latest
    devices = scene.publishers("devices publish", 10)
    scene.begin()
    for n, device in enumerate(devices):
        scene.offer([device], 30, f"up/jobs/{n}")
    scene.run(8)


@situation
def meters_wait_and_sleep(scene):
    """Beside an upload to a long queue, meters publish 30 readings, wait 2 s, and sleep."""
    scene.start(queues(12_000))
    backend = scene.receiver("backend receives", rate=KEEPS_UP)
    scene.backlog(backend, 7000)
    devices = scene.publishers("devices publish", 120)
    scene.begin()
    backend.join()
    scene.offer(devices, 2200)
    scene.run(5)
    # 20 readings take about 2 s, so the meters that leave have more than they can publish.
    for n in range(6):
        scene.visit("meters publish", "up/meter", 30, linger=2, politely=n % 2 == 0, window=30)
    scene.visit("a meter stays", "up/meter", 20, linger=4.5)
    scene.run(7)


@situation
def client_publishes_to_itself(scene):
    """A prompt client publishes to its own subscription faster than its window lets it read."""
    scene.start(queues(2000))
    client = scene.receiver(
        "client receives", publishes_as="client publishes", receive_max=20, window=1000
    )
    scene.begin()
    for _ in range(10_000):
        client.publish("up/own")
    scene.run(4)
    scene.wait_for(lambda: not client.unsent and not client.in_flight, 30)
    scene.run(1)


@situation
def clients_leave_at_once(scene):
    """Behind a nearly full queue, clients publish 10 messages and leave without waiting."""
    backend = begin_with_nearly_full_queue(scene, 100)
    for clean, qos, version in itertools.product((True, False), (1, 2), (4, 5)):
        options = {"clean": clean, "qos": qos, "version": version, "to": [backend]}
        scene.visit("leaves with DISCONNECT", "up/meter", 10, **options)
        scene.visit("leaves without DISCONNECT", "up/meter", 10, politely=False, **options)
        scene.run(0.3)
    scene.run(2)


@situation
def api_caller_times_out(scene):
    """Behind a nearly full queue, an API caller gives up after 0.1 s, and does not repeat."""
    backend = begin_with_nearly_full_queue(scene, 250)
    caller = scene.api_caller("API caller", qos=1, patience=0.1, to=[backend])
    scene.offer([caller], 4, "up/door")
    scene.run(4)


@situation
def node_stops_while_publishers_wait(scene):
    """Meters have waited 2 s for a nearly full queue when their node stops. They do not repeat."""
    backend = begin_with_nearly_full_queue(scene, 100)
    for clean in (True, False):
        options = {"window": 100, "clean": clean, "to": [backend]}
        scene.visit("meters publish", "up/meter", 100, linger=60, **options)
    scene.run(2)
    scene.restart(scene.near, first=backend)  # otherwise chance decides whether its queue overflows
    scene.run(3)


@situation
def large_message_behind_backlog(scene):
    """A camera's pictures are larger than the credit that a gate can save: an eighth of a queue."""
    scene.start(queues(100_000, queue_bytes_max="6MiB"))
    backend = scene.receiver("backend receives", rate=KEEPS_UP, receive_max=100)
    scene.backlog(backend, 3000, size=1000)
    devices = scene.publishers("devices publish", 2, window=100)
    (camera,) = scene.publishers("camera publishes", window=1)
    scene.begin()
    backend.join()
    scene.offer(devices, 2000, size=1000)
    scene.run(1)
    for _ in range(2):
        camera.publish("up/picture", 900_000)
    scene.run(7)


@situation
def bridge_with_no_local(scene):
    """A two-way bridge works off a backlog, and publishes faster to the same topics."""
    scene.start(queues(16_000))
    options = {"no_local": True, "rate": KEEPS_UP, "receive_max": 100, "window": 500}
    bridge = scene.receiver("bridge receives", publishes_as="bridge publishes", **options)
    scene.backlog(bridge, 14_000)
    devices = scene.publishers("devices publish", 10)
    scene.begin()
    bridge.join()
    scene.offer(devices, 1200)
    scene.offer([bridge], 2500, "up/remote")
    scene.run(6)


def restart_twice(scene, warm_up_s, work_s):
    scene.start(queues(20_000))
    backend = scene.receiver("backend receives", rate=KEEPS_UP, receive_max=100)
    scene.backlog(backend, 12_000)
    gateways = scene.publishers("gateways publish", 4, window=250)
    scene.begin()
    backend.join()
    scene.offer(gateways, 4000)
    scene.run(5)
    backend.leave()
    scene.run(1)
    backend.options.rate = 0.001  # it acknowledges nothing
    backend.join()
    scene.run(warm_up_s)
    backend.options.rate = KEEPS_UP
    scene.run(work_s)
    backend.leave(politely=False)
    scene.run(3)
    backend.join()
    scene.run(2)


@situation
def backend_restarts_twice(scene):
    """Between two restarts during an upload, a backend warms up for 1.3 s, and works for 2.2 s."""
    restart_twice(scene, 1.3, 2.2)


@situation
def backend_fails_to_start_once(scene):
    """After a restart during an upload, a backend connects for 0.2 s, and restarts again."""
    restart_twice(scene, 0.2, 0)


def forward(scene, status_topic):
    scene.start(queues(4000))
    archive = scene.receiver("archive receives", rate=KEEPS_UP, receive_max=100)
    options = {"kind": Forwarder, "receive_max": 20, "window": 100}
    service = scene.receiver("service receives", "in/#", "service publishes", **options)
    scene.backlog(archive, 3000)
    scene.backlog(service, 3000, "in/old")
    devices = scene.publishers("devices publish", 10)
    gateways = scene.publishers("gateways publish", 2, window=100)
    scene.begin()
    archive.join()
    service.join()
    scene.offer(gateways, 2000)
    scene.offer(devices, 700, "in/report")
    scene.offer([service], 1, status_topic)
    scene.run(12)


@situation
def service_forwards(scene):
    """A service with a long queue forwards to another, and acknowledges after each PUBACK."""
    forward(scene, "elsewhere/status")


@situation
def service_forwards_and_feeds_itself(scene):
    """A service forwards as in service_forwards, and publishes its status to its own queue."""
    forward(scene, "in/status")


@situation
def node_is_killed_under_qos2(scene):
    """The subscriber's node is killed while MQTT 3.1.1 and MQTT 5 devices publish with QoS 2."""
    scene.start(queues(5000), sync_ms=3)
    scene.receiver("backend receives", qos=2, receive_max=100)
    devices = scene.publishers("3.1.1 devices publish", 10, qos=2)
    devices += scene.publishers("MQTT 5 devices publish", 10, qos=2, version=5)
    scene.begin()
    scene.offer(devices, 1000)
    scene.run(3)
    scene.restart(scene.far, kill=True)
    scene.run(3)
