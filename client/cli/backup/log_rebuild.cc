// Rebuilds a collection of logs; see rebuild.h.
//
// A partition that is lost as a whole comes from the backup. All others go through a
// PartitionMerge, of which only those at the bounds of a lost span are kept in memory.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/log_packer.h"
#include "client/cli/backup/partition_merge.h"
#include "client/cli/backup/rebuild.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client::backup {
namespace {

class LogRebuild final : public Rebuild {
 public:
  explicit LogRebuild(RebuildPass pass) : pass_(std::move(pass)) {}

  absl::Status AddSaved(Record* record, const TakeRecord& take) override {
    const uint32_t partition = PartitionOf(*record);
    const std::string prefix = PrefixOfPartition(record->key(), partition);
    if (!pass_.spans->HasAny(prefix)) return absl::OkStatus();
    if (LacksTail(*pass_.spans, record->key(), partition)) NoteLostTail(record->key(), partition);
    if (pass_.spans->HasAll(PrefixOfItem(record->key()))) return take(record);
    Stream& stream = divided_[record->key()];
    if (LacksTail(*pass_.spans, record->key(), partition)) NoteGroup(*record, &stream);
    if (pass_.spans->HasAll(prefix)) return take(record);
    if (!stream.merges.contains(partition)) {
      const auto live = Describe(record->key());
      if (!live.ok()) return live.status();
      log::v1::Partition bounds;
      bounds.set_partition(partition);
      for (const log::v1::Partition& one : live->partitions()) {
        if (one.partition() == partition) bounds = one;
      }
      stream.merges.try_emplace(partition, &pass_, record->key(), bounds);
    }
    return stream.merges.at(partition).AddSaved(record, take);
  }

  absl::Status AddSurvivors(const TakeRecord& take) override {
    const TakeRecord take_in_turn = [this, &take](Record* record) {
      const std::lock_guard<std::mutex> lock(mutex_);
      return take(record);
    };
    for (auto& [name, stream] : divided_) {
      if (absl::Status status = Copy(name, &stream, take); !status.ok()) return status;
    }
    log::v1::ListRequest request;
    request.set_collection(pass_.source);
    for (bool more = true; more;) {
      const auto page = pass_.cluster->log.List(request);
      if (!page.ok()) return page.status();
      const auto& names = page->streams();
      absl::Status status = InParallel(names.size(), kSurvivorReaders, [&](size_t i) {
        const std::string& name = names[static_cast<int>(i)];
        const bool is_due = pass_.copies() || pass_.spans->HasAny(PrefixOfItem(name));
        Stream stream;
        return is_due && !divided_.contains(name) ? Copy(name, &stream, take_in_turn)
                                                  : absl::OkStatus();
      });
      if (!status.ok()) return status;
      if (!names.empty()) request.set_after(*names.rbegin());
      more = page->more();
    }
    return absl::OkStatus();
  }

 private:
  struct Stream {
    std::map<uint32_t, PartitionMerge> merges;
    std::set<std::string> groups;
  };

  std::string PartitionText(const std::string& stream, uint32_t partition) const {
    return absl::StrCat("partition ", partition, " of the stream '", absl::CEscape(stream), "' of ",
                        pass_.name);
  }

  void NoteLostTail(const std::string& stream, uint32_t partition) {
    if (!findings_.notes.empty()) return;
    findings_.notes.push_back(absl::StrCat(
        "partitions such as ", PartitionText(stream, partition),
        " have lost their ends, so their groups GET THE RECORDS AGAIN that they have processed "
        "since the restore point, and the offsets of later records are given out again"));
  }

  static void NoteGroup(const Record& record, Stream* stream) {
    const std::optional<log::v1::Event> event = EventOf(record);
    if (!event.has_value() || record.deleted()) return;
    if (event->has_position()) stream->groups.insert(event->position().group());
    if (event->has_baseline()) stream->groups.insert(event->baseline().group());
  }

  absl::StatusOr<log::v1::DescribeResponse> Describe(const std::string& stream) const {
    log::v1::DescribeRequest request;
    request.set_collection(pass_.source);
    request.set_stream(stream);
    return pass_.cluster->log.Describe(request);
  }

  absl::Status Copy(const std::string& name, Stream* stream, const TakeRecord& take) {
    const auto live = Describe(name);
    if (!live.ok()) return live.status();
    absl::Status status;
    const auto pass_on = [&](uint32_t partition, log::v1::Event* event) {
      event->set_partition(partition);
      Record record = RecordOfEvent(name, *event);
      if (status.ok()) status = take(&record);
    };
    log::v1::Event event;
    std::set<std::pair<uint32_t, std::string>> baselines;
    for (const log::v1::Baseline& baseline : live->baselines()) {
      stream->groups.insert(baseline.group());
      baselines.emplace(baseline.partition(), baseline.group());
      *event.mutable_baseline() = baseline;
      pass_on(baseline.partition(), &event);
    }
    for (const log::v1::Position& position : live->positions()) {
      stream->groups.insert(position.group());
      *event.mutable_position() = position;
      pass_on(position.partition(), &event);
    }
    for (const log::v1::Partition& bounds : live->partitions())
      stream->merges.try_emplace(bounds.partition(), &pass_, name, bounds);
    for (auto& [partition, merge] : stream->merges) {
      if (status.ok()) status = merge.AddSurvivors(take);
      if (!status.ok()) break;
      Report(name, partition, merge, !stream->groups.empty());
      if (!merge.gap().has_value()) continue;
      // [C-60] A group without a baseline would skip the gap in silence.
      for (const std::string& group : stream->groups) {
        if (baselines.contains({partition, group}) || merge.saved_baselines().contains(group))
          continue;
        event.mutable_baseline()->set_group(group);
        event.mutable_baseline()->set_offset(merge.gap()->first);
        pass_on(partition, &event);
      }
    }
    return status;
  }

  void Report(const std::string& stream, uint32_t partition, const PartitionMerge& merge,
              bool has_groups) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (merge.lacks_tail()) NoteLostTail(stream, partition);
    if (const std::optional<PartitionMerge::Gap>& gap = merge.gap(); gap.has_value()) {
      findings_.missing.push_back(absl::StrCat(
          PartitionText(stream, partition), " has lost records from offset ", gap->first, " to ",
          gap->end - 1, " that the backup lacks, so it now begins at ", gap->end,
          ", and groups that are owed earlier ones fail until they skip them; read those in ",
          pass_.source, ", or in a copy made with --into"));
    }
    if (merge.lacks_tail() && merge.outlasts_backup() && has_groups) {
      findings_.missing.push_back(absl::StrCat(
          PartitionText(stream, partition),
          " keeps records that are newer than the backup, but has lost how far its groups have "
          "read them; set their positions before they run"));
    }
  }

  const RebuildPass pass_;
  std::map<std::string, Stream> divided_;  // A lost span begins or ends within these streams.
  std::mutex mutex_;                       // It guards `take` and the findings.
};

}  // namespace

std::unique_ptr<Rebuild> NewLogRebuild(const RebuildPass& pass) {
  return std::make_unique<LogRebuild>(pass);
}

}  // namespace rasputin::client::backup
