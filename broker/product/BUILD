load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "product",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/api",
        "//broker/access/catalog",
        "//broker/config",
        "//broker/mqtt",
        "//proto:api",
        "//proto:catalog",
        "//proto:config",
        "//proto:product",
        "//third_party:absl_time",
        "//third_party:absl_hash",
        "//third_party:absl_status",
        "//third_party:protobuf",
    ],
)

filegroup(
    name = "actions",
    srcs = glob(["*_actions.cpp"]),
    visibility = ["//tests/bench:__pkg__"],
)
