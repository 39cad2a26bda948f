load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "client_test",
    size = "small",
    deps = [
        "//net/http_client",
        "//tests/fakes:http_server",
    ],
)
