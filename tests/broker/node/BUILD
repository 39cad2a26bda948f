load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "node_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base:wall_clock",
        "//broker/node:cluster_metrics",
        "//broker/node:file_watch",
        "//broker/node:guard_metrics",
        "//broker/node:incarnation",
        "//broker/node",
        "//broker/node:service_manager",
        "//tests/rules:temp_dir",
        "//third_party:caf",
    ],
)
