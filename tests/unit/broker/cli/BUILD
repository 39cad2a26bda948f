load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "cli_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    data = [
        "//tools:dunlin.sample.yaml",
    ],
    deps = [
        "//base",
        "//broker/cli",
        "//tests/fakes:authority",
    ],
)
