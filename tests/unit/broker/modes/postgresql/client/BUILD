load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "lease_test",
    size = "small",
    deps = [
        "//broker/modes/postgresql/client",
        "//tests/fakes:random",
    ],
)
