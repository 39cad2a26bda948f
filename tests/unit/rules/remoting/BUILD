load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "remoting_test",
    size = "small",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//proto:config",
        "//rules/remoting",
        "//rules/remoting:name_server",
    ],
)
