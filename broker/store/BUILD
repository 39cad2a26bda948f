load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "disk_store",
    srcs = ["disk_store.cpp"],
    hdrs = ["disk_store.hpp"],
    deps = [
        ":database_files",
        ":ledger",
        ":node_store",
        "//base:log",
        "//base:wall_clock",
        "//proto:config",
        "//storage:group_commit",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "database_files",
    srcs = ["database_files.cpp"],
    hdrs = ["database_files.hpp"],
    deps = [
        ":node_store",
        ":pieces",
        "//base:bytes",
        "//storage:database",
    ],
)

dunlin_library(
    name = "groups",
    srcs = ["groups.cpp"],
    hdrs = ["groups.hpp"],
    deps = [
        ":pieces",
        ":records",
        ":session_store",
    ],
)

dunlin_library(
    name = "inspection",
    srcs = ["inspection.cpp"],
    hdrs = ["inspection.hpp"],
    deps = [
        ":database_files",
        ":ledger",
        ":node_store",
        "//storage:copy_database",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "kept_records",
    srcs = ["kept_records.cpp"],
    hdrs = ["kept_records.hpp"],
    deps = [
        ":node_store",
        ":records",
    ],
)

dunlin_library(
    name = "ledger",
    srcs = ["ledger.cpp"],
    hdrs = ["ledger.hpp"],
    deps = [
        ":groups",
        ":kept_records",
        ":node_store",
        ":records",
        ":session_store",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "node_store",
    hdrs = ["node_store.hpp"],
    deps = [
        ":session_store",
        "//broker/core:long_queue",
        "//broker/core:publisher",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "pieces",
    srcs = ["pieces.cpp"],
    hdrs = ["pieces.hpp"],
    deps = [
        ":node_store",
        ":records",
    ],
)

dunlin_library(
    name = "records",
    srcs = ["records.cpp"],
    hdrs = ["records.hpp"],
    deps = [
        ":session_store",
        "//base:bytes",
    ],
)

dunlin_library(
    name = "session_store",
    hdrs = ["session_store.hpp"],
    deps = [
        "//broker/core:delivery",
        "//broker/core:long_queue",
        "//broker/core:session_state",
    ],
)
