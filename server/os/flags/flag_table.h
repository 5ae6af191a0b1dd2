// The table of the server's flags, which flags.cc parses and describes.
//
// The defaults that are shown are read from a default Flags value by each row's own getter.

#ifndef RASPUTIN_SERVER_OS_FLAGS_FLAG_TABLE_H_
#define RASPUTIN_SERVER_OS_FLAGS_FLAG_TABLE_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "server/os/flags/flags.h"

namespace rasputin::server {

struct Flag {
  std::string name;
  std::string value;  // Placeholder; empty: takes no value.
  std::string sentence;
  std::function<std::string(const Flags&)> get;
  // Empty: taken. Otherwise what is wrong, as "must be ...".
  std::function<std::string(const std::string&, Flags*)> set;
  bool is_path = false;  // May hold any bytes, and what would elsewhere be a quote or a comment.
  uint64_t Flags::*number = nullptr;
  bool Flags::*is_on = nullptr;
};

std::vector<Flag> AllFlags();

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_FLAG_TABLE_H_
