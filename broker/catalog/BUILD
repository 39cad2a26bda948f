load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "accounts",
    srcs = ["accounts.cpp"],
    hdrs = ["accounts.hpp"],
    deps = [
        ":catalog",
        "//base:crypto",
        "//base:log",
        "//base:wall_clock",
        "//broker/access:authenticate",
        "//broker/access:password_hash",
        "//broker/access:product_keys",
        "//broker/access:roles",
        "//broker/access:users",
        "//broker/access:web_tokens",
        "//broker/mqtt:reason",
        "//broker/mqtt:topic",
    ],
)

dunlin_library(
    name = "catalog",
    srcs = ["catalog.cpp"],
    hdrs = ["catalog.hpp"],
    deps = [
        ":item_stamps",
        "//base:log",
        "//base:stable_hash",
        "//base:wall_clock",
        "//proto:catalog",
        "//proto:config",
        "//storage:database",
        "//storage:group_commit",
        "//third_party:absl_status",
        "//third_party:rocksdb",
    ],
)

dunlin_library(
    name = "outdated",
    srcs = ["outdated.cpp"],
    hdrs = ["outdated.hpp"],
    deps = [
        ":catalog",
        "//base:wall_clock",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "remembered",
    hdrs = ["remembered.hpp"],
    deps = ["//proto:catalog"],
)

dunlin_library(
    name = "revocations",
    srcs = ["revocations.cpp"],
    hdrs = ["revocations.hpp"],
    deps = [
        "//broker/access:tokens",
    ],
)

dunlin_library(
    name = "sharing",
    srcs = ["sharing.cpp"],
    hdrs = ["sharing.hpp"],
    deps = [
        ":catalog",
        "//base:stable_hash",
    ],
)

dunlin_library(
    name = "item_stamps",
    hdrs = ["item_stamps.hpp"],
)
