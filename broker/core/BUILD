load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "core",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//base:completion_guard",
        "//broker/mqtt",
        "//third_party:absl_hash",
        "//third_party:absl_status",
        "//third_party:re2",
    ],
)
