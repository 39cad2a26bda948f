load(":cc.bzl", "HEADER_COPTS", "SIMULATION", "dunlin_groups")
load(":precompiled_header.bzl", "precompiled_header")

package(default_visibility = ["//visibility:public"])

config_setting(
    name = "optimized",
    values = {"compilation_mode": "opt"},
)

config_setting(
    name = "grouped",
    define_values = {"separate": "none"},
    values = {"compilation_mode": "opt"},
)

dunlin_groups()

COMMON_HEADERS = [
    "algorithm",
    "array",
    "atomic",
    "charconv",
    "chrono",
    "condition_variable",
    "deque",
    "filesystem",
    "fstream",
    "functional",
    "future",
    "iostream",
    "map",
    "memory",
    "mutex",
    "optional",
    "random",
    "set",
    "span",
    "sstream",
    "string",
    "thread",
    "variant",
    "vector",
    "absl/container/btree_map.h",
    "absl/container/btree_set.h",
    "absl/container/flat_hash_map.h",
    "absl/container/flat_hash_set.h",
    "absl/status/statusor.h",
    "absl/strings/escaping.h",
    "absl/strings/str_cat.h",
    "absl/strings/str_split.h",
    "caf/all.hpp",
    "google/protobuf/descriptor.pb.h",
    "google/protobuf/generated_message_reflection.h",
    "google/protobuf/map_entry.h",
    "google/protobuf/map_field_inl.h",
    "google/protobuf/message.h",
    "google/protobuf/repeated_field.h",
]

precompiled_header(
    name = "common",
    copts = HEADER_COPTS + SIMULATION,
    headers = COMMON_HEADERS,
)

precompiled_header(
    name = "test",
    testonly = True,
    copts = HEADER_COPTS + ["-O0"],
    headers = COMMON_HEADERS + ["gmock/gmock.h"],
)

config_setting(
    name = "all_separate",
    define_values = {"separate": "all"},
    visibility = ["//visibility:public"],
)
