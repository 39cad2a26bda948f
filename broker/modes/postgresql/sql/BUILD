package(default_visibility = ["//broker/modes/postgresql/client:__pkg__"])

filegroup(
    name = "migrations",
    srcs = glob(["migrations/*.sql"]),
)

# A type must exist before a function uses it. The order of the other files does not matter.
filegroup(
    name = "types",
    srcs = ["functions/types.sql"],
)

filegroup(
    name = "functions",
    srcs = glob(
        ["functions/*.sql"],
        exclude = ["functions/types.sql"],
    ),
)
