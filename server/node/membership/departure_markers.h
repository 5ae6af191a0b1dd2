// Keeps the files in the storage directory that say where a store stands on its way out.
//
// `rasputin kubernetes stop` creates the empty file LEAVING, or a further store of the node does.
// The next start renames it to RETURNING, and that becomes REMOVED while a store that has left its
// cluster is deleted. Each step is durable, and may be repeated after a crash. departure.h decides
// when to take the steps.
//
// The directory must be locked. The class keeps no state, so it is thread-safe.

#ifndef RASPUTIN_SERVER_NODE_MEMBERSHIP_DEPARTURE_MARKERS_H_
#define RASPUTIN_SERVER_NODE_MEMBERSHIP_DEPARTURE_MARKERS_H_

#include <string>
#include <utility>

#include "absl/status/status.h"

namespace rasputin::server {

class DepartureMarkers {
 public:
  explicit DepartureMarkers(std::string storage_dir) : path_(std::move(storage_dir)) {}

  bool IsLeaving() const;
  bool IsReturning() const;

  absl::Status MarkLeaving() const;
  // Turns LEAVING into RETURNING, and finishes an interrupted DeleteStore. Each start calls it
  // before it looks at the store.
  absl::Status Recover() const;
  // Removes RETURNING, if it is there.
  absl::Status EndReturn() const;
  // Deletes the files of a returning store, and its marker last. The audit files stay.
  absl::Status DeleteStore() const;

 private:
  bool Has(const char* name) const;
  absl::Status Rename(const char* from, const char* to) const;
  absl::Status Remove(const char* name) const;
  absl::Status Sync() const;
  absl::Status FinishDeleting() const;

  const std::string path_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_MEMBERSHIP_DEPARTURE_MARKERS_H_
