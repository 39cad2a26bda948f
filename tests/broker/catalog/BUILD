load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "accounts_test",
    size = "small",
    deps = ["//broker/catalog:accounts"],
)

dunlin_test(
    name = "catalog_test",
    size = "small",
    deps = [
        "//broker/catalog",
        "//broker/catalog:item_stamps",
        "//tests/rules:faulty_env",
        "//tests/rules:temp_dir",
    ],
)

dunlin_test(
    name = "remembered_test",
    size = "small",
    deps = ["//broker/catalog:remembered"],
)

dunlin_test(
    name = "revocations_test",
    size = "small",
    deps = ["//broker/catalog:revocations"],
)

dunlin_test(
    name = "sharing_test",
    size = "small",
    deps = [
        "//broker/catalog:sharing",
        "//tests/fakes:random",
        "//tests/rules:temp_dir",
    ],
)
