load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "cli_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    data = [
        "//docs:access.md",
        "//tools:dunlin.sample.yaml",
    ],
    deps = [
        "//base:version",
        "//broker/cli",
        "//broker/cli:client_text",
        "//broker/cli:cluster_text",
        "//broker/cli:status_text",
    ],
)
