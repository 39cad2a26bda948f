load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "kafka",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//proto:config",
        "//rules:common",
        "//rules/connector",
        "//rules/queue:message_queue",
        "//third_party:librdkafka",
    ],
)
