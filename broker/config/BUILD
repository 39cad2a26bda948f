load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "config",
    srcs = [
        "check.cpp",
        "check_access.cpp",
        "check_cluster.cpp",
        "check_http.cpp",
        "check_listeners.cpp",
        "check_logins.cpp",
        "check_roles.cpp",
        "check_rules.cpp",
        "check_topics.cpp",
        "closed.cpp",
        "config.cpp",
        "fill.cpp",
        "override.cpp",
        "render.cpp",
        "show.cpp",
    ],
    hdrs = [
        "check.hpp",
        "check_https.hpp",
        "check_logins.hpp",
        "closed.hpp",
        "config.hpp",
        "fill.hpp",
        "override.hpp",
        "render.hpp",
        "show.hpp",
    ],
    deps = [
        ":http_keys",
        ":listener_options",
        ":path_from",
        ":tree",
        ":value",
        ":why_not_yaml",
        ":yaml",
        "//base:json_string",
        "//base:log",
        "//base:utf8",
        "//broker/access:password_hash",
        "//broker/access:roles",
        "//broker/access:scram",
        "//broker/access:web_tokens",
        "//broker/core:topic_pattern",
        "//broker/core:topic_rewrite",
        "//broker/guard:address",
        "//broker/metrics:topic_meters",
        "//broker/mqtt:topic",
        "//net:tls_context",
        "//net:transport_options",
        "//proto:config",
        "//third_party:absl_status",
        "//third_party:openssl",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "http_keys",
    srcs = ["http_keys.cpp"],
    hdrs = ["http_keys.hpp"],
    deps = [
        "//proto:config",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "last_run",
    srcs = ["last_run.cpp"],
    hdrs = ["last_run.hpp"],
    deps = [
        ":config",
        "//base:log",
        "//broker/guard:ban_writer",
        "//storage:data_format",
    ],
)

dunlin_library(
    name = "listener_options",
    srcs = ["listener_options.cpp"],
    hdrs = ["listener_options.hpp"],
    deps = [
        "//net:transport_options",
        "//proto:config",
    ],
)

dunlin_library(
    name = "path_from",
    srcs = ["path_from.cpp"],
    hdrs = ["path_from.hpp"],
    deps = [":tree"],
)

dunlin_library(
    name = "rule_json",
    srcs = ["rule_json.cpp"],
    hdrs = ["rule_json.hpp"],
    deps = [
        ":config",
        "//proto:config",
        "//third_party:absl_status",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "to_settings",
    srcs = ["to_settings.cpp"],
    hdrs = ["to_settings.hpp"],
    deps = [
        ":config",
        ":http_keys",
        ":value",
        "//base:crypto",
        "//broker/access:product_keys",
        "//broker/access:roles",
        "//broker/guard:ban_list",
        "//broker/settings",
    ],
)

dunlin_library(
    name = "tree",
    srcs = ["tree.cpp"],
    hdrs = ["tree.hpp"],
    deps = ["//third_party:absl_status"],
)

dunlin_library(
    name = "value",
    srcs = ["value.cpp"],
    hdrs = ["value.hpp"],
    deps = ["//base:host_port"],
)

dunlin_library(
    name = "why_not_yaml",
    srcs = ["why_not_yaml.cpp"],
    hdrs = ["why_not_yaml.hpp"],
)

dunlin_library(
    name = "yaml",
    srcs = ["yaml.cpp"],
    hdrs = ["yaml.hpp"],
    deps = [
        ":tree",
        "//third_party:yaml_cpp",
    ],
)
