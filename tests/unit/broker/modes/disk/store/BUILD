load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "store_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base",
        "//broker/modes/disk/store",
        "//storage",
        "//tests/fakes:fake_store",
        "//tests/fakes:random",
        "//tests/unit/rules:faulty_env",
        "//tests/unit/rules:temp_dir",
        "//tests/unit/storage:damage",
        "//tests/unit/storage:power_cut_env",
    ],
)
