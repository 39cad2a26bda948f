load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "actors",
    hdrs = ["actors.hpp"],
    deps = [
        ":peer_messages",
        ":receiver_status",
        "//broker/access:rights",
        "//broker/core:delivery",
        "//broker/core:filter",
        "//broker/core:incoming",
        "//broker/core:publisher",
        "//broker/core:session_state",
        "//broker/mqtt:packet",
        "//broker/operate:session_facts",
        "//broker/operate:trace",
        "//broker/settings:listener_profile",
        "//net:connection",
        "//rules:interfaces",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "joining_nodes",
    hdrs = ["joining_nodes.hpp"],
    deps = [
        ":actors",
        "//runtime:reactor",
    ],
)

dunlin_library(
    name = "targets",
    srcs = [
        "kept_target.cpp",
        "outbox.cpp",
        "peer_interests.cpp",
        "peer_routes.cpp",
        "peer_target.cpp",
        "rule_target.cpp",
        "store_target.cpp",
    ],
    hdrs = [
        "kept_target.hpp",
        "outbox.hpp",
        "peer_interests.hpp",
        "peer_routes.hpp",
        "peer_target.hpp",
        "rule_target.hpp",
        "store_target.hpp",
    ],
    deps = [
        ":actors",
        ":joining_nodes",
        ":node_context",
        ":own_interests",
        ":stamps",
        "//base:log",
        "//base:stable_hash",
        "//broker/core:forwarded",
        "//broker/mqtt:topic",
        "//broker/store:node_store",
        "//rules:interfaces",
        "//rules:record",
        "//runtime:counters",
        "//runtime:next_turn",
        "//runtime:standstill",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "node_context",
    srcs = ["node_context.cpp"],
    hdrs = ["node_context.hpp"],
    deps = [
        ":actors",
        "//base:stable_hash",
        "//base:wall_clock",
        "//broker/access:login_changes",
        "//broker/guard:node_guard",
        "//broker/guard:reactor_watch",
        "//broker/mqtt:topic",
        "//broker/operate:client_events",
        "//broker/operate:traces",
        "//broker/settings",
        "//broker/store:node_store",
        "//runtime:work_pool",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "own_interests",
    srcs = ["own_interests.cpp"],
    hdrs = ["own_interests.hpp"],
    deps = [
        "//base:stable_hash",
        "//proto:cluster",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "peer_messages",
    hdrs = ["peer_messages.hpp"],
    deps = [
        "//broker/core:delayed",
        "//broker/core:incoming",
        "//broker/core:session_state",
        "//broker/operate:cluster_facts",
        "//broker/operate:session_facts",
        "//net:connection",
        "//proto:cluster",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "receiver_status",
    hdrs = ["receiver_status.hpp"],
    deps = ["//broker/core:shared_text"],
)

dunlin_library(
    name = "stamps",
    hdrs = ["stamps.hpp"],
    deps = [
        "//base:wall_clock",
        "//broker/mqtt:message",
        "//runtime:reactor",
    ],
)

dunlin_library(
    name = "router",
    hdrs = ["router.hpp"],
    deps = [
        ":actors",
        ":node_context",
    ],
)

dunlin_library(
    name = "shard",
    srcs = [
        "delayed_messages.cpp",
        "ingress.cpp",
        "retained_list.cpp",
        "retained_part.cpp",
        "shard.cpp",
        "shard_retained.cpp",
        "shard_rules.cpp",
        "shard_shared.cpp",
        "shared_groups.cpp",
        "stored_messages.cpp",
    ],
    hdrs = [
        "delayed_messages.hpp",
        "ingress.hpp",
        "outdated_topics.hpp",
        "retained_list.hpp",
        "retained_part.hpp",
        "shard.hpp",
        "shared_groups.hpp",
        "stored_messages.hpp",
    ],
    deps = [
        ":actors",
        ":node_context",
        ":router",
        ":targets",
        "//base:stable_hash",
        "//base:wall_clock",
        "//broker/core:delayed",
        "//broker/core:forwarded",
        "//broker/core:retained",
        "//broker/core:retained_feeds",
        "//broker/core:shared_group",
        "//broker/core:topic_index",
        "//broker/mqtt:properties",
        "//broker/mqtt:topic",
        "//broker/operate:retained_facts",
        "//broker/store:kept_records",
        "//rules:interfaces",
        "//rules:record",
        "//runtime:carried",
        "//runtime:counters",
        "//runtime:next_turn",
        "//runtime:pinned",
        "//runtime:spawn_function",
        "//third_party:absl_hash",
    ],
)
