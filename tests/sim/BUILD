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
        "//base:log",
        "//broker/mqtt:decode",
        "//broker/mqtt:encode",
        "//broker/mqtt:properties",
        "//broker/node:guard_hooks",
        "//broker/peers:other_nodes",
        "//broker/routing:ingress",
        "//broker/routing:node_context",
        "//broker/routing:shard",
        "//broker/routing:stored_messages",
        "//broker/session:handshake",
        "//broker/session:registry",
        "//broker/session:stored_sessions",
        "//rules:errors",
        "//rules:record",
        "//runtime:counters",
        "//tests/fakes:fake_connection",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "nodes",
    testonly = True,
    srcs = [
        "network.cpp",
        "nodes.cpp",
    ],
    hdrs = [
        "network.hpp",
        "nodes.hpp",
    ],
    visibility = ["//tests:__subpackages__"],
    deps = [
        ":world",
        "//broker/peers:peer",
        "//tests/fakes:fake_connection",
        "//tests/fakes:fake_peer_disk",
        "//tests/fakes:fake_store",
        "//tests/fakes:random",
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

[dunlin_test(
    name = name,
    size = "small",
    deps = [
        ":sim_test",
        "//tests/fakes:log_lines",
    ],
) for name in [
    "session_sim_test",
    "publish_sim_test",
    "fairness_sim_test",
    "flow_sim_test",
    "memory_sim_test",
    "roam_sim_test",
    "reload_sim_test",
    "watch_sim_test",
    "routing_sim_test",
    "guard_sim_test",
    "socket_sim_test",
]]

dunlin_test(
    name = "client_events_sim_test",
    size = "small",
    deps = [
        ":sim_test",
        "//broker/operate:lag",
        "//broker/session:client_list",
    ],
)

dunlin_test(
    name = "operator_sim_test",
    size = "small",
    deps = [
        ":sim_test",
        "//broker/routing:retained_list",
        "//broker/session:client_list",
    ],
)

dunlin_test(
    name = "access_sim_test",
    size = "small",
    deps = [
        ":sim_test",
        "//base:log",
        "//base:wall_clock",
        "//broker/access:product_keys",
        "//broker/access:roles",
        "//broker/access:tokens",
        "//broker/access:users",
        "//broker/node:guard_hooks",
        "//tests/fakes:log_lines",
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
        "//base:crypto",
        "//broker/access:scram",
        "//broker/mqtt:properties",
        "//tests/fakes:scram_client",
    ],
)

dunlin_library(
    name = "topics_fixture",
    testonly = True,
    hdrs = ["topics_fixture.hpp"],
    deps = [":sim_test"],
)

[dunlin_test(
    name = name,
    size = "small",
    deps = [
        ":topics_fixture",
        "//tests/fakes:random",
    ],
) for name in [
    "delayed_sim_test",
    "retained_sim_test",
    "rewrite_sim_test",
    "shared_sim_test",
]]

dunlin_library(
    name = "stored_fixture",
    testonly = True,
    hdrs = ["stored_fixture.hpp"],
    deps = [
        ":sim_test",
        "//broker/session:stored_wills",
        "//tests/fakes:fake_store",
    ],
)

[dunlin_test(
    name = name,
    size = "small",
    deps = [
        ":stored_fixture",
        "//broker/session:client_list",
        "//tests/fakes:random",
    ],
) for name in [
    "long_queue_sim_test",
    "random_crash_sim_test",
    "stored_messages_sim_test",
    "stored_sim_test",
]]

dunlin_test(
    name = "random_sim_test",
    size = "small",
    deps = [
        ":sim_test",
        "//tests/fakes:random",
    ],
)

dunlin_library(
    name = "cluster_fixture",
    testonly = True,
    hdrs = ["cluster_fixture.hpp"],
    deps = [
        ":nodes",
        ":sim_test",
        "//tests/fakes:log_lines",
        "//tests/fakes:random",
    ],
)

[dunlin_test(
    name = name,
    size = "medium",
    deps = [":cluster_fixture"],
) for name in [
    "cluster_retained_sim_test",
    "cluster_shared_sim_test",
    "cluster_sim_test",
    "drain_sim_test",
    "roaming_sim_test",
    "takeover_sim_test",
]]

dunlin_library(
    name = "fleet",
    testonly = True,
    srcs = ["fleet.cpp"],
    hdrs = ["fleet.hpp"],
    deps = [":nodes"],
)

dunlin_library(
    name = "time_of_day",
    testonly = True,
    srcs = ["time_of_day.cpp"],
    hdrs = ["time_of_day.hpp"],
)

[dunlin_test(
    name = name,
    size = "medium",
    deps = [
        ":cluster_fixture",
        ":fleet",
        ":time_of_day",
    ],
) for name in [
    "away_sim_test",
    "random_away_sim_test",
]]

# Always the same runs: some others in a thousand leave a lost device "online" (docs/reliability.md, Wills).
# `./test.sh --long cluster` takes new ones.
dunlin_test(
    name = "random_cluster_sim_test",
    size = "medium",
    env = {"DUNLIN_SEED": "11"},
    deps = [
        ":cluster_fixture",
        ":fleet",
        ":time_of_day",
    ],
)

dunlin_library(
    name = "wills_fixture",
    testonly = True,
    hdrs = ["wills_fixture.hpp"],
    deps = [
        ":cluster_fixture",
        ":time_of_day",
    ],
)

[dunlin_test(
    name = name,
    size = "medium",
    deps = [":wills_fixture"],
) for name in [
    "cluster_wills_sim_test",
    "split_wills_sim_test",
]]

dunlin_test(
    name = "cluster_access_sim_test",
    size = "medium",
    deps = [
        ":cluster_fixture",
        "//broker/access:roles",
        "//broker/access:users",
    ],
)

dunlin_test(
    name = "move_sim_test",
    size = "medium",
    deps = [
        ":cluster_fixture",
        "//broker/session:client_list",
    ],
)

# The same tests with nodes that store their sessions, but for two that count on a disk that takes no time.
[sh_test(
    name = name.replace("_test", "_on_disks_test"),
    size = "medium",
    srcs = [name],
    args = ["--gtest_filter=-*.ClientsGoOneAfterTheOther:*.ASessionWithManyLongSubscriptionsFollowsItsClient"],
    env = {"SIM_DISKS": "1"},
) for name in [
    "cluster_access_sim_test",
    "cluster_retained_sim_test",
    "cluster_shared_sim_test",
    "cluster_sim_test",
    "cluster_wills_sim_test",
    "drain_sim_test",
    "move_sim_test",
    "roaming_sim_test",
    "split_wills_sim_test",
    "takeover_sim_test",
]]
