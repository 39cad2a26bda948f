load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = ["//visibility:public"])

# The rule set depends on the subfolders. The subfolders depend on everything else in this folder.
RULE_SET = ["rule_set.*"]

dunlin_library(
    name = "common",
    srcs = glob(
        ["*.cpp"],
        exclude = RULE_SET,
    ),
    hdrs = glob(
        ["*.hpp"],
        exclude = RULE_SET,
    ),
    deps = [
        "//base",
        "//base:completion_guard",
        "//proto:config",
        "//rules/queue:message_queue",
        "//runtime",
        "//storage",
        "//third_party:absl_status",
        "//third_party:boost_json",
        "//third_party:caf",
        "//third_party:rocksdb",
    ],
)

dunlin_library(
    name = "rules",
    srcs = ["rule_set.cpp"],
    hdrs = ["rule_set.hpp"],
    deps = [
        ":common",
        "//rules/inbound",
        "//rules/outbound",
    ],
)
