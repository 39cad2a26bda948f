load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "peers",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/commands",
        "//broker/core",
        "//broker/guard",
        "//broker/operate",
        "//broker/routing",
        "//cluster",
        "//proto:cluster",
        "//proto:config",
        "//rules:common",
        "//runtime",
        "//storage",
        "//third_party:absl_hash",
        "//third_party:absl_status",
        "//third_party:protobuf",
    ],
)
