// See direct_reader.h.

#include "server/loop/direct/direct_reader.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "kv/engine/value_watch.h"
#include "kv/format/key.h"
#include "server/front/admission/answer_gauge.h"
#include "server/front/calls/pipeline_message.h"
#include "server/loop/direct/plain_get.h"

namespace rasputin::server {
namespace {

// After this many slow reads, a collection's gets go through admission until the round ends. One
// slow read proves nothing, because the thread may have been preempted.
constexpr consensus::Duration kSlowRead = std::chrono::microseconds(25);
constexpr int kSlowReadsMax = 8;
// The event loop reads a large value again. Skipping gets in proportion keeps that waste small.
constexpr size_t kBytesPerSkippedGet = 1 << 10;
// A larger message mostly holds values to write, and is not worth copying.
constexpr size_t kMessageBytesMax = 320 << 10;

// Returns 0 for an unreadable message, of which no operation may be answered.
size_t CountGets(absl::string_view message) {
  PipelineReader reader(message);
  size_t found = 0;
  for (PipelineEntry entry; reader.Next(&entry);) found += entry.kind == PipelineKind::kGet;
  return reader.ok() ? found : 0;
}

}  // namespace

DirectReader::DirectReader(const kv::Limits& limits, PermitTable* permits, range::Clock* clock,
                           Report report)
    : limits_(limits), permits_(permits), clock_(clock), report_(std::move(report)) {}

void DirectReader::BeginRound() { slow_reads_.clear(); }

void DirectReader::EndRound() {
  if (round_.gets.count > 0) report_(std::exchange(round_, {}));
}

bool DirectReader::Serve(absl::string_view path, absl::Cord* request, absl::Cord* response) {
  if (request->size() > kMessageBytesMax || request->size() > limits_.request_bytes_max) {
    return false;
  }
  if (path == kGetPath) return ServeSingle(request->Flatten(), response);
  return path == kPipelinePath && ServePipeline(request, response);
}

bool DirectReader::ServeSingle(absl::string_view request, absl::Cord* response) {
  now_ = clock_->Now();
  const consensus::Instant began = now_.boot;
  if (!Get(request)) return false;
  *response = absl::string_view(answer_);
  round_.gets.Add(1, now_.boot - began);
  return true;
}

bool DirectReader::ServePipeline(absl::Cord* request, absl::Cord* response) {
  const absl::string_view message = request->Flatten();
  const size_t asked = CountGets(message);
  if (asked == 0) return false;
  now_ = clock_->Now();
  const consensus::Instant began = now_.boot;
  PipelineReader reader(message);
  PipelineWriter results;
  std::string rest;
  int64_t gets = 0;
  for (PipelineEntry entry; reader.Next(&entry);) {
    if (entry.kind == PipelineKind::kGet && results.HasRoomFor(AnswerGauge::kBytesMin) &&
        Get(entry.request)) {
      std::string* page = results.Begin(entry.id, PipelineKind::kGet, answer_.size());
      page->append(answer_);
      // Results tend to be alike, so this saves copying a growing page.
      if (++gets == 1) page->reserve(std::min(asked * (page->size() + 2), kMessageBytesMax));
    } else {
      rest.append(entry.field.data(), entry.field.size());
    }
  }
  *response = results.Take();
  round_.gets.Add(gets, now_.boot - began);
  if (rest.empty()) {
    round_.messages.Add(1, now_.boot - began);
    return true;
  }
  rest.append(reader.timeout_field().data(), reader.timeout_field().size());
  *request = std::move(rest);
  return false;
}

bool DirectReader::ShouldRead(PermitTable::Entry* entry) const {
  if (entry->gets_to_skip > 0) {
    --entry->gets_to_skip;
    return false;
  }
  const auto slow = slow_reads_.find(entry->permit->collection_id);
  if (slow != slow_reads_.end() && slow->second >= kSlowReadsMax) return false;
  return entry->permit->Holds(now_);
}

bool DirectReader::Get(absl::string_view request) {
  const std::optional<PlainGet> get = ParsePlainGet(request);
  if (!get.has_value() || get->key.size() > limits_.key_bytes_max) return false;
  const std::shared_ptr<PermitTable::Entry> entry = permits_->Find(get->collection, get->key);
  if (entry == nullptr || !ShouldRead(entry.get())) return false;

  const range::ReadPermit& permit = *entry->permit;
  // A lock that comes after this instant belongs to a transaction that the get may precede [T-14].
  const uint64_t floor = permit.floor.load();
  if (floor == range::ReadPermit::kSuspended) return false;
  // A separated value is too large for this path, so its read may as well fail at once.
  const kv::ValueWatch watch(kv::ValueWatch::Files::kNever);
  const absl::StatusOr<std::optional<std::string>> read =
      permit.engine->Get(kv::DataKey(permit.collection_id, get->key));
  const consensus::Instant began = now_.boot;
  now_ = clock_->Now();
  // Only this check, after the read, makes the answer safe [H-10].
  if (!permit.Holds(now_)) return false;
  if (now_.boot - began >= kSlowRead) ++slow_reads_[permit.collection_id];

  // The event loop meets an error again, and stops the store [H-18].
  if (!read.ok()) return false;
  answer_.clear();
  if (const std::optional<std::string>& stored = *read; stored.has_value()) {
    if (stored->size() >= AnswerGauge::kBytesMin) {
      entry->gets_to_skip = stored->size() / kBytesPerSkippedGet;
      return false;
    }
    kv::RowView row;
    if (!kv::DecodeRow(*stored, &row).ok()) return false;
    if (row.expires != 0 && !permit.IsBefore(row.expires, now_)) return false;
    AppendGetResponse(&row, floor, &answer_);
  } else {
    // A sweep may just have removed an expired row that a transaction has seen [T-10].
    if (permit.floor.load() == range::ReadPermit::kSuspended) return false;
    AppendGetResponse(nullptr, floor, &answer_);
  }
  permits_->Count(entry, get->key, answer_.size(), now_.boot - began);
  return true;
}

}  // namespace rasputin::server
