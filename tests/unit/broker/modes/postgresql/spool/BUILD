load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "write_queue_test",
    size = "small",
    deps = [
        "//broker/modes/postgresql/spool",
        "//tests/fakes:random",
    ],
)
