load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "session",
    srcs = glob(["**/*.cpp"]),
    hdrs = glob(["**/*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/catalog",
        "//broker/core",
        "//broker/guard",
        "//broker/mqtt",
        "//broker/operate",
        "//broker/routing",
        "//broker/settings",
        "//broker/store",
        "//net",
        "//proto:config",
        "//runtime",
        "//third_party:absl_hash",
        "//third_party:protobuf",
    ],
)
