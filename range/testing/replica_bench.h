// A fixture for unit tests of the parts of a store.
//
// It provides store 1 with a log and an engine in memory, a replica table and an outbox, and
// records what leaves through the ports. Nothing runs by itself. Keys are user keys of the default
// collection, and a replica has the id of its store.

#ifndef RASPUTIN_RANGE_TESTING_REPLICA_BENCH_H_
#define RASPUTIN_RANGE_TESTING_REPLICA_BENCH_H_

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "consensus/core/message.h"
#include "consensus/lease/lease_table.h"
#include "consensus/log/shared_log.h"
#include "consensus/log/testing/memory_directory.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/range_state/range_rows.h"
#include "range/load/load_book.h"
#include "range/replica/replica.h"
#include "range/replica/version_clock.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class ReplicaBench : public testing::Test,
                     public Transport,
                     public Observer,
                     public Clock,
                     public Completion {
 protected:
  static constexpr consensus::Duration kLease = std::chrono::seconds(2);
  static constexpr uint64_t kForgottenStore = 9;

  ReplicaBench();

  static RangeDescriptor Range(uint64_t id, const std::string& start, const std::string& end,
                               const std::vector<uint64_t>& stores = {1, 2, 3},
                               uint64_t generation = 1);
  // These describe one merge: range 5 has absorbed range 6, and holds [a, z) at generation 4.
  static RangeDescriptor MergedRange();
  static storage::v1::AbsorbedRange MergeRecord();
  // Returns a message of term 1 for this store.
  static consensus::Message From(uint64_t store, uint64_t range, consensus::MessageBody body);
  // Returns an append of an uncommitted, empty entry at index 2.
  static consensus::AppendRequest AppendOfOneEntry();
  // Returns an update by which `store` supports this one, and the disk works, for kLease from now.
  consensus::lease::LeaseUpdate SupportBy(uint64_t store) const;
  // These requests are routed to range 5 at generation 1.
  Request GetRequest(const std::string& key);
  Request SetRequest(const std::string& key);

  static void WriteRows(const RangeDescriptor& descriptor, const kv::AppliedState& applied,
                        kv::IndexedBatch* to);
  // Puts a new range into the engine, the log and `recovered`, but not into the table.
  void Persist(const RangeDescriptor& descriptor);
  Replica* AddFollower(const RangeDescriptor& descriptor);
  Replica* AddLeader(const RangeDescriptor& descriptor);
  // Adds range 5 with the keys [a, m) and no other member. It serves for kLease.
  Replica* AddLoneLeader();
  void Drop(uint64_t range);
  // Runs the group until all its records are durable, and discards its messages.
  void Replicate(Replica* replica);
  // Applies the committed entries, and discards their answers and effects.
  void Apply(Replica* replica);

  void Advance(consensus::Duration time);
  consensus::log::Lsn SyncLog();
  void FlushEngine();
  bool HasLog(uint64_t range) const;

  // These empty the outbox and return what it delivered.
  std::vector<Outcome> TakeOutcomes();
  std::vector<consensus::Message> TakeSent();
  // Fails the test unless exactly one message was sent and it has this kind of body.
  template <typename Body>
  Body TakeOnly() {
    const std::vector<consensus::Message> sent = TakeSent();
    EXPECT_EQ(sent.size(), 1u);
    return std::get<Body>(sent.at(0).body);
  }

  StoreOptions options;
  const ClockReading opened_at = StartTime();
  ClockReading now = opened_at;
  consensus::log::MemoryDirectory directory;
  kv::MemoryEngine engine;
  InlineReaders readers;
  const Ports ports{&directory, &engine, this, this, this, &readers};
  storage::v1::StoreManifest manifest = MakeManifest();
  consensus::log::Recovered recovered;
  const std::unique_ptr<consensus::log::SharedLog> log = MakeLog();
  consensus::lease::LeaseTable leases{StoreId(1)};
  VersionClock versions{now};
  LoadBook loads{now.boot, options.seed};
  kv::IndexedBatch batch{&engine};
  ReplicaTable replicas{MakeContext()};
  Outbox outbox{ports.transport, &replicas, manifest};
  int transport_calls = 0;
  // Lists the calls of the observer as "holds 5", "leads 5", "store 2 leads 5" and "removed 5".
  std::vector<std::string> observed;

 private:
  static ClockReading StartTime();
  static storage::v1::StoreManifest MakeManifest();
  std::unique_ptr<consensus::log::SharedLog> MakeLog();
  ReplicaContext MakeContext();
  Replica* AddStarted(const RangeDescriptor& descriptor, bool leads);

  void Send(StoreId /*to*/, std::vector<consensus::Message> messages) override;
  void OnEvent(const consensus::Event& /*event*/) override {}
  void OnDescriptor(const RangeDescriptor& descriptor, bool leads) override;
  void OnLeader(RangeId range, StoreId leader) override;
  void OnRemoved(RangeId range) override;
  ClockReading Now() override { return now; }
  void Done(Response response) override { outcomes_.push_back(response.outcome); }

  std::vector<consensus::Message> sent_;
  std::vector<Outcome> outcomes_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_REPLICA_BENCH_H_
