// What the clients of objects have asked and seen, and whether that can be true.
//
// The versions of the successful writes give each name one timeline. Everything else must fit it.
// The journal knows neither rows nor nodes, and is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_OBJECT_JOURNAL_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_OBJECT_JOURNAL_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "rasputin/object/v1/object.pb.h"
#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

class ObjectJournal {
 public:
  struct Write {
    uint64_t expires() const { return ttl_ms == 0 ? 0 : version + (ttl_ms << 16); }

    std::string name;
    std::string tag;  // Its place in `writes`, which a put stores as its content type.
    bool deletes = false;
    std::string bytes;
    uint64_t ttl_ms = 0;
    std::optional<uint64_t> replaces;  // The version that it must have found; 0 means none.
    RealTime began = 0;
    RealTime ended = 0;
    uint64_t version = 0;  // It is 0 unless the write has succeeded.
    bool unknown = false;
  };
  // An answer that tells which version a name had, where 0 means none.
  struct Sighting {
    std::string name;
    uint64_t at = 0;
    RealTime began = 0;
    uint64_t clock_min = 0;  // These two bound all clocks meanwhile.
    uint64_t clock_max = 0;
    RealTime ended = 0;
    uint64_t version = 0;
  };

  // Returns the put that `info` describes, or null if it describes none.
  const Write* PutOf(const object::v1::ObjectInfo& info);
  // Returns the first contradiction, or "". Pieces must outlive their object by `keep_ms`.
  std::string Judge(const std::vector<Feed>& feeds, uint64_t keep_ms);

  std::deque<Write> writes;
  std::vector<Sighting> sightings;
  std::vector<Sighting> losses;  // Readers were told that the pieces of these versions are gone.

 private:
  // Returns the version that the name had at `at`, if only writes up to `written_to` count.
  uint64_t VersionAt(const std::string& name, uint64_t written_to, uint64_t at);
  bool Fits(const Write& write);
  bool Fits(const Sighting& sighting);
  bool Fits(const Feed& feed);

  std::map<std::string, std::map<uint64_t, const Write*>> timelines_;
  std::set<std::string> doubtful_;  // A write to these names has kept an unknown outcome.
  std::map<size_t, uint64_t> shown_versions_;  // The key is the place in `writes`.
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_OBJECT_JOURNAL_H_
