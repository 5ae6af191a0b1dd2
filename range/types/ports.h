// The ports through which a store acts on the world: transport, observer, clock, engine, log
// directory.
//
// The real ports are in server/, and the simulated ones in tests/sim. The store calls them in the
// thread of its turn. A port must not block for long or call back into the store.

#ifndef RASPUTIN_RANGE_TYPES_PORTS_H_
#define RASPUTIN_RANGE_TYPES_PORTS_H_

#include <memory>
#include <vector>

#include "absl/strings/cord.h"
#include "consensus/core/event.h"
#include "consensus/core/message.h"
#include "consensus/core/types.h"
#include "consensus/log/segment_file.h"
#include "kv/engine/engine.h"
#include "range/types/halt.h"
#include "range/types/health.h"
#include "range/types/read_permit.h"
#include "range/types/readers.h"
#include "range/types/request.h"

namespace rasputin::type::v1 {
class RangeComparison;
}  // namespace rasputin::type::v1

namespace rasputin::range {

using consensus::ClockReading;

// Carries group messages to other stores.
class Transport {
 public:
  virtual ~Transport() = default;
  // Sends all messages of a turn for one store. They may be lost or delayed, but not altered.
  virtual void Send(StoreId to, std::vector<consensus::Message> messages) = 0;
};

// Writes that this store answered early in one term, and that are gone; see range/async/README.md.
struct LeaderOnlyLoss {
  RangeId range;
  consensus::Term term;
  uint64_t writes = 0;
  // Their versions lie above the first of these, and not above the second.
  uint64_t after_version = 0;
  uint64_t last_version = 0;
  bool certain = true;  // If false, the store has left the range, and they may have survived.
};

// Is told what happens in the store, in order.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void OnEvent(const consensus::Event& event) = 0;
  // A local range is new or its descriptor has changed. Open also reports each range once. `leads`
  // says whether the local replica leads it now. The generations of a range never go back.
  virtual void OnDescriptor(const RangeDescriptor& descriptor, bool leads) = 0;
  // This store's replica of `range` learnt of a leader (0: none known).
  virtual void OnLeader(RangeId range, StoreId leader) = 0;
  // This store has no replica of `range` any more.
  virtual void OnRemoved(RangeId /*range*/) {}
  // This store's replica of `range` now stands where a snapshot put it.
  virtual void OnInstalled(RangeId /*range*/, consensus::LogPosition /*position*/) {}
  // A get was served by lease, and further ones need no turn. The permit replaces earlier ones for
  // its keys. It must not be used after the store is closed.
  virtual void OnReadPermit(const std::shared_ptr<const ReadPermit>& /*permit*/) {}
  virtual void OnLeaderOnlyLoss(const LeaderOnlyLoss& /*loss*/) {}
  virtual void OnHalt(const Halt& /*halt*/) {}
  // The verdict on this store has changed.
  virtual void OnHealth(const Health& /*health*/) {}
  // This store has compared the replicas of a range that it leads, and proposes this verdict.
  virtual void OnCompared(RangeId /*range*/, const type::v1::RangeComparison& /*verdict*/) {}
  // A command was applied. The simulator's checkers use this.
  virtual void OnApplied(RangeId /*range*/, consensus::Index /*index*/, consensus::Term /*term*/,
                         const absl::Cord& /*command*/) {}
};

// Re-reads the time within a turn: a lease is checked after the state was read [H-10], [S-8].
class Clock {
 public:
  virtual ~Clock() = default;
  virtual ClockReading Now() = 0;
};

struct Ports {
  consensus::log::SegmentDirectory* directory = nullptr;
  kv::Engine* engine = nullptr;
  Transport* transport = nullptr;
  Observer* observer = nullptr;
  Clock* clock = nullptr;
  // Without readers, the store does their work in its own thread.
  Readers* readers = nullptr;
  // Without these two, the store keeps no such records.
  CrashJournal* crashes = nullptr;
  Evidence* evidence = nullptr;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_PORTS_H_
