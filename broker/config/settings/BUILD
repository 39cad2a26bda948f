load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "settings",
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//broker/access",
        "//broker/core",
        "//broker/guard",
        "//broker/operate/metrics",
        "//broker/mqtt",
        "//net",
        "//proto:config",
        "//third_party:absl_hash",
    ],
)
