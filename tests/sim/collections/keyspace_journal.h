// What the clients of a keyspace have asked and were told, in true time.
//
// These are plain values, which keyspace_judge.h judges at the end of a run.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_JOURNAL_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_JOURNAL_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/collections/keyspace_model.h"
#include "tests/sim/scheduler.h"

namespace rasputin::sim::collections::keyspace {

inline constexpr RealTime kNever = INT64_MAX;

// Names a node and counts its starts.
using Process = std::pair<int, uint64_t>;

// What clients knew when a request was sent.
struct Knowledge {
  RealTime time = 0;
  int64_t seen = 1;       // The highest revision that any of them had seen.
  int64_t shown = 0;      // The highest one that the request's process had shown [E-9].
  int64_t compacted = 0;  // The highest compaction that was acknowledged.
};

// A call of the service KV. A lone operation is recorded as a transaction.
struct KeyCall {
  pb::TxnRequest request;
  Knowledge began;
  RealTime ended = kNever;
  int node = 0;
  bool unknown = false;  // It has failed, but may have been executed.
  std::string error;     // It is empty after a success.
  pb::TxnResponse response;
};

struct LeaseLife {
  RealTime promised_until = 0;      // A grant or a renewal has promised it.
  RealTime revoked_from = kNever;   // The first revocation was sent.
  RealTime reported_gone = kNever;  // A client was first told that it does not exist.

  bool MayBeGone(RealTime time) const { return time >= std::min(promised_until, revoked_from); }
};

struct WatchStream {
  struct Creation {
    pb::WatchCreateRequest request;
    Knowledge sent;
  };
  int node = 0;
  std::map<int64_t, Creation> creations;  // The client chooses the ids.
  std::deque<Knowledge> progress_requests;
  std::vector<std::pair<RealTime, pb::WatchResponse>> responses;
};

struct KeyDump {
  Knowledge began;
  RealTime fixed = 0;  // It holds no write that began after this time.
  int64_t revision = 0;
  Changes keys;
};

struct Journal {
  int64_t seen() const { return first_seen.rbegin()->first; }
  int64_t SeenAt(RealTime time) const {
    int64_t highest = 1;
    for (const auto& [revision, when] : first_seen) highest = when < time ? revision : highest;
    return highest;
  }
  // Returns when a client first saw this revision or a higher one.
  RealTime FirstSeen(int64_t revision) const {
    const auto found = first_seen.lower_bound(revision);
    return found == first_seen.end() ? kNever : found->second;
  }
  // Returns the highest revision to which the keyspace may have been compacted at this time.
  int64_t CompactedAtMost(RealTime time) const {
    int64_t highest = 0;
    for (const auto& [sent, revision] : compactions) {
      if (sent <= time) highest = std::max(highest, revision);
    }
    return highest;
  }
  Knowledge Know(RealTime now, const Process& process) {
    return {now, seen(), shown[process], compacted};
  }
  void See(RealTime now, int64_t revision) {
    if (revision > seen()) first_seen[revision] = now;
  }
  void Show(RealTime now, const Process& process, int64_t revision) {
    See(now, revision);
    shown[process] = std::max(shown[process], revision);
  }

  Model model;  // It has the changes that the keyspace has listed.
  std::deque<KeyCall> calls;
  std::deque<WatchStream> streams;
  std::vector<KeyDump> dumps;
  std::map<int64_t, LeaseLife> leases;
  std::vector<std::pair<RealTime, int64_t>> compactions;  // Holds each request, by its sending.
  RealTime calm_until = 0;                                // No fault came earlier.
  int64_t compacted = 0;
  std::map<int64_t, RealTime> first_seen{{1, 0}};
  std::map<Process, int64_t> shown;
};

}  // namespace rasputin::sim::collections::keyspace

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_JOURNAL_H_
