filegroup(
    name = "sql",
    srcs = glob(["*.sql"]),
    visibility = ["//broker/modes/postgresql/client:__pkg__"],
)
