load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "operate_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/config:to_settings",
        "//broker/operate:client_events",
        "//broker/operate:client_query",
        "//broker/operate:config_diff",
        "//broker/operate:lag",
        "//broker/operate:reloader",
        "//broker/operate:traces",
    ],
)
