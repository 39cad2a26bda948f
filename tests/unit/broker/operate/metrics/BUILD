load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "metrics_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/operate/metrics",
        "//broker/mqtt",
    ],
)
