load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "routing",
    srcs = glob(["**/*.cpp"]),
    hdrs = glob(["**/*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//base:locked_ptr",
        "//broker/access",
        "//broker/config/settings",
        "//broker/core",
        "//broker/guard",
        "//broker/mqtt",
        "//broker/operate",
        "//broker/operate/history",
        "//broker/routing/store",
        "//net",
        "//proto:cluster",
        "//rules:common",
        "//runtime",
        "//third_party:absl_hash",
        "//third_party:caf",
    ],
)
