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
    name = "delayed_messages",
    srcs = ["delayed_messages.cpp"],
    hdrs = ["delayed_messages.hpp"],
    deps = [
        ":kept_target",
        ":node_context",
        "//broker/core:delayed",
        "//broker/store:kept_records",
        "//runtime:counters",
        "//runtime:next_turn",
    ],
)

dunlin_library(
    name = "ingress",
    srcs = ["ingress.cpp"],
    hdrs = ["ingress.hpp"],
    deps = [
        ":actors",
        ":node_context",
        ":router",
        "//broker/mqtt:properties",
        "//rules:interfaces",
        "//runtime:pinned",
        "//third_party:absl_hash",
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
    name = "kept_target",
    srcs = ["kept_target.cpp"],
    hdrs = ["kept_target.hpp"],
    deps = [
        ":node_context",
        ":outbox",
        "//broker/store:node_store",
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
    name = "outbox",
    srcs = [
        "outbox.cpp",
        "store_target.cpp",
    ],
    hdrs = [
        "outbox.hpp",
        "store_target.hpp",
    ],
    deps = [
        ":actors",
        ":node_context",
        "//runtime:counters",
        "//runtime:next_turn",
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
    name = "peer_target",
    srcs = ["peer_target.cpp"],
    hdrs = ["peer_target.hpp"],
    deps = [
        ":outbox",
        "//broker/core:forwarded",
        "//runtime:counters",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "peer_interests",
    srcs = ["peer_interests.cpp"],
    hdrs = ["peer_interests.hpp"],
    deps = [
        ":joining_nodes",
        ":own_interests",
        ":peer_target",
        ":stamps",
        "//base:log",
        "//base:stable_hash",
        "//broker/mqtt:topic",
        "//runtime:next_turn",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "receiver_status",
    hdrs = ["receiver_status.hpp"],
    deps = ["//broker/core:shared_text"],
)

dunlin_library(
    name = "retained_part",
    srcs = ["retained_part.cpp"],
    hdrs = ["retained_part.hpp"],
    deps = [
        ":actors",
        ":kept_target",
        ":node_context",
        ":peer_interests",
        "//broker/core:forwarded",
        "//broker/core:retained",
        "//broker/store:kept_records",
        "//runtime:next_turn",
    ],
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
    name = "retained_list",
    srcs = ["retained_list.cpp"],
    hdrs = ["retained_list.hpp"],
    deps = [
        ":node_context",
        ":shard",
        "//broker/operate:retained_facts",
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
    name = "rule_target",
    srcs = ["rule_target.cpp"],
    hdrs = ["rule_target.hpp"],
    deps = [
        ":outbox",
        "//base:log",
        "//rules:interfaces",
        "//rules:record",
        "//runtime:counters",
    ],
)

dunlin_library(
    name = "shard",
    srcs = [
        "shard.cpp",
        "shard_retained.cpp",
        "shard_rules.cpp",
        "shard_shared.cpp",
    ],
    hdrs = ["shard.hpp"],
    deps = [
        ":actors",
        ":delayed_messages",
        ":node_context",
        ":outbox",
        ":peer_interests",
        ":retained_part",
        ":router",
        ":rule_target",
        ":shared_groups",
        "//base:wall_clock",
        "//broker/core:retained_feeds",
        "//broker/core:topic_index",
        "//broker/mqtt:properties",
        "//rules:record",
        "//runtime:carried",
        "//runtime:pinned",
        "//runtime:spawn_function",
    ],
)

dunlin_library(
    name = "shared_groups",
    srcs = ["shared_groups.cpp"],
    hdrs = ["shared_groups.hpp"],
    deps = [
        ":outbox",
        ":peer_target",
        "//base:stable_hash",
        "//broker/core:shared_group",
        "//broker/mqtt:topic",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "stored_messages",
    srcs = ["stored_messages.cpp"],
    hdrs = ["stored_messages.hpp"],
    deps = [
        ":node_context",
        ":shard",
    ],
)
