load("//tools/bazel:cc.bzl", "dunlin_program", "linked_first")

dunlin_program(
    name = "dunlin",
    srcs = ["main.cpp"] + linked_first([
        "protocol",
        "sessions",
        "foundation",
        "transports",
        "rules",
        "rocketmq",
    ]),
    visibility = ["//visibility:public"],
    deps = [
        "//broker/cli",
        "//broker/node",
        "//load",
        "//third_party:mimalloc",
    ],
)
