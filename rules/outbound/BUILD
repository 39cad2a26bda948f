load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "outbound",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//base:batch_pacer",
        "//proto:config",
        "//rules/queue:message_queue",
        "//rules:common",
        "//runtime",
        "//third_party:caf",
    ],
)
