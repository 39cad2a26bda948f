load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "admission",
    srcs = ["admission.cpp"],
    hdrs = ["admission.hpp"],
    deps = [
        ":topic_rules",
        "//base:log",
        "//broker/access:rights",
        "//broker/catalog:revocations",
        "//broker/routing:node_context",
    ],
)

dunlin_library(
    name = "base",
    srcs = ["tracer.cpp"],
    hdrs = [
        "base.hpp",
        "past_subscriptions.hpp",
        "tracer.hpp",
    ],
    deps = [
        "//base:wall_clock",
        "//broker/core:session_state",
        "//broker/core:topic_pattern",
        "//broker/moving:connect_history",
        "//broker/operate:session_trace",
        "//broker/routing:actors",
        "//broker/routing:node_context",
        "//runtime:pinned",
    ],
)

dunlin_library(
    name = "changed_rights",
    srcs = ["changed_rights.cpp"],
    hdrs = ["changed_rights.hpp"],
    deps = [
        ":client",
        ":deliveries",
        ":subscriptions",
        ":topic_rules",
        ":wills",
        "//broker/catalog:accounts",
        "//broker/mqtt:topic",
        "//broker/routing:actors",
    ],
)

dunlin_library(
    name = "client",
    srcs = [
        "client.cpp",
        "keep_alive.cpp",
        "login.cpp",
        "output_watch.cpp",
        "read_rate.cpp",
        "reauthentication.cpp",
    ],
    hdrs = [
        "client.hpp",
        "login.hpp",
        "output_watch.hpp",
        "read_rate.hpp",
        "reauthentication.hpp",
    ],
    deps = [
        ":client_host",
        ":disk_copy",
        ":replies",
        ":subscriptions",
        ":topic_rules",
        "//base:crypto",
        "//base:log",
        "//base:utf8",
        "//base:wall_clock",
        "//broker/access:rights",
        "//broker/access:scram",
        "//broker/access:tokens",
        "//broker/access:users",
        "//broker/catalog:revocations",
        "//broker/core:client_aliases",
        "//broker/guard:client_rate",
        "//broker/guard:reactor_watch",
        "//broker/mqtt:decode",
        "//broker/mqtt:encode",
        "//broker/mqtt:topic",
        "//broker/routing:actors",
        "//broker/routing:node_context",
        "//broker/routing:router",
        "//net:connection",
        "//runtime:timer_wheel",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "client_host",
    hdrs = ["client_host.hpp"],
    deps = [
        ":base",
        ":deliveries",
    ],
)

dunlin_library(
    name = "client_list",
    srcs = ["client_list.cpp"],
    hdrs = ["client_list.hpp"],
    deps = [
        ":registry",
        "//broker/operate:client_query",
        "//broker/routing:node_context",
    ],
)

dunlin_library(
    name = "connect_rules",
    srcs = ["connect_rules.cpp"],
    hdrs = ["connect_rules.hpp"],
    deps = [
        ":topic_rules",
        "//base:utf8",
        "//broker/guard:kept_memory",
        "//broker/mqtt:decode",
        "//broker/mqtt:message",
        "//broker/routing:actors",
        "//broker/settings",
    ],
)

dunlin_library(
    name = "deliveries",
    srcs = [
        "deliveries.cpp",
        "disk_queue.cpp",
    ],
    hdrs = [
        "deliveries.hpp",
        "disk_queue.hpp",
    ],
    deps = [
        ":base",
        ":disk_copy",
        ":events",
        "//base:log",
        "//broker/operate:lag",
        "//broker/routing:actors",
        "//broker/store:node_store",
        "//broker/store:records",
    ],
)

dunlin_library(
    name = "disk_copy",
    srcs = ["disk_copy.cpp"],
    hdrs = ["disk_copy.hpp"],
    deps = [
        ":base",
        "//broker/core:session_copy",
        "//broker/routing:actors",
        "//broker/store:records",
    ],
)

dunlin_library(
    name = "epoch",
    hdrs = ["epoch.hpp"],
    deps = ["//base:wall_clock"],
)

dunlin_library(
    name = "events",
    srcs = ["events.cpp"],
    hdrs = ["events.hpp"],
    deps = [
        ":base",
        "//base:log",
        "//base:wall_clock",
        "//broker/operate:client_events",
        "//broker/routing:actors",
    ],
)

dunlin_library(
    name = "handshake",
    srcs = [
        "handshake.cpp",
        "partial_connect.hpp",
    ],
    hdrs = ["handshake.hpp"],
    deps = [
        ":admission",
        ":connect_rules",
        "//base:crypto",
        "//base:log",
        "//base:wall_clock",
        "//broker/access:authenticate",
        "//broker/catalog:accounts",
        "//broker/guard:failed_logins",
        "//broker/mqtt:decode",
        "//broker/mqtt:encode",
        "//broker/routing:node_context",
        "//broker/settings:listener_profile",
        "//net:connection",
    ],
)

dunlin_library(
    name = "presence",
    srcs = ["presence.cpp"],
    hdrs = ["presence.hpp"],
    deps = [
        "//base:log",
        "//base:wall_clock",
        "//broker/routing:actors",
    ],
)

dunlin_library(
    name = "recent_connects",
    hdrs = ["recent_connects.hpp"],
    deps = ["//third_party:absl_hash"],
)

dunlin_library(
    name = "registry",
    srcs = [
        "lost_clients.cpp",
        "registry.cpp",
        "relocations.cpp",
    ],
    hdrs = [
        "lost_clients.hpp",
        "registry.hpp",
        "relocations.hpp",
        "standstill.hpp",
        "table.hpp",
    ],
    deps = [
        ":epoch",
        ":handshake",
        ":recent_connects",
        ":session",
        ":wills",
        "//base:log",
        "//base:stable_hash",
        "//broker/moving:registry_side",
        "//broker/moving:session_side",
        "//broker/routing:actors",
        "//broker/routing:node_context",
        "//broker/routing:outbox",
        "//broker/routing:peer_interests",
        "//broker/routing:router",
        "//broker/routing:stamps",
        "//broker/store:kept_records",
        "//runtime:carried",
        "//runtime:pinned",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "replies",
    srcs = ["replies.cpp"],
    hdrs = [
        "pending_answers.hpp",
        "replies.hpp",
    ],
    deps = [
        ":base",
        "//broker/access:scram",
        "//broker/mqtt:encode",
        "//broker/routing:actors",
        "//proto:config",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "session",
    srcs = [
        "move.cpp",
        "session.cpp",
    ],
    hdrs = [
        "move.hpp",
        "session.hpp",
    ],
    deps = [
        ":changed_rights",
        ":client",
        ":deliveries",
        ":disk_copy",
        ":events",
        ":handshake",
        ":presence",
        ":replies",
        ":subscriptions",
        ":wills",
        "//base:log",
        "//base:wall_clock",
        "//broker/core:session_copy",
        "//broker/moving:session_side",
        "//broker/routing:actors",
        "//runtime:carried",
        "//runtime:timer_wheel",
    ],
)

dunlin_library(
    name = "stored_sessions",
    srcs = ["stored_sessions.cpp"],
    hdrs = ["stored_sessions.hpp"],
    deps = [
        ":registry",
        "//broker/routing:node_context",
    ],
)

dunlin_library(
    name = "stored_wills",
    srcs = ["stored_wills.cpp"],
    hdrs = ["stored_wills.hpp"],
    deps = [
        "//broker/routing:node_context",
        "//broker/store:kept_records",
        "//broker/store:node_store",
    ],
)

dunlin_library(
    name = "subscriptions",
    srcs = ["subscriptions.cpp"],
    hdrs = ["subscriptions.hpp"],
    deps = [
        ":base",
        ":deliveries",
        ":disk_copy",
        ":topic_rules",
        "//base:log",
        "//broker/routing:actors",
        "//proto:config",
    ],
)

dunlin_library(
    name = "topic_rules",
    srcs = ["topic_rules.cpp"],
    hdrs = ["topic_rules.hpp"],
    deps = [
        "//broker/core:delayed",
        "//broker/core:topic_rewrite",
        "//broker/mqtt:reason",
        "//broker/settings",
    ],
)

dunlin_library(
    name = "wills",
    srcs = ["wills.cpp"],
    hdrs = ["wills.hpp"],
    deps = [
        ":client_host",
        ":epoch",
        ":topic_rules",
        "//broker/core:session_state",
        "//broker/moving:session_side",
        "//broker/routing:router",
        "//broker/routing:stamps",
    ],
)
