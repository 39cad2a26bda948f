load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "bridge",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/mqtt",
        "//broker/mqtt_client",
        "//proto:config",
        "//rules:common",
        "//rules/connector",
        "//rules/queue:message_queue",
    ],
)
