load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "spool",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/modes/postgresql/inbox",
        "//broker/modes/postgresql/client",
        "//broker/session",
        "//rules",
        "//rules:common",
        "//rules/outbound",
        "//third_party:absl_status",
        "//third_party:caf",
    ],
)
