// See row_loader.h.

#include "range/replica/row_loader.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/no_wait.h"
#include "kv/engine/read_ahead.h"
#include "kv/engine/value_watch.h"
#include "kv/format/command.h"
#include "kv/types/rows_read.h"
#include "range/replica/range_copy.h"

namespace rasputin::range {
namespace {

// After a refusal, all entries of the collection are probed for this long.
constexpr consensus::Duration kColdFor = std::chrono::seconds(1);
// In each period, the entries of the other collections are probed up to this size. A smaller entry
// counts as kSampledEntryBytesMin.
constexpr consensus::Duration kSamplePeriod = std::chrono::milliseconds(10);
constexpr int64_t kSampleBytes = 8 << 10;
constexpr int64_t kSampledEntryBytesMin = 512;
// This many rows of series are looked up together, because neighbours share filters and blocks.
// Other rows may have megabytes each, and are read one at a time.
constexpr size_t kSeriesRowsPerLookup = 32;
// An entry with this many rows that no cache had makes its collection cold, as a refusal does.
constexpr size_t kColdMissesMin = 128;
constexpr size_t kJobsPerEntryMax = 32;
// A trial copies the command's values. Larger commands are pieces, which read rows that are in use.
constexpr size_t kTrialBytesMax = 64 << 10;
// Loads have their own queues, so that no write waits behind the reads of its collection.
constexpr uint64_t kLoadQueues = uint64_t{1} << 63;

// Returns whether `read` would have to wait for the disk. A damaged value needs no load.
// `unread_bytes` gets the size of the first value in a blob file that could not be read.
bool NeedsDisk(absl::FunctionRef<void()> read, uint64_t* unread_bytes = nullptr) {
  const kv::NoWait no_wait;
  const kv::ValueWatch watch(kv::ValueWatch::Files::kIfInMemory);
  read();
  if (unread_bytes != nullptr && !watch.failure().ok()) *unread_bytes = watch.name().size;
  return no_wait.refused() || absl::IsUnavailable(watch.failure());
}

using Rows = absl::Span<const kv::RowsRead::Row>;

// [T-115] Reads rows whole until they add up to a size, and then only their heads. It ignores
// errors, because applying will meet them again.
class RowToucher {
 public:
  RowToucher(const kv::Engine* engine, uint64_t whole_bytes_max)
      : engine_(engine), bytes_left_(whole_bytes_max) {}

  bool ReadsWhole(const kv::RowsRead::Row& row) const { return row.whole && bytes_left_ > 0; }

  void Touch(Rows rows) {
    std::vector<absl::string_view> keys;
    for (const kv::RowsRead::Row& row : rows) {
      if (ReadsWhole(row)) {
        keys.push_back(row.key);
      } else {
        engine_->GetHead(row.key).IgnoreError();
      }
    }
    if (keys.size() == 1) Count(engine_->Get(keys[0]));
    if (keys.size() <= 1) return;
    for (const auto& value : engine_->GetMany(keys)) Count(value);
  }

  // Touches the rows, and returns whether that would have to wait for the disk.
  bool Misses(Rows rows) {
    uint64_t unread_bytes = 0;
    const bool misses = NeedsDisk([&] { Touch(rows); }, &unread_bytes);
    Spend(unread_bytes);
    return misses;
  }

 private:
  void Count(const absl::StatusOr<std::optional<std::string>>& value) {
    if (value.ok() && value->has_value()) Spend((*value)->size());
  }
  void Spend(uint64_t bytes) { bytes_left_ -= std::min(bytes_left_, bytes); }

  const kv::Engine* const engine_;
  uint64_t bytes_left_;
};

// Divides the rows that need the disk among jobs.
std::vector<std::vector<kv::RowsRead::Row>> ShareMissing(const kv::Engine& engine,
                                                         const kv::RowsRead& read,
                                                         size_t together) {
  std::vector<std::vector<kv::RowsRead::Row>> shares;
  RowToucher toucher(&engine, read.whole_bytes_max);
  size_t missing = 0;
  for (size_t first = 0; first < read.rows.size(); first += together) {
    const Rows some = Rows(read.rows).subspan(first, together);
    if (some.size() > 1 && !toucher.Misses(some)) continue;
    for (const kv::RowsRead::Row& row : some) {
      const bool whole = toucher.ReadsWhole(row);
      if (!toucher.Misses({&row, 1})) continue;
      if (missing < kJobsPerEntryMax) shares.emplace_back();
      shares[missing++ % kJobsPerEntryMax].push_back({row.key, whole});
    }
  }
  return shares;
}

// Applies the command to a copy of the range, and to a batch that is never written.
void TryCommand(const kv::Engine& engine, const kv::Command& command, consensus::Term term,
                RangeCopy* copy) {
  kv::IndexedBatch scratch(const_cast<kv::Engine*>(&engine));
  copy->data.Apply(consensus::Instant(), term, command, &scratch).IgnoreError();
}

void LoadRows(RowToucher toucher, Rows rows) {
  const kv::ReadAhead ahead;
  for (const kv::RowsRead::Row& row : rows) toucher.Touch({&row, 1});
}

}  // namespace

class RowLoader::LoadJob final : public Job {
 public:
  LoadJob(RowLoader* owner, Loading::iterator load, std::function<void()> read)
      : owner_(owner), load_(load), read_(std::move(read)) {}

  void Run() override { read_(); }
  absl::Status Finish(const ClockReading& /*now*/) override {
    owner_->OnLoaded(load_);
    return absl::OkStatus();
  }

 private:
  RowLoader* const owner_;
  const Loading::iterator load_;
  const std::function<void()> read_;
};

void RowLoader::OnRefusal(consensus::Instant now, uint64_t collection_id) {
  if (!cold_until_.insert_or_assign(collection_id, now + kColdFor).second) return;
  for (auto at = cold_until_.begin(); at != cold_until_.end();) {
    at = now >= at->second ? cold_until_.erase(at) : std::next(at);
  }
}

bool RowLoader::IsCold(consensus::Instant now, uint64_t collection_id) const {
  const auto found = cold_until_.find(collection_id);
  return found != cold_until_.end() && now < found->second;
}

bool RowLoader::TakeSample(consensus::Instant now, const consensus::Entry& entry) {
  if (now >= next_sample_) {
    next_sample_ = now + kSamplePeriod;
    sample_left_ = kSampleBytes;
  }
  if (sample_left_ <= 0) return false;
  sample_left_ -= std::max(static_cast<int64_t>(entry.payload.size()), kSampledEntryBytesMin);
  return true;
}

void RowLoader::Probe(consensus::Instant now, const Ports& ports, const RangeData& data,
                      bool is_written, const std::vector<consensus::Entry>& entries,
                      LoadProgress* progress) {
  const RangeId range(data.scope().range_id);
  progress->waits_at = consensus::Index();
  for (const consensus::Entry& entry : entries) {
    if (entry.index <= progress->probed || entry.type != consensus::EntryType::kCommand) continue;
    const bool is_cold = IsCold(now, data.scope().collection_id);
    if (loading_.size() >= kJobsMax) {
      if (!is_cold) break;
      if (queued_.insert(range).second) queue_.push_back(range);
      progress->waits_at = entry.index;
      break;
    }
    if (!is_cold && !TakeSample(now, entry)) break;
    ProbeEntry(now, ports, data, is_written, entry);
    progress->probed = entry.index;
  }
  const auto first = loading_.lower_bound({range, consensus::Index()});
  if (first != loading_.end() && first->first == range) progress->waits_at = first->second;
}

void RowLoader::ProbeEntry(consensus::Instant now, const Ports& ports, const RangeData& data,
                           bool is_written, const consensus::Entry& entry) {
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
  if (!command.ok()) return;
  const kv::RangeScope& scope = data.scope();
  const kv::Engine* const engine = ports.engine;
  const auto start = [&](std::function<void()> read) {
    OnRefusal(now, scope.collection_id);
    Start(ports, scope, entry.index, std::move(read));
  };
  const kv::RowsRead read = kv::ListRowsRead(scope, *command);
  const size_t together = command->operation == kv::Operation::kRecord ? kSeriesRowsPerLookup : 1;
  const kv::ReadAhead ahead;
  std::vector<std::vector<kv::RowsRead::Row>> shares = ShareMissing(*engine, read, together);
  for (std::vector<kv::RowsRead::Row>& share : shares) {
    // The sizes of these rows may still be unknown.
    const RowToucher toucher(engine, std::max<uint64_t>(read.whole_bytes_max / shares.size(), 1));
    start([toucher, rows = std::move(share)] { LoadRows(toucher, rows); });
  }
  if (ahead.misses() >= kColdMissesMin) OnRefusal(now, scope.collection_id);
  // A trial needs a state to which the command could be applied.
  if (!read.finds_more || !is_written || command->generation != data.descriptor().generation() ||
      command->body.size() > kTrialBytesMax) {
    return;
  }
  RangeCopy copy(data);
  if (!NeedsDisk([&] { TryCommand(*engine, *command, entry.term, &copy); })) return;
  start(
      [view = engine->NewView(), tried = *command, term = entry.term,
       fresh = std::make_shared<RangeCopy>(data)] { TryCommand(*view, tried, term, fresh.get()); });
}

void RowLoader::Start(const Ports& ports, const kv::RangeScope& scope, consensus::Index index,
                      std::function<void()> read) {
  ++started_count_;
  const auto load = loading_.emplace(RangeId(scope.range_id), index);
  ports.readers->Start(kLoadQueues | scope.collection_id,
                       std::make_unique<LoadJob>(this, load, std::move(read)));
}

void RowLoader::OnLoaded(Loading::iterator load) {
  const RangeId range = load->first;
  loading_.erase(load);
  wake_(range);
  // A woken range may start no job, so the last job must leave none in the queue.
  for (size_t wakes = loading_.empty() ? queue_.size() : 2; wakes > 0 && !queue_.empty(); --wakes) {
    queued_.erase(queue_.front());
    wake_(queue_.front());
    queue_.pop_front();
  }
}

}  // namespace rasputin::range
