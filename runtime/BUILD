load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//cluster:__pkg__",
    "//net:__pkg__",
    "//rules:__subpackages__",
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "carried",
    hdrs = ["carried.hpp"],
    deps = ["//third_party:caf"],
)

dunlin_library(
    name = "counters",
    hdrs = ["counters.hpp"],
    deps = ["//base:histogram"],
)

dunlin_library(
    name = "cpu_limit",
    srcs = ["cpu_limit.cpp"],
    hdrs = ["cpu_limit.hpp"],
    deps = ["//base:control_groups"],
)

dunlin_library(
    name = "next_turn",
    hdrs = ["next_turn.hpp"],
    deps = [":reactor"],
)

dunlin_library(
    name = "standstill",
    hdrs = ["standstill.hpp"],
    deps = [
        ":reactor",
        "//base:wall_clock",
    ],
)

dunlin_library(
    name = "pinned",
    hdrs = ["pinned.hpp"],
    deps = [
        ":reactor",
        ":told",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "reactor",
    srcs = [
        "epoll_set.cpp",
        "inbox.cpp",
        "reactor.cpp",
    ],
    hdrs = [
        "buffer_pool.hpp",
        "epoll_set.hpp",
        "inbox.hpp",
        "reactor.hpp",
        "turn_clock.hpp",
        "turn_meter.hpp",
    ],
    deps = [
        ":counters",
        ":timer_wheel",
        "//base:log",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "spawn_function",
    hdrs = ["spawn_function.hpp"],
    deps = [
        ":told",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "timer_wheel",
    hdrs = ["timer_wheel.hpp"],
)

dunlin_library(
    name = "told",
    hdrs = ["told.hpp"],
    deps = ["//third_party:caf"],
)

dunlin_library(
    name = "work_pool",
    srcs = ["work_pool.cpp"],
    hdrs = ["work_pool.hpp"],
    deps = [":reactor"],
)
