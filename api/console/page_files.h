// Gives the files of the folder `page`, which the build compiles into the program.
//
// The source of this function is written by embed.sh. The function is thread-safe.

#ifndef RASPUTIN_API_CONSOLE_PAGE_FILES_H_
#define RASPUTIN_API_CONSOLE_PAGE_FILES_H_

#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::api {

struct PageFile {
  absl::string_view name;  // It has no folder.
  absl::string_view content;
};

std::vector<PageFile> PageFiles();

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_PAGE_FILES_H_
