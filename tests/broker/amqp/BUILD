load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "amqp_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/amqp:backend_login",
        "//broker/amqp:codec",
        "//broker/amqp:messages",
        "//broker/amqp:protocol",
    ],
)
