load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "database",
    testonly = True,
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//tests:__subpackages__"],
    deps = [
        "//broker/modes/postgresql/inbox",
        "//broker/mqtt",
        "//broker/modes/postgresql/client",
        "//tests/fakes:random",
    ],
)
