load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "nonces",
    hdrs = ["nonces.hpp"],
    deps = ["//third_party:absl_hash"],
)

dunlin_library(
    name = "openapi",
    srcs = [
        "actions.cpp",
        "ban_actions.cpp",
        "device_actions.cpp",
        "identity_actions.cpp",
        "instance_actions.cpp",
        "message_actions.cpp",
        "openapi.cpp",
        "refused_actions.cpp",
        "token_actions.cpp",
        "trace_actions.cpp",
    ],
    hdrs = [
        "actions.hpp",
        "openapi.hpp",
    ],
    deps = [
        ":nonces",
        ":signed_call",
        "//base:log",
        "//broker/access:product_keys",
        "//broker/access:rights",
        "//broker/api:http",
        "//broker/api:proto_json",
        "//broker/api:route_table",
        "//broker/catalog",
        "//broker/config:tree",
        "//broker/mqtt:topic",
        "//proto:api",
        "//proto:catalog",
        "//proto:config",
        "//proto:product",
        "//third_party:absl_status",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "signed_call",
    srcs = ["signed_call.cpp"],
    hdrs = ["signed_call.hpp"],
    deps = [
        "//base:crypto",
        "//broker/access:product_keys",
        "//broker/api:http",
        "//third_party:absl_status",
    ],
)
