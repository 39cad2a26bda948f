load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "connector",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//rules/queue:message_queue",
    ],
)
