load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "codec",
    srcs = ["codec.cpp"],
    hdrs = ["codec.hpp"],
)

dunlin_library(
    name = "queue_reader",
    srcs = ["queue_reader.cpp"],
    hdrs = [
        "queue_reader.hpp",
        "sources.hpp",
    ],
    deps = [
        ":codec",
        "//base:log",
        "//proto:config",
        "//rules/queue:message_queue",
        "//runtime:reactor",
    ],
)

dunlin_library(
    name = "backend_login",
    srcs = ["backend_login.cpp"],
    hdrs = ["backend_login.hpp"],
    deps = [
        ":protocol",
        "//base:crypto",
        "//broker/access:rights",
        "//broker/catalog",
        "//broker/catalog:accounts",
        "//broker/settings",
    ],
)

dunlin_library(
    name = "messages",
    srcs = ["messages.cpp"],
    hdrs = ["messages.hpp"],
    deps = [
        ":protocol",
        "//rules:interfaces",
        "//rules:json_text",
        "//rules/queue:message_queue",
    ],
)

dunlin_library(
    name = "protocol",
    srcs = ["protocol.cpp"],
    hdrs = ["protocol.hpp"],
    deps = [":codec"],
)

dunlin_library(
    name = "server",
    srcs = [
        "backend_connection.cpp",
        "backend_connection.hpp",
        "server.cpp",
    ],
    hdrs = ["server.hpp"],
    deps = [
        ":backend_login",
        ":messages",
        ":protocol",
        ":queue_reader",
        "//base:log",
        "//base:wall_clock",
        "//broker/catalog:accounts",
        "//broker/guard:failed_logins",
        "//broker/routing:node_context",
        "//broker/settings:listener_profile",
        "//net:connection",
        "//rules:interfaces",
        "//rules:mapping",
        "//runtime:spawn_function",
        "//third_party:caf",
    ],
)
