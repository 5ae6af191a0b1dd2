// See log_ledger.h.

#include "tests/sim/collections/log_ledger.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace rasputin::sim::collections {
namespace {

using LogBatches = std::map<uint64_t, log::v1::Batch>;  // The key is the offset behind the batch.

LogBatches SequenceOf(const LogLedger& ledger) {
  LogBatches batches;
  for (const LogLedger::Append& append : ledger.appends) {
    if (!append.response.has_value() || !append.response->success()) continue;
    log::v1::Batch& batch =
        batches[append.response->first_offset() + append.request.records_size()];
    ledger.Require(batch.records().empty(), "two appends got the same offset");
    const uint64_t now_ms = append.response->version() >> 16;
    batch.set_first_offset(append.response->first_offset());
    batch.set_version(append.response->version());
    batch.set_time_ms(append.request.time_ms() == 0 ? now_ms
                                                    : std::min(now_ms, append.request.time_ms()));
    *batch.mutable_records() = append.request.records();
  }
  const log::v1::Batch* before = &log::v1::Batch::default_instance();
  for (auto& [end, batch] : batches) {
    ledger.Require(batch.first_offset() == before->first_offset() + before->records_size(),
                   absl::StrCat("the answers have a gap or overlap at ", batch.first_offset()));
    ledger.Require(batch.version() >= before->version(), "versions fall");
    batch.set_time_ms(std::max(batch.time_ms(), before->time_ms()));
    before = &batch;
  }
  return batches;
}

bool IsPartOf(const LogBatches& batches, const log::v1::Batch& part) {
  const auto found = batches.upper_bound(part.first_offset());
  if (found == batches.end() || part.first_offset() + part.records_size() > found->first)
    return false;
  const log::v1::Batch& whole = found->second;
  return part.version() == whole.version() && part.time_ms() == whole.time_ms() &&
         std::equal(
             part.records().begin(), part.records().end(),
             whole.records().begin() + static_cast<int>(part.first_offset() - whole.first_offset()),
             [](const auto& a, const auto& b) {
               return a.SerializeAsString() == b.SerializeAsString();
             });
}

// Returns the encoded size of the batch with this offset and of all later ones.
uint64_t SizeFrom(const LogBatches& batches, uint64_t offset) {
  log::v1::ReadResponse all;
  for (auto it = batches.upper_bound(offset); it != batches.end(); ++it)
    *all.add_batches() = it->second;
  return all.ByteSizeLong();
}

// The offset must lie below the end.
uint64_t TimeAt(const LogBatches& batches, uint64_t offset) {
  return batches.upper_bound(offset)->second.time_ms();
}

void JudgeLogFeed(const LogLedger& ledger, const LogBatches& batches, const Feed& feed) {
  std::set<uint64_t> delivered;
  std::map<uint64_t, uint64_t> positions;
  for (const change::v1::Change& change : feed.changes) {
    const auto event = Parse<log::v1::Event>(absl::Cord(change.value()));
    if (change.key() != ledger.stream || event.partition() != ledger.partition) continue;
    ledger.Require(event.oldest_offset() <= ledger.oldest, "a feed has a trim that did not happen");
    if (event.has_position()) positions[change.version()] = event.position().next_offset();
    if (!event.has_batch()) continue;
    const log::v1::Batch& batch = event.batch();
    ledger.Require(IsPartOf(batches, batch) && batch.version() == change.version(),
                   "a feed has a wrong batch");
    ledger.Require(delivered.empty() || *delivered.rbegin() < batch.first_offset(),
                   "a feed repeats or reorders batches");
    delivered.insert(batch.first_offset());
    ledger.stage->Hit("log: a batch in a feed");
  }
  const auto covers = [&](uint64_t version) {
    return version > feed.after && version <= feed.mark;
  };
  for (const auto& [end, batch] : batches) {
    if (!covers(batch.version()) || end <= ledger.oldest) continue;
    ledger.Require(delivered.count(batch.first_offset()) != 0,
                   absl::StrCat("a feed lacks the batch at ", batch.first_offset()));
  }
  for (const auto& [version, step] : ledger.group_steps) {
    if (covers(version) && step.from != step.to)
      ledger.Require(positions[version] == step.to, "a feed lacks a position");
  }
}

}  // namespace

void LogLedger::Require(bool holds, const std::string& what) const {
  if (!holds)
    stage->Violate("Log", absl::StrCat(absl::CEscape(stream), "/", partition, ": ", what));
}

void LogLedger::OnAnswer(Append* append, const log::v1::AppendResponse& response) {
  const log::v1::AppendRequest& request = append->request;
  Require(append->response.value_or(response).SerializeAsString() == response.SerializeAsString(),
          "a repeated append got another answer");
  Require(response.success() == (!request.has_expected_offset() ||
                                 request.expected_offset() == response.first_offset()),
          "an append has misjudged its condition");
  append->response = response;
  end = std::max(end, response.first_offset() + (response.success() ? request.records_size() : 0));
}

void LogLedger::OnOldest(uint64_t offset) {
  // Clocks also drift, and a version stays ahead after its clock was set back.
  constexpr uint64_t kSlackMs = 100;
  const uint64_t ahead_ms = stage->load.clock_offset_max / kMillisecond + kSlackMs;
  if (offset > std::max(oldest, trim_asked))
    expiries.push_back({offset, stage->clocks.TrueMs() + ahead_ms});
  oldest = std::max(oldest, offset);
}

void LogLedger::Judge(const log::v1::Partition& last, const type::v1::CollectionOptions& options,
                      const std::vector<Feed>& feeds) const {
  for (const Append& append : appends) {
    if (!append.unknown || append.response.has_value()) continue;
    ++stage->totals["partitions with an unknown append"];
    return;
  }
  const LogBatches batches = SequenceOf(*this);
  Require(last.end_offset() == (batches.empty() ? 0 : batches.rbegin()->first),
          "the end is not behind the last answered record");
  Require(last.end_offset() == end && last.oldest_offset() == oldest && oldest <= end,
          "the bounds have gone back");
  Require(last.size_bytes() == SizeFrom(batches, oldest), "the size is wrong");
  if (stage->Failed()) return;
  for (const log::v1::Batch& batch : read) {
    Require(IsPartOf(batches, batch),
            absl::StrCat("a reader got a wrong batch at ", batch.first_offset()));
  }
  for (const Search& search : searches) {
    Require(search.offset >= search.end || TimeAt(batches, search.offset) >= search.time_ms,
            "a read began before its time");
    Require(search.offset <= oldest || TimeAt(batches, search.offset - 1) < search.time_ms,
            "a read began after its time");
  }
  for (const Expiry& expiry : expiries) {
    const bool old = options.retention_ms() != 0 &&
                     TimeAt(batches, expiry.oldest - 1) + options.retention_ms() < expiry.clock_ms;
    const bool large = options.retention_bytes() != 0 &&
                       SizeFrom(batches, expiry.oldest - 1) > options.retention_bytes();
    Require(old || large, absl::StrCat("nothing allowed a trim before ", expiry.oldest));
    stage->Hit(old ? "log: a trim by age" : "log: a trim by size");
  }
  for (const auto& [version, end_then] : ends_at) {
    for (const auto& [behind, batch] : batches) {
      Require((batch.version() <= version) == (behind <= end_then), "a snapshot has a wrong end");
    }
  }
  for (const Feed& feed : feeds) JudgeLogFeed(*this, batches, feed);
}

std::optional<uint64_t> LogLedger::FirstAppendedAfter(RealTime time) const {
  std::optional<uint64_t> first;
  for (const Append& append : appends) {
    if (append.began <= time || !append.response.has_value() || !append.response->success())
      continue;
    first = std::min(first.value_or(~uint64_t{0}), append.response->first_offset());
  }
  return first;
}

// Reads and feeds have no gap from their starts on, so they deliver what lies above.
void LogLedger::JudgeStarts() const {
  for (const Start& start : starts) {
    for (const Append& append : appends) {
      if (append.began <= start.answered || !append.response.has_value()) continue;
      if (!append.response->success()) continue;
      Require(append.response->first_offset() >= start.offset,
              "a read from the end misses an append that began after its first response");
      Require(append.response->version() > start.version,
              "a subscription from now misses an append that began after its first response");
      stage->Hit(start.version == 0 ? "log: an append followed the start of a read"
                                    : "log: an append followed the start of a subscription");
    }
  }
}

void LogLedger::JudgeDebts() const {
  for (const auto& [group, debt] : debts) {
    if (!debt.claimed.has_value()) continue;
    const uint64_t owed = FirstAppendedAfter(*debt.claimed).value_or(~uint64_t{0});
    Require(debt.skipped_to <= owed,
            absl::StrCat("the group ", group, " has skipped the record at ", owed, " in silence"));
    Require(debt.baseline.has_value() && *debt.baseline <= owed,
            absl::StrCat("a description would not count the losses of the group ", group));
    Require(debt.baseline >= debt.end_before,
            absl::StrCat("the group ", group, " is owed records from before its time"));
    if (owed < oldest) stage->Hit("log: records that a group was owed were trimmed");
  }
}

void LogLedger::JudgeGroup(uint64_t last_position) const {
  GroupStep before{0, 0, 0};
  for (const auto& [version, step] : group_steps) {
    Require(step.claim >= before.claim, "a position was set under an old claim");
    Require(group_unknown || step.from == before.to, "a group has skipped or repeated records");
    before = step;
  }
  Require(group_unknown || last_position == before.to, "the group has lost its position");
}

}  // namespace rasputin::sim::collections
