// What one node has learnt by asking all stores one question.
//
// These are plain values. The functions that judge and merge them are pure, so their tests need no
// cluster.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_SURVEY_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_SURVEY_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/strings/match.h"
#include "rasputin/inspection/v1/inspection.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::server {

struct SurveyedStore {
  enum class Contact : uint8_t {
    kAnswered,   // `answer` comes from this store.
    kAbsent,     // `answer` comes from a node at its address that does not have it open.
    kSilent,     // `failure` says why no answer came.
    kOtherSide,  // It runs, but a recovery has declared it lost, or the asking store.
  };

  uint64_t id() const { return descriptor.store_id(); }
  bool answered() const { return contact == Contact::kAnswered; }
  // `failure` may quote OpenSSL or the other node, so only these terms tell.
  bool tells_of_expiry() const { return absl::StrContains(failure, "expired"); }
  bool lacks_tls() const {
    return absl::StrContains(failure, "certificate") || absl::StrContains(failure, "TLS");
  }

  bool lacks_data() const {
    const inspection::v1::Health& health = answer.health();
    return !health.missing_files().empty() || health.store().lacks_values() ||
           health.store().damaged_values() > 0;
  }

  type::v1::StoreDescriptor descriptor;
  bool declared_lost = false;  // An operator has recovered ranges without it.
  Contact contact = Contact::kSilent;
  std::string failure;
  inspection::v1::InspectResponse answer;
  // Its wall clock is at least so far ahead of the asking node's, or behind it if this is negative.
  int64_t clock_offset_ms = 0;
};

// One range of the asking node's copy of the directory.
struct SurveyedRange {
  uint64_t id = 0;
  uint32_t voters_wanted = 0;
  absl::InlinedVector<uint64_t, 3> voters;  // These are ids of stores.
  // A dropped range has 0. The vacant end of the key space counts as part of the meta range.
  uint64_t collection_id = 0;
  bool is_joint = false;  // `voters` has both those that come and those that go.
};

struct Survey {
  uint64_t cluster_id = 0;
  uint64_t own_store_id =
      0;  // If the asking node has no store, this is 0, and it asks only itself.
  uint64_t now_ms = 0;
  std::vector<SurveyedStore> stores;  // They ascend by id.
  uint64_t range_count = 0;
  // Only a survey of health has the rest.
  std::vector<SurveyedRange> ranges;
  std::vector<type::v1::RangeDescriptor> directory;  // `ranges` is made from this.
  std::set<uint64_t> collections_over_quota;
  std::set<uint64_t> stuck_creations;  // These are ids of collections.
  std::vector<type::v1::Collection> collections;
  bool knows_labels = true;  // This is false until the node has read the list of all these stores.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_SURVEY_H_
