load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "control",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/api",
        "//broker/api/http",
        "//broker/mqtt",
        "//broker/operate",
        "//broker/routing",
        "//broker/session",
        "//proto:api",
        "//runtime",
    ],
)
