load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//visibility:private"])

dunlin_library(
    name = "world",
    testonly = True,
    srcs = [
        "client.cpp",
        "world.cpp",
    ],
    hdrs = [
        "client.hpp",
        "world.hpp",
    ],
    visibility = ["//tests:__subpackages__"],
    deps = [
        "//base",
        "//broker/modes/postgresql/inbox",
        "//broker/mqtt",
        "//broker/node",
        "//broker/peers",
        "//broker/routing",
        "//broker/session",
        "//broker/modes/disk/session",
        "//broker/modes/takeover",
        "//rules:common",
        "//runtime",
        "//tests/fakes:fake_connection",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "nodes",
    testonly = True,
    srcs = [
        "database.cpp",
        "network.cpp",
        "nodes.cpp",
    ],
    hdrs = [
        "database.hpp",
        "network.hpp",
        "nodes.hpp",
    ],
    visibility = ["//tests:__subpackages__"],
    deps = [
        ":world",
        "//broker/peers",
        "//tests/fakes:fake_connection",
        "//tests/fakes:fake_peer_disk",
        "//tests/fakes:fake_store",
        "//tests/fakes:random",
        "//tests/fakes/database",
    ],
)

dunlin_library(
    name = "sim_test",
    testonly = True,
    hdrs = ["sim_test.hpp"],
    visibility = ["//tests:__subpackages__"],
    deps = [
        ":world",
        "//third_party:gtest",
        "//third_party:gtest_main",
    ],
)

dunlin_test(
    name = "node_sim_test",
    size = "medium",
    srcs = [
        "access_sim_test.cpp",
        "client_events_sim_test.cpp",
        "fairness_sim_test.cpp",
        "flow_sim_test.cpp",
        "guard_sim_test.cpp",
        "invariants_sim_test.cpp",
        "memory_sim_test.cpp",
        "operator_sim_test.cpp",
        "publish_sim_test.cpp",
        "reload_sim_test.cpp",
        "roam_sim_test.cpp",
        "routing_sim_test.cpp",
        "session_sim_test.cpp",
        "socket_sim_test.cpp",
        "watch_sim_test.cpp",
    ],
    deps = [
        ":sim_test",
        "//base",
        "//broker/access",
        "//broker/node",
        "//broker/operate",
        "//broker/routing",
        "//broker/session",
        "//tests/fakes:log_lines",
        "//tests/fakes:random",
    ],
)

# MQTT 5 row by row; a test's name has the clause or the number of the statement that it is about.
dunlin_test(
    name = "mqtt5_sim_test",
    size = "small",
    srcs = [
        "mqtt5_authentication_test.cpp",
        "mqtt5_connection_test.cpp",
        "mqtt5_publish_test.cpp",
        "mqtt5_subscribe_test.cpp",
        "mqtt5_topic_alias_test.cpp",
        "mqtt5_will_test.cpp",
    ],
    deps = [
        ":sim_test",
        "//base",
        "//broker/access",
        "//broker/mqtt",
        "//tests/fakes:scram_client",
    ],
)

dunlin_library(
    name = "topics_fixture",
    testonly = True,
    hdrs = ["topics_fixture.hpp"],
    deps = [":sim_test"],
)

dunlin_test(
    name = "topics_sim_test",
    size = "medium",
    srcs = [
        "delayed_sim_test.cpp",
        "retained_sim_test.cpp",
        "rewrite_sim_test.cpp",
        "shared_sim_test.cpp",
    ],
    deps = [
        ":topics_fixture",
        "//tests/fakes:random",
    ],
)

dunlin_library(
    name = "stored_fixture",
    testonly = True,
    hdrs = ["stored_fixture.hpp"],
    deps = [
        ":sim_test",
        "//broker/session",
        "//tests/fakes:fake_store",
    ],
)

dunlin_test(
    name = "stored_sim_test",
    size = "medium",
    srcs = [
        "burst_sim_test.cpp",
        "long_queue_sim_test.cpp",
        "stored_exchanges_sim_test.cpp",
        "stored_messages_sim_test.cpp",
        "stored_sim_test.cpp",
    ],
    deps = [
        ":stored_fixture",
        "//broker/session",
        "//tests/fakes:random",
    ],
)

dunlin_test(
    name = "shared_return_sim_test",
    size = "medium",
    deps = [
        ":nodes",
        ":repeatable",
        ":stored_fixture",
    ],
)

dunlin_test(
    name = "group_queue_sim_test",
    size = "medium",
    srcs = [
        "group_queue_sim_test.cpp",
        "worker_pool_sim_test.cpp",
    ],
    deps = [
        ":nodes",
        ":repeatable",
        ":stored_fixture",
        "//base",
        "//broker/access",
        "//broker/node",
        "//broker/routing",
        "//tests/fakes:log_lines",
    ],
)

dunlin_test(
    name = "random_sim_test",
    size = "small",
    compute_bound = True,
    deps = [
        ":sim_test",
        "//tests/fakes:random",
        "//tests/history",
    ],
)

dunlin_library(
    name = "cluster_fixture",
    testonly = True,
    hdrs = ["cluster_fixture.hpp"],
    deps = [
        ":nodes",
        ":repeatable",
        ":sim_test",
        "//tests/fakes:log_lines",
        "//tests/fakes:random",
    ],
)

dunlin_test(
    name = "cluster_sim_test",
    size = "medium",
    srcs = [
        "cluster_access_sim_test.cpp",
        "cluster_retained_sim_test.cpp",
        "cluster_shared_sim_test.cpp",
        "cluster_sim_test.cpp",
        "database_sim_test.cpp",
        "drain_sim_test.cpp",
        "forgotten_sim_test.cpp",
        "move_sim_test.cpp",
        "roaming_sim_test.cpp",
        "takeover_sim_test.cpp",
    ],
    deps = [
        ":cluster_fixture",
        "//broker/access",
        "//broker/session",
    ],
)

dunlin_test(
    name = "rooms_sim_test",
    size = "medium",
    srcs = ["rooms_sim_test.cpp"],
    deps = [
        ":nodes",
        ":repeatable",
        ":sim_test",
    ],
)

dunlin_test(
    name = "away_sim_test",
    size = "medium",
    srcs = [
        "away_moves_sim_test.cpp",
        "away_sim_test.cpp",
        "given_up_moves_sim_test.cpp",
        "two_sessions_sim_test.cpp",
    ],
    deps = [":away_fixture"],
)

dunlin_library(
    name = "away_fixture",
    testonly = True,
    hdrs = ["away_fixture.hpp"],
    deps = [":cluster_fixture"],
)

dunlin_library(
    name = "simulation",
    testonly = True,
    srcs = [
        "device.cpp",
        "devices.cpp",
        "faults.cpp",
        "simulation.cpp",
    ],
    hdrs = [
        "device.hpp",
        "devices.hpp",
        "faults.hpp",
        "simulation.hpp",
    ],
    deps = [
        ":nodes",
        "//tests/history",
    ],
)

dunlin_library(
    name = "replay",
    testonly = True,
    srcs = ["replay.cpp"],
    hdrs = ["replay.hpp"],
    linkopts = ["-no-pie"],
    visibility = ["//tests/sim:__subpackages__"],
    deps = ["//third_party:absl_hash"],
)

dunlin_library(
    name = "repeatable",
    testonly = True,
    srcs = ["repeatable.cpp"],
    deps = [
        ":replay",
        "//tests/fakes:random",
        "//third_party:gtest",
    ],
    alwayslink = True,
)

dunlin_test(
    name = "random_history_sim_test",
    size = "medium",
    timeout = "long",
    deps = [
        ":replay",
        ":simulation",
    ],
)

dunlin_test(
    name = "unsettled_sim_test",
    size = "medium",
    deps = [
        ":nodes",
        ":replay",
        "//tests/history",
        "//tests/unsettled:generator",
    ],
)

dunlin_library(
    name = "impatient_client",
    testonly = True,
    hdrs = ["impatient_client.hpp"],
    visibility = ["//tests/sim:__subpackages__"],
    deps = [":nodes"],
)

dunlin_test(
    name = "overload_sim_test",
    size = "medium",
    srcs = [
        "backlog_sim_test.cpp",
        "overload_sim_test.cpp",
        "site.hpp",
    ],
    deps = [
        ":impatient_client",
        ":nodes",
        ":replay",
    ],
)

sh_test(
    name = "replay_test",
    size = "medium",
    srcs = ["replay_test.sh"],
    args = ["$(location :random_history_sim_test)"],
    data = [":random_history_sim_test"],
    tags = ["no-sanitizer"],  # its allocator has no fixed addresses
)

dunlin_library(
    name = "wills_fixture",
    testonly = True,
    hdrs = ["wills_fixture.hpp"],
    deps = [
        ":cluster_fixture",
    ],
)

dunlin_test(
    name = "wills_sim_test",
    size = "medium",
    srcs = [
        "cluster_wills_sim_test.cpp",
        "late_retained_sim_test.cpp",
        "split_wills_sim_test.cpp",
    ],
    deps = [
        ":replay",
        ":wills_fixture",
        "//broker/routing",
    ],
)

# The same tests with nodes that store their sessions, but for two that count on a disk that takes no time.
[sh_test(
    name = name.replace("_test", "_on_disks_test"),
    size = "medium",
    srcs = [name],
    args = ["--gtest_filter=-*.ClientsGoOneAfterTheOther:*.ASessionWithManyLongSubscriptionsFollowsItsClient"],
    env = {"SIM_DISKS": "1"},
    tags = ["no-database"],  # its part of ./test.sh
) for name in [
    "cluster_sim_test",
    "wills_sim_test",
]]
