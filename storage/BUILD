load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//rules:__subpackages__",
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "copy_database",
    srcs = ["copy_database.cpp"],
    hdrs = ["copy_database.hpp"],
    deps = ["//third_party:absl_status"],
)

dunlin_library(
    name = "database",
    srcs = ["database.cpp"],
    hdrs = ["database.hpp"],
    deps = [
        ":repair",
        ":repair_count",
        ":sync_times",
        "//base:log",
        "//proto:config",
        "//third_party:absl_status",
        "//third_party:rocksdb",
    ],
)

dunlin_library(
    name = "data_format",
    srcs = ["data_format.cpp"],
    hdrs = ["data_format.hpp"],
    deps = ["//third_party:absl_status"],
)

dunlin_library(
    name = "group_commit",
    hdrs = ["group_commit.hpp"],
)

dunlin_library(
    name = "repair",
    srcs = ["repair.cpp"],
    hdrs = ["repair.hpp"],
    visibility = ["//visibility:private"],
    deps = [
        "//base:bytes",
        "//third_party:rocksdb",
    ],
)

dunlin_library(
    name = "repair_count",
    hdrs = ["repair_count.hpp"],
)

dunlin_library(
    name = "sync_times",
    hdrs = ["sync_times.hpp"],
    deps = ["//base:histogram"],
)
