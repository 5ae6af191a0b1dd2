// A client that keeps one stream of watches open, at one node after the other.
//
// It only records what it sends and gets. Stage::Stream makes it slow at times. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_WATCHER_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_WATCHER_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/collections/keyspace_journal.h"
#include "tests/sim/collections/keyspace_requests.h"
#include "tests/sim/collections/stage.h"

namespace rasputin::sim::collections::keyspace {

class Watcher {
 public:
  Watcher(Stage* stage, Journal* journal, Requests* requests)
      : stage_(stage), journal_(journal), requests_(requests) {}

  static std::vector<std::string> Situations();

  // Opens a stream, or else creates or cancels a watch or asks for progress.
  void Act();
  // Returns "" if its watches have all up to `revision`. Otherwise it asks for progress.
  std::string Behind(int64_t revision);
  void Stop() { stream_ = nullptr; }
  // Returns the node of its stream, or -1.
  int node() const { return stream_ == nullptr ? -1 : process_.first; }

 private:
  void Open();
  void OnResponse(const pb::WatchResponse& response);
  void AskForProgress();

  Stage* const stage_;
  Journal* const journal_;
  Requests* const requests_;
  std::shared_ptr<Stage::OpenStream> stream_;
  WatchStream* record_ = nullptr;
  Process process_;
  std::set<int64_t> watches_;  // These are created and not canceled.
  int64_t progress_ = 0;
  uint64_t snapshots_ = 0;  // The node had installed so many at the last response.
};

}  // namespace rasputin::sim::collections::keyspace

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_WATCHER_H_
