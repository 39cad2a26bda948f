load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "amqp",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/access/catalog",
        "//broker/guard",
        "//broker/operate/metrics",
        "//broker/routing",
        "//broker/config/settings",
        "//net",
        "//proto:config",
        "//rules/queue:message_queue",
        "//rules:common",
        "//runtime",
        "//third_party:caf",
    ],
)
