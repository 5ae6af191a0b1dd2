// An interval of the keys of one collection.
//
// This is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_COLLECTION_INTERVAL_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_COLLECTION_INTERVAL_H_

#include <cstdint>
#include <string>

namespace rasputin::server {

struct CollectionInterval {
  uint64_t collection = 0;
  std::string start;  // The first user key. Empty means the first of the collection.
  std::string end;    // This user key is excluded. Empty means the end of the collection.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_COLLECTION_INTERVAL_H_
