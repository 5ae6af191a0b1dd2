// See journal_writer.h.

#include "server/front/services/timeseries/journal_writer.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/cord.h"
#include "api/timeseries/sample_batch.h"
#include "kv/timeseries/journal_rows.h"
#include "kv/timeseries/levels.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using storage::v1::JournalAppended;

// A command takes further samples until it would have this size if it spelled out all their series.
constexpr size_t kAppendBytes = 2 << 20;
constexpr Duration kFullLanePause = std::chrono::milliseconds(20);
constexpr Duration kFullLanePauseMax = std::chrono::milliseconds(500);
constexpr Duration kJournalForgotten = std::chrono::hours(2);

}  // namespace

// The samples of one Append for one lane.
struct JournalWriter::Share {
  std::vector<KnownSample> samples;
  size_t spelled_bytes = 0;
  CellSource* source = nullptr;
  Instant deadline;
  std::optional<Promise<AnswerOr<bool>>> is_stored;
};

struct JournalWriter::Lane {
  std::deque<std::shared_ptr<Share>> waiting;
  bool is_sending = false;
  // The known series with this tag have ids of this epoch, unless that is 0.
  uint64_t epoch = 0;
  uint32_t tag = 0;
};

struct JournalWriter::Journal {
  uint64_t collection = 0;
  uint64_t run_bytes_max = 0;
  uint32_t lane_count = 1;
  std::map<uint32_t, Lane> lanes;
  Instant bypassed_until = Instant::min();
  Instant used;
};

// Takes the first shares that wait for a lane, and tells them what has become of them.
class JournalWriter::Command {
 public:
  Command(JournalWriter* owner, Journal* journal, uint32_t number)
      : owner_(owner), journal_(journal), number_(number), lane_(&journal->lanes[number]) {
    for (size_t bytes = 0; !lane_->waiting.empty() && bytes < kAppendBytes;) {
      const Share& share = *shares_.emplace_back(std::move(lane_->waiting.front()));
      lane_->waiting.pop_front();
      bytes += share.spelled_bytes;
      deadline_ = std::max(deadline_, share.deadline);
    }
  }

  Task<> Run() {
    const AnswerOr<bool> is_stored = co_await Send();
    for (const std::shared_ptr<Share>& share : shares_) share->is_stored->Set(is_stored);
  }

 private:
  Task<AnswerOr<bool>> Send() {
    Backoff backoff(owner_->scheduler_, kFullLanePause, kFullLanePauseMax);
    while (true) {
      const auto result = co_await owner_->dispatcher_->Ask<JournalAppended>(Encode());
      if (!result.ok()) co_return static_cast<const RangeAnswer&>(result);
      if (number_ == 0) journal_->lane_count = std::clamp(result->lanes(), 1U, kv::kLanesMax);
      NoteEpoch(*result);
      if (result->fate() == JournalAppended::FATE_UNSPECIFIED) co_return true;
      if (result->fate() == JournalAppended::FATE_BYPASS) {
        journal_->bypassed_until = owner_->now().boot + owner_->options_->upkeep_period;
        co_return false;
      }
      if (result->fate() != JournalAppended::FATE_FULL) continue;
      if (!co_await backoff.Wait(deadline_)) {
        co_return RefusedAnswer(range::Outcome::kOverloaded,
                                "the journal is full, because samples come faster than their "
                                "series take them: run `rasputin doctor`, or add nodes");
      }
    }
  }

  RangeCall Encode() {
    api::SampleBatchWriter batch;
    absl::flat_hash_map<std::pair<uint64_t, uint64_t>, uint32_t> ids;
    spelled_.clear();
    for (const std::shared_ptr<Share>& share : shares_) {
      for (const KnownSample& one : share->samples) {
        uint32_t id = IdOf(one.entry);
        // An earlier command may have spelled out the series since it was looked up.
        if (id == KnownSeries::kNoId) {
          const KnownSeries::Entry* const entry = owner_->known_.Find(one.hash);
          if (entry != nullptr) id = IdOf(*entry);
        }
        if (id == KnownSeries::kNoId) {
          const auto [spelled, is_new] = ids.try_emplace({one.hash.low, one.hash.high});
          if (is_new) {
            spelled->second = batch.Spell(share->source->KeyOf(one.spelling));
            spelled_.push_back(one.hash);
          }
          id = spelled->second;
        }
        batch.Add(id, one.sample);
      }
    }
    storage::v1::JournalAppend append;
    append.set_lane(number_);
    append.set_epoch(lane_->epoch);
    append.set_batch(batch.Finish());
    append.set_run_bytes_max(journal_->run_bytes_max);
    RangeCall call =
        ItemWrite(kv::Operation::kJournalAppend, journal_->collection, kv::LaneKey(number_),
                  absl::Cord(append.SerializeAsString()), std::nullopt, deadline_);
    call.repeatable = true;  // Readers count a sample once, however often it was stored.
    return call;
  }

  uint32_t IdOf(KnownSeries::Entry entry) const {
    return lane_->epoch != 0 && entry.tag == lane_->tag ? entry.id : KnownSeries::kNoId;
  }

  void NoteEpoch(const JournalAppended& result) {
    if (std::exchange(lane_->epoch, result.epoch()) != result.epoch())
      lane_->tag = owner_->last_tag_ = std::max(owner_->last_tag_ + 1, owner_->Seconds());
    if (result.epoch() == 0) return;
    uint32_t id = result.first_id();
    for (const SeriesHash& hash : spelled_) owner_->known_.Set(hash, {lane_->tag, id++});
  }

  JournalWriter* const owner_;
  Journal* const journal_;
  const uint32_t number_;
  Lane* const lane_;
  std::vector<std::shared_ptr<Share>> shares_;
  Instant deadline_ = Instant::min();
  std::vector<SeriesHash> spelled_;  // The last attempt has spelled out these, in this order.
};

JournalWriter::JournalWriter(PartList* parts, const FrontOptions* options, StorePort* store,
                             FrontCounters* counters, Dispatcher* dispatcher)
    : FrontPart(parts),
      options_(options),
      store_(store),
      counters_(counters),
      dispatcher_(dispatcher),
      known_(options_->timeseries.known_series_bytes) {}

uint32_t JournalWriter::Seconds() const {
  return static_cast<uint32_t>(now().boot.time_since_epoch() / std::chrono::seconds(1));
}

JournalGate JournalWriter::GateOf(const Items::Collection& collection) const {
  JournalGate gate;
  // Whatever a range might refuse for its time goes to that range, which says why.
  const uint64_t now_ms = store_->ClockVersion(now()) >> 16;
  const auto& levels = collection.options().levels();
  const uint64_t keep_ms = levels.empty() ? 0 : levels.rbegin()->keep_ms();
  gate.first_ms = keep_ms == 0 ? 1 : now_ms - std::min(keep_ms, now_ms - 1);
  gate.last_ms = now_ms + kv::kCellAheadMaxMs / 2;
  gate.seed = options_->seed ^ collection.id() << 32;
  const auto journal = journals_.find(collection.id());
  if (journal == journals_.end() || now().boot >= journal->second->bypassed_until)
    gate.known = &known_;
  return gate;
}

void JournalWriter::Learn(const SeriesHash& hash) {
  if (known_.Find(hash) == nullptr) known_.Set(hash, {std::max(last_tag_, Seconds())});
}

std::shared_ptr<JournalWriter::Journal> JournalWriter::JournalOf(
    const Items::Collection& collection) {
  if (now().boot >= next_sweep_) {
    next_sweep_ = now().boot + kJournalForgotten;
    std::erase_if(journals_, [this](const auto& entry) {
      return entry.second->used + kJournalForgotten < now().boot;
    });
  }
  std::shared_ptr<Journal>& journal = journals_[collection.id()];
  if (journal == nullptr) journal = std::make_shared<Journal>();
  journal->collection = collection.id();
  journal->used = now().boot;
  // A lane is never split, and has up to two runs.
  const uint64_t range_bytes = collection.options().split().size_bytes();
  journal->run_bytes_max =
      std::min(options_->timeseries.run_bytes_max, range_bytes == 0 ? UINT64_MAX : range_bytes / 2);
  return journal;
}

Task<AnswerOr<std::vector<KnownSample>>> JournalWriter::Append(const Items::Collection* collection,
                                                               std::vector<KnownSample> samples,
                                                               CellSource* source,
                                                               Instant deadline) {
  const std::shared_ptr<Journal> journal = JournalOf(*collection);
  const uint32_t count = journal->lane_count;
  std::vector<std::shared_ptr<Share>> shares(count);
  for (std::shared_ptr<Share>& share : shares) {
    share = std::make_shared<Share>();
    if (count > 1) share->samples.reserve(samples.size() / count * 5 / 4);
  }
  for (const KnownSample& one : samples) {
    // The number of lanes is a power of two.
    Share& share = *shares[one.hash.high & (count - 1)];
    share.spelled_bytes += one.spelling.size();
    if (count > 1) share.samples.push_back(one);
  }
  if (count == 1) shares[0]->samples = std::move(samples);
  for (uint32_t number = 0; number < count; ++number) {
    Share& share = *shares[number];
    if (share.samples.empty()) continue;
    share.source = source;
    share.deadline = deadline;
    share.is_stored.emplace(scheduler_);
    Lane& lane = journal->lanes[number];
    lane.waiting.push_back(shares[number]);
    if (!std::exchange(lane.is_sending, true)) tasks_.Spawn(KeepSending(journal, number));
  }
  AnswerOr<std::vector<KnownSample>> result;
  for (const std::shared_ptr<Share>& share : shares) {
    if (share->samples.empty()) continue;
    const AnswerOr<bool> is_stored = co_await share->is_stored->Take();
    if (!is_stored.ok()) {
      static_cast<RangeAnswer&>(result) = is_stored;
    } else if (*is_stored) {
      counters_->timeseries.samples_journaled += share->samples.size();
    } else {
      result->insert(result->end(), share->samples.begin(), share->samples.end());
    }
  }
  co_return std::move(result);
}

Task<> JournalWriter::KeepSending(std::shared_ptr<Journal> journal, uint32_t number) {
  while (!journal->lanes[number].waiting.empty()) {
    Command command(this, journal.get(), number);
    co_await command.Run();
  }
  journal->lanes[number].is_sending = false;
}

}  // namespace rasputin::server
