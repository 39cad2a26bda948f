load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "commands",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/mqtt",
        "//proto:command",
        "//proto:config",
        "//storage",
        "//third_party:absl_status",
    ],
)
