// Recognises a path, such as /dev/stderr, that stands for an open descriptor of this process.
//
// The file behind it belongs to whoever has opened it, so a command must not replace or truncate
// it.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_NAMED_DESCRIPTOR_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_NAMED_DESCRIPTOR_H_

#include <unistd.h>

#include <filesystem>
#include <optional>
#include <string>
#include <system_error>

#include "absl/strings/numbers.h"

namespace rasputin::client {

inline std::optional<int> NamedDescriptor(std::filesystem::path path) {
  constexpr int kLinksMax = 40;
  std::error_code error;
  const std::filesystem::path own = std::filesystem::canonical("/proc/self/fd", error);
  for (int links = 0; !error && links < kLinksMax; ++links) {
    const std::filesystem::path folder = std::filesystem::absolute(path, error).parent_path();
    if (int descriptor = 0; std::filesystem::canonical(folder, error) == own &&
                            absl::SimpleAtoi(path.filename().string(), &descriptor))
      return descriptor;
    path = folder / std::filesystem::read_symlink(path, error);
  }
  return std::nullopt;
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_NAMED_DESCRIPTOR_H_
