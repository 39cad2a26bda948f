load("//tools/bazel:cc.bzl", "dunlin_binary")

dunlin_binary(
    name = "dunlin",
    srcs = ["main.cpp"],
    visibility = ["//visibility:public"],
    deps = [
        "//broker/cli",
        "//broker/node",
        "//third_party:mimalloc",
    ],
)
