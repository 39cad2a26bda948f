load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "store_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base:bytes",
        "//broker/store:disk_store",
        "//broker/store:groups",
        "//broker/store:inspection",
        "//broker/store:kept_records",
        "//broker/store:records",
        "//tests/fakes:fake_store",
        "//tests/fakes:random",
        "//tests/rules:faulty_env",
        "//tests/rules:temp_dir",
        "//tests/storage:damage",
        "//tests/storage:power_cut_env",
    ],
)
