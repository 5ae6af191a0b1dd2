# Everything external is an installed library or a local shim: Bazel downloads nothing.
# third_party/repositories.bzl lists them, for this workspace and for those that use it.
workspace(name = "rasputin")

load("//third_party:repositories.bzl", "rasputin_repositories")

rasputin_repositories()
