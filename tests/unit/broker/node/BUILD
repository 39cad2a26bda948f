load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "node_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base",
        "//broker/access/catalog",
        "//broker/node",
        "//tests/unit/rules:temp_dir",
        "//third_party:caf",
    ],
)
