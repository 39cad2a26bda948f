load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "http_client",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = ["//third_party:libcurl"],
)
