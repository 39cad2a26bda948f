load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "authenticate",
    srcs = ["authenticate.cpp"],
    hdrs = ["authenticate.hpp"],
    deps = [
        ":product_keys",
        ":tokens",
        ":users",
        "//broker/mqtt:packet",
    ],
)

dunlin_library(
    name = "password_hash",
    srcs = ["password_hash.cpp"],
    hdrs = ["password_hash.hpp"],
    deps = [
        "//base:crypto",
        "//third_party:crypt",
        "//third_party:openssl",
    ],
)

dunlin_library(
    name = "product_keys",
    srcs = ["product_keys.cpp"],
    hdrs = ["product_keys.hpp"],
    deps = [
        ":rights",
        "//base:crypto",
        "//third_party:absl_hash",
        "//third_party:openssl",
    ],
)

dunlin_library(
    name = "rights",
    srcs = ["rights.cpp"],
    hdrs = ["rights.hpp"],
    deps = [
        "//broker/core:topic_pattern",
        "//broker/mqtt:compare_filters",
        "//broker/mqtt:topic",
    ],
)

dunlin_library(
    name = "roles",
    srcs = ["roles.cpp"],
    hdrs = ["roles.hpp"],
    deps = [
        ":rights",
        "//broker/mqtt:topic",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "scram",
    srcs = ["scram.cpp"],
    hdrs = ["scram.hpp"],
    deps = ["//base:crypto"],
)

dunlin_library(
    name = "tokens",
    srcs = ["tokens.cpp"],
    hdrs = ["tokens.hpp"],
    deps = [
        ":rights",
        "//base:crypto",
    ],
)

dunlin_library(
    name = "users",
    srcs = ["users.cpp"],
    hdrs = ["users.hpp"],
    deps = [
        ":password_hash",
        ":product_keys",
        ":scram",
        "//base:crypto",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "web_tokens",
    srcs = ["web_tokens.cpp"],
    hdrs = ["web_tokens.hpp"],
    deps = [
        "//third_party:absl_status",
        "//third_party:cjose",
    ],
)

dunlin_library(
    name = "login_changes",
    hdrs = ["login_changes.hpp"],
)
