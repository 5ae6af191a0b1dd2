// Answers the gets and small scans of one executor from the engine, under read permits.
//
// It only ever gives successful answers, and leaves all other requests to the event loop. A get of
// a small row in memory costs less than queueing or refusing it would, so it skips admission. Large
// values, rows that need the disk, and scans that would hold up other requests are left to
// admission, which shares them out fairly. The class is deterministic apart from its clock. It is
// not thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_DIRECT_DIRECT_READER_H_
#define RASPUTIN_SERVER_LOOP_DIRECT_DIRECT_READER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/pairs/limits.h"
#include "range/types/ports.h"
#include "server/front/services/keys/pipeline_message.h"
#include "server/loop/direct/permit_table.h"
#include "server/net/rpc/server_call.h"

namespace rasputin::server {

class DirectReader final : public DirectServer {
 public:
  static constexpr absl::string_view kGetPath = "/rasputin.kv.v1.KvService/Get";
  static constexpr absl::string_view kPipelinePath = "/rasputin.kv.v1.KvService/Pipeline";
  static constexpr absl::string_view kScanPath = "/rasputin.kv.v1.KvService/Scan";
  static constexpr absl::string_view kRangePath = "/etcdserverpb.KV/Range";

  struct Answered {
    void Add(int64_t requests, consensus::Duration each) {
      count += requests;
      waited += requests * each;
    }
    uint64_t count = 0;
    consensus::Duration waited{};  // The sum over all requests.
  };
  // Counts what one round has answered.
  struct Round {
    Answered gets;      // These are single or pipelined.
    Answered messages;  // No operation of these pipeline messages was left to the event loop.
    Answered ranges;    // These are gets of etcd's API.
    Answered scans;
  };
  using Report = std::function<void(const Round&)>;

  // The table and the clock must outlive the reader. `report` hears of each round with answers.
  DirectReader(const kv::Limits& limits, PermitTable* permits, range::Clock* clock, Report report);

  void BeginRound() override;
  uint64_t cluster_id() const override { return permits_->cluster_id(); }
  bool Serve(absl::string_view path, absl::Cord* request, absl::Cord* response) override;
  bool ServeKeyspace(absl::string_view path, uint64_t keyspace, const EtcdUser* etcd_user,
                     MayRead may_read, absl::Cord* request, absl::Cord* response) override;
  void EndRound() override;

 private:
  using Row = absl::StatusOr<std::optional<std::string>>;
  // A get whose permit held before its row was read.
  struct Permitted {
    std::shared_ptr<PermitTable::Entry> entry;
    absl::string_view key;
    uint64_t floor = 0;
  };
  struct Operation {
    PipelineEntry entry;
    std::optional<Permitted> get;
  };

  bool ServeSingle(absl::string_view request, absl::Cord* response);
  bool ServePipeline(absl::Cord* request, absl::Cord* response);
  bool ServeScan(absl::Cord* request, absl::Cord* response);
  // Returns false if the scan is to be left to the event loop without a try.
  bool MayTryScan(PermitTable::Entry* entry);
  // Moves the next operations to `batch_`, and returns the rows of its permitted gets, in order.
  std::vector<Row> ReadBatch(PipelineReader* reader, bool has_room);
  std::optional<Permitted> Permit(absl::string_view request);
  // Returns true if `answer_` is the response to the get. `now_` must have been read after `read`.
  bool Answer(const Permitted& get, const Row& read, consensus::Duration took);

  const kv::Limits limits_;
  PermitTable* const permits_;
  range::Clock* const clock_;
  const Report report_;

  consensus::ClockReading now_;  // The latest reading.
  Round round_;
  consensus::Duration scan_time_{};  // The scans of this round have taken this long.
  uint64_t scanned_collection_ = 0;  // The last scan was of this collection.
  // For this many more rounds, scans compete with other requests.
  int shared_rounds_ = 0;
  std::vector<Operation> batch_;
  std::string answer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_DIRECT_DIRECT_READER_H_
