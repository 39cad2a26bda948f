load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "inbox",
    srcs = glob(["**/*.cpp"]),
    hdrs = glob(["**/*.hpp"]),
    visibility = [
        "//broker/cli:__pkg__",
        "//broker/node:__pkg__",
        "//broker/modes/postgresql:__subpackages__",
        "//tests:__subpackages__",
    ],
    deps = [
        "//base",
        "//base:batch_pacer",
        "//broker/core",
        "//broker/modes/postgresql/client",
        "//broker/routing",
        "//broker/operate/history",
        "//broker/session",
        "//runtime",
        "//third_party:absl_hash",
    ],
)
