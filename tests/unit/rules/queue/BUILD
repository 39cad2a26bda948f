load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "queue_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//rules/queue",
        "//tests/unit/rules:disk_use",
        "//tests/unit/rules:temp_dir",
        "//tests/unit/storage:damage",
    ],
)
