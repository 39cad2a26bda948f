load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "takeover_test",
    size = "small",
    srcs = glob(
        ["*_test.cpp"],
        exclude = ["move_test.cpp"],
    ),
    deps = ["//broker/modes/takeover:protocol"],
)

dunlin_test(
    name = "move_test",
    size = "small",
    compute_bound = True,
    deps = [
        "//broker/modes/takeover:protocol",
        "//tests/fakes:random",
    ],
)
