load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "api_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base:version",
        "//broker/api:audit_log",
        "//broker/api:history",
        "//broker/api:key_rights",
        "//broker/api:proto_json",
        "//broker/api:route_table",
        "//broker/api:routes",
        "//proto:api",
        "//proto:config",
        "//rules:record",
    ],
)
