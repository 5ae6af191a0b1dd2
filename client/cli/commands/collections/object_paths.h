// The rules by which the names of objects and the paths of files stand for each other.
//
// docs/guide/objects.md explains them. A slash separates folders in both. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_PATHS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_PATHS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::client {

// The files of an unfinished download have such names.
inline constexpr char kDraftPrefix[] = ".rasputin-";
inline constexpr char kDraftSuffix[] = ".part";
bool IsDraftName(absl::string_view part);

// Returns "b" for "a/b" and for "a/b/".
std::string LastPart(absl::string_view path);
// Adds a slash unless there is one. The top of a collection stays "".
std::string AsFolder(absl::string_view name);
// Tells whether the path ends in a slash, in "." or in "..", or is empty.
bool SpellsFolder(absl::string_view path);

// Returns what precedes the contents of the folder `source` within the target: "" or its own name
// with a slash. The result does not depend on what exists, so a second run goes to the same place.
std::string PlaceOfFolder(absl::string_view source, absl::string_view target, bool is_only_source);
// Refuses several sources if one has no name of its own, or if two have the same.
absl::Status CheckSourcesDiffer(const std::vector<std::string>& sources);
// Refuses a path that could leave its folder, or that another spelling could reach as well. It may
// be empty or end in a slash.
absl::Status CheckStaysWithin(absl::string_view path);

// Finds the paths that need a folder in the place of an earlier file. They must come in order.
class FilesInTheWay {
 public:
  // Returns whether the path is free. If so, it counts as a file unless it ends in a slash.
  bool Admit(const std::string& path);

 private:
  std::vector<std::string> files_;  // Each is a prefix of the next.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_PATHS_H_
