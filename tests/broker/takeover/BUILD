load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "connect_history_test",
    size = "small",
    deps = ["//broker/takeover:protocol"],
)

dunlin_test(
    name = "move_test",
    size = "small",
    compute_bound = True,
    deps = [
        "//broker/takeover:protocol",
        "//tests/fakes:random",
    ],
)

dunlin_test(
    name = "recent_connects_test",
    size = "small",
    deps = ["//broker/takeover:protocol"],
)
