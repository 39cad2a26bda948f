load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "base_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base:control_groups",
        "//base:host_port",
        "//base:json_string",
        "//base:log",
        "//base:stable_hash",
        "//base:utf8",
        "//tests/fakes:log_lines",
    ],
)
