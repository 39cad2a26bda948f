package(default_visibility = ["//visibility:private"])

config_setting(
    name = "system_allocator",
    define_values = {"allocator": "system"},
    visibility = ["//visibility:public"],
)

exports_files(
    [".python-version"],
    visibility = ["//tools:__pkg__"],
)
