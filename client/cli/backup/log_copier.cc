// Copies logs; see item_copier.h.
//
// Each record holds a log.v1.Event, and its position begins with the partition.

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "client/cli/backup/group_positions.h"
#include "client/cli/backup/holes.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/log_loader.h"
#include "client/cli/backup/log_packer.h"
#include "client/cli/backup/restore.h"
#include "client/log.h"
#include "client/status.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client::backup {
namespace {

using log::v1::Event;

class LogCopier final : public ItemCopier {
 public:
  LogCopier(Cluster* cluster, std::string name)
      : cluster_(cluster), log_(cluster->log), name_(std::move(name)) {}

  absl::Status Save(uint64_t at, const AddRecord& add) override {
    for (bool more = true; more;) {
      const auto page = ListAfter(saved_stream_);
      if (!page.ok()) return page.status();
      for (const std::string& stream : page->streams()) {
        if (absl::Status status = SaveStream(stream, at, add); !status.ok()) return status;
        saved_stream_ = stream;
        saved_to_.erase(stream);
      }
      more = page->more();
    }
    return absl::OkStatus();
  }

  void Survey(const Record& record) override { holes_.Add(record); }

  absl::Status Plan(const RestoreOptions&, Restored* result) override {
    for (const Hole& hole : holes_.List()) {
      result->left_out.push_back(UnrestoredHoleText(name_, hole));
      result->incomplete = true;
    }
    return absl::OkStatus();
  }

  void Rename(const std::string& name) override { name_ = name; }

  absl::StatusOr<bool> IsEmpty() override {
    const auto page = ListAfter("");
    if (!page.ok()) return page.status();
    return page->streams().empty();
  }

  absl::Status Feed(Record* record, RecordLanes* lanes) override {
    return packer_.Add(*record, lanes);
  }
  absl::Status Drain(RecordLanes* lanes) override { return packer_.Flush(lanes); }

  absl::Status Load(const NextRecord& next) override {
    LogLoader loader(cluster_, name_, &positions_);
    while (std::optional<Record> record = next()) {
      if (absl::Status status = loader.Write(&*record); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  absl::Status LoadRest() override { return positions_.Set(&log_, name_); }

 private:
  using AddEvent = std::function<absl::Status(const Event&)>;

  absl::StatusOr<log::v1::ListResponse> ListAfter(const std::string& stream) {
    log::v1::ListRequest request;
    request.set_collection(name_);
    request.set_after(stream);
    return log_.List(request);
  }

  absl::Status SaveStream(const std::string& stream, uint64_t at, const AddRecord& add) {
    const AddEvent add_event = [&](const Event& event) {
      Record record = MakeRecord(stream, at, event);
      record.set_position(std::string{static_cast<char>(event.partition() >> 8),
                                      static_cast<char>(event.partition())});
      return add(record);
    };
    log::v1::DescribeRequest request;
    request.set_collection(name_);
    request.set_stream(stream);
    request.set_at(at);
    const auto described = log_.Describe(request);
    if (!described.ok()) return described.status();
    for (const log::v1::Baseline& baseline : described->baselines()) {
      Event event;
      event.set_partition(baseline.partition());
      *event.mutable_baseline() = baseline;
      if (absl::Status status = add_event(event); !status.ok()) return status;
    }
    for (const log::v1::Partition& partition : described->partitions()) {
      absl::Status status = SavePartition(stream, partition, at, add_event);
      while (absl::IsDataLoss(status)) {
        status = SaveHole(stream, partition, at, add);
        if (!status.ok()) return status;
        status = SavePartition(stream, partition, at, add_event);
      }
      if (!status.ok()) return status;
    }
    for (const log::v1::Position& position : described->positions()) {
      Event event;
      event.set_partition(position.partition());
      *event.mutable_position() = position;
      if (absl::Status status = add_event(event); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // [T-104] Moves the partition's next offset behind a gap. The search may also pass records
  // between two gaps, which no restore could bring back.
  absl::Status SaveHole(const std::string& stream, const log::v1::Partition& partition, uint64_t at,
                        const AddRecord& add) {
    uint64_t& next = saved_to_[stream][partition.partition()];
    Hole hole;
    hole.set_name(stream);
    hole.set_partition(partition.partition());
    hole.set_first_offset(std::max(next, partition.oldest_offset()));
    log::v1::ReadRequest probe;
    probe.set_collection(name_);
    probe.set_stream(stream);
    probe.set_partition(partition.partition());
    probe.set_at(at);
    probe.set_limit(1);
    uint64_t low = hole.first_offset();  // The records go on at an offset from `low` to `high`.
    uint64_t high = partition.end_offset();
    while (low < high) {
      probe.set_from_offset(low + std::min(low - hole.first_offset(), (high - low) / 2));
      absl::Status read = log_.ReadPartition(probe, [](const auto&) { return true; });
      if (!read.ok() && !absl::IsDataLoss(read)) return read;
      if (read.ok()) high = probe.from_offset();
      if (!read.ok()) low = probe.from_offset() + 1;
    }
    if (high == hole.first_offset())
      return absl::UnavailableError("a node has failed to read records that exist; try again");
    next = high;
    hole.set_end_offset(high);
    return add(RecordOfHole(hole, at));
  }

  absl::Status SavePartition(const std::string& stream, const log::v1::Partition& partition,
                             uint64_t at, const AddEvent& add) {
    uint64_t& next = saved_to_[stream][partition.partition()];
    if (next >= partition.end_offset()) return absl::OkStatus();
    log::v1::ReadRequest request;
    request.set_collection(name_);
    request.set_stream(stream);
    request.set_partition(partition.partition());
    request.set_from_offset(std::max(next, partition.oldest_offset()));
    request.set_at(at);

    Event event;
    event.set_partition(partition.partition());
    absl::Status status;
    status.Update(log_.ReadPartition(request, [&](const log::v1::ReadResponse& page) {
      for (const log::v1::Batch& batch : page.batches()) {
        *event.mutable_batch() = batch;
        status.Update(add(event));
        next = batch.first_offset() + batch.records_size();
      }
      return status.ok();
    }));
    if (ReasonOf(status) == v1::ERROR_REASON_OFFSET_OUT_OF_RANGE) {
      const std::string text = absl::StrCat(
          "records of the collection '", name_,
          "' were trimmed before they could be saved, because the history of the backup was ended; "
          "make room, and repeat the backup");
      return api::Because(api::Reason::kNoRoom, absl::OutOfRangeError(text));
    }
    if (!status.ok() || next >= partition.end_offset()) return status;
    // No record is left to tell where the partition ends.
    next = partition.end_offset();
    event.set_oldest_offset(next);
    return add(event);
  }

  Cluster* const cluster_;
  Log& log_;
  LogPacker packer_;
  GroupPositions positions_;
  Holes holes_{type::v1::COLLECTION_TYPE_LOG};
  std::string name_;
  std::string saved_stream_;  // All streams up to this one are saved.
  // The next offset of each partition of an unfinished stream.
  std::map<std::string, std::map<uint32_t, uint64_t>> saved_to_;
};

}  // namespace

uint32_t PartitionOf(const Record& record) {
  const std::string& position = record.position();
  if (position.size() < 2) return 0;
  return uint32_t{static_cast<uint8_t>(position[0])} << 8 | static_cast<uint8_t>(position[1]);
}

std::unique_ptr<ItemCopier> NewLogCopier(Cluster* cluster, const std::string& name) {
  return std::make_unique<LogCopier>(cluster, name);
}

}  // namespace rasputin::client::backup
