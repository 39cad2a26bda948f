load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "peers_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/peers",
        "//tests/fakes:fake_peer_disk",
    ],
)
