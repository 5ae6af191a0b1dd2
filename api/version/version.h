// The version of this release.
//
// The build takes it from the file VERSION in the root. Thread-safe.

#ifndef RASPUTIN_API_VERSION_VERSION_H_
#define RASPUTIN_API_VERSION_VERSION_H_

namespace rasputin::api {

// Returns MAJOR.MINOR.PATCH.
const char* Version();

}  // namespace rasputin::api

#endif  // RASPUTIN_API_VERSION_VERSION_H_
