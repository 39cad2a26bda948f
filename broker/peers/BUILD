load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "absence",
    srcs = ["absence.cpp"],
    hdrs = ["absence.hpp"],
    deps = [
        ":disk_backlog",
        ":link",
        ":local_parts",
        "//base:log",
    ],
)

dunlin_library(
    name = "disk_backlog",
    srcs = ["disk_backlog.cpp"],
    hdrs = ["disk_backlog.hpp"],
    deps = [
        ":stored_frames",
    ],
)

dunlin_library(
    name = "peer_disk",
    srcs = ["peer_disk.cpp"],
    hdrs = ["peer_disk.hpp"],
    deps = [
        "//base:log",
        "//rules:spool",
        "//runtime:reactor",
        "//storage:group_commit",
    ],
)

dunlin_library(
    name = "kept_frame",
    srcs = ["kept_frame.cpp"],
    hdrs = ["kept_frame.hpp"],
    deps = [
        "//base:bytes",
        "//broker/core:forwarded",
        "//broker/core:incoming",
        "//broker/core:session_copy",
        "//proto:cluster",
    ],
)

dunlin_library(
    name = "confirmations",
    srcs = ["confirmations.cpp"],
    hdrs = ["confirmations.hpp"],
    deps = [
        ":link",
        ":local_parts",
    ],
)

dunlin_library(
    name = "stored_frames",
    srcs = ["stored_frames.cpp"],
    hdrs = ["stored_frames.hpp"],
    deps = [
        ":peer_disk",
        ":kept_frame",
    ],
)

dunlin_library(
    name = "fences",
    hdrs = ["fences.hpp"],
    deps = ["//broker/routing:peer_messages"],
)

dunlin_library(
    name = "jobs",
    hdrs = ["jobs.hpp"],
    deps = [
        "//broker/core:incoming",
        "//proto:cluster",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "kept_wills",
    hdrs = ["kept_wills.hpp"],
    deps = [
        "//broker/core:session_state",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "link",
    srcs = ["link.cpp"],
    hdrs = ["link.hpp"],
    deps = [
        ":peer_disk",
        "//base:log",
        "//broker/operate:cluster_facts",
        "//broker/routing:peer_messages",
        "//cluster:channel",
        "//cluster:frame",
        "//cluster:greeting",
        "//proto:cluster",
        "//runtime:reactor",
    ],
)

dunlin_library(
    name = "other_nodes",
    srcs = [
        "farewell.cpp",
        "other_nodes.cpp",
        "operators.cpp",
    ],
    hdrs = ["other_nodes.hpp"],
    deps = [
        ":peer",
        ":shared_bans",
        "//base:log",
        "//base:wall_clock",
        "//broker/routing:node_context",
        "//cluster:frame",
        "//cluster:greeting",
        "//cluster:membership",
        "//proto:config",
        "//runtime:spawn_function",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "local_parts",
    hdrs = ["local_parts.hpp"],
    deps = [
        "//broker/routing:actors",
        "//broker/routing:node_context",
        "//runtime:pinned",
    ],
)

dunlin_library(
    name = "message_exchange",
    srcs = ["message_exchange.cpp"],
    hdrs = ["message_exchange.hpp"],
    deps = [
        ":absence",
        ":jobs",
        ":link",
        ":local_parts",
        ":confirmations",
        "//broker/core:forwarded",
        "//broker/routing:router",
        "//broker/routing:shared_groups",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "operator_exchange",
    srcs = ["operator_exchange.cpp"],
    hdrs = ["operator_exchange.hpp"],
    deps = [
        ":link",
        ":local_parts",
        ":shared_bans",
        "//base:wall_clock",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "peer",
    srcs = ["peer.cpp"],
    hdrs = ["peer.hpp"],
    deps = [
        ":link",
        ":local_parts",
        ":message_exchange",
        ":operator_exchange",
        ":session_exchange",
        "//runtime:carried",
    ],
)

dunlin_library(
    name = "session_exchange",
    srcs = ["session_exchange.cpp"],
    hdrs = ["session_exchange.hpp"],
    deps = [
        ":absence",
        ":fences",
        ":kept_wills",
        ":link",
        ":local_parts",
        ":confirmations",
        "//base:wall_clock",
        "//broker/core:forwarded",
        "//broker/routing:router",
    ],
)

dunlin_library(
    name = "shared_bans",
    srcs = ["shared_bans.cpp"],
    hdrs = ["shared_bans.hpp"],
    deps = [
        "//broker/guard:ban",
        "//broker/guard:ban_file",
    ],
)
