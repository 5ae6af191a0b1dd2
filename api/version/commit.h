// The commit that this program was built from.
//
// Whatever depends on this target is linked again after each commit, so only the code that prints
// --version should use it. Thread-safe.

#ifndef RASPUTIN_API_VERSION_COMMIT_H_
#define RASPUTIN_API_VERSION_COMMIT_H_

namespace rasputin::api {

// Returns twelve hexadecimal digits, followed by "-modified" if tracked files differed from the
// commit. Returns "unrecorded" if the program was built by `bazel test`, in another workspace, or
// from sources that came neither from a clone nor from `git archive`.
const char* Commit();

}  // namespace rasputin::api

#endif  // RASPUTIN_API_VERSION_COMMIT_H_
