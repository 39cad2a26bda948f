load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "webhook",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//net/http_client",
        "//rules:common",
        "//rules/queue:message_queue",
    ],
)
