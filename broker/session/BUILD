load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "session",
    srcs = glob(["**/*.cpp"]),
    hdrs = glob(["**/*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/commands",
        "//broker/access",
        "//broker/access/catalog",
        "//broker/config/settings",
        "//broker/core",
        "//broker/guard",
        "//broker/mqtt",
        "//broker/operate",
        "//broker/operate/history",
        "//broker/routing",
        "//broker/routing/store",
        "//net",
        "//proto:config",
        "//runtime",
        "//third_party:absl_hash",
        "//third_party:protobuf",
    ],
)
