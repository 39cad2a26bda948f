package(default_visibility = ["//visibility:public"])

constraint_setting(name = "os")

# Those that Bazel's own files name.
[constraint_value(name = name, constraint_setting = ":os") for name in [
    "android", "freebsd", "ios", "linux", "osx", "openbsd", "tvos", "visionos", "watchos", "windows",
]]

alias(name = "macos", actual = ":osx")
