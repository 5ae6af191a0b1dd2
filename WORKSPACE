# Everything external is a system library or a local shim: nothing is downloaded.
# third_party/repositories.bzl lists them, for this workspace and for those that use it.
workspace(name = "rasputin")

load("//third_party:repositories.bzl", "rasputin_repositories")

rasputin_repositories()
