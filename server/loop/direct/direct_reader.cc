// See direct_reader.h.

#include "server/loop/direct/direct_reader.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include "kv/engine/engine.h"
#include "kv/engine/no_wait.h"
#include "kv/engine/value_watch.h"
#include "kv/format/key.h"
#include "server/front/admission/answer_gauge.h"
#include "server/front/services/keys/pipeline_message.h"
#include "server/loop/direct/plain_get.h"
#include "server/loop/direct/plain_range.h"
#include "server/loop/direct/plain_scan.h"

namespace rasputin::server {
namespace {

// RocksDB looks up this many keys together.
constexpr size_t kBatchGets = 32;
// The event loop reads a large value again. Skipping gets in proportion keeps that waste small.
constexpr size_t kBytesPerSkippedGet = 1 << 10;
// A larger message mostly holds values to write, and is not worth copying.
constexpr size_t kMessageBytesMax = 320 << 10;
// A flood of scans must not make other requests wait in their sockets. So for some rounds after any
// other request, scans get only this much of a round, which lasts about a millisecond.
constexpr int kSharedRounds = 16;
constexpr consensus::Duration kSharedScanTimeMax = std::chrono::microseconds(250);
// Each scan in a row that is given up doubles the number that are not tried, up to 2 to this power.
constexpr uint64_t kSkipDoublingsMax = 6;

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

void DirectReader::BeginRound() {
  scan_time_ = {};
  if (shared_rounds_ > 0) --shared_rounds_;
}

void DirectReader::EndRound() {
  if (round_.gets.count + round_.ranges.count + round_.scans.count > 0) {
    report_(std::exchange(round_, {}));
  }
}

bool DirectReader::Serve(absl::string_view path, absl::Cord* request, absl::Cord* response) {
  if (path != kScanPath) shared_rounds_ = kSharedRounds;
  if (request->size() > kMessageBytesMax || request->size() > limits_.request_bytes_max) {
    return false;
  }
  if (path == kScanPath) return ServeScan(request, response);
  // A refused read fails, so its get goes to the event loop. A separated value is too large for
  // this path, so its read may as well fail at once.
  const kv::NoWait no_wait;
  const kv::ValueWatch watch(kv::ValueWatch::Files::kNever);
  if (path == kGetPath) return ServeSingle(request->Flatten(), response);
  return path == kPipelinePath && ServePipeline(request, response);
}

// A keyspace has no locks, so its permit is never suspended.
bool DirectReader::ServeKeyspace(absl::string_view path, uint64_t keyspace,
                                 const EtcdUser* etcd_user, MayRead may_read, absl::Cord* request,
                                 absl::Cord* response) {
  shared_rounds_ = kSharedRounds;
  if (path != kRangePath || request->size() > limits_.key_bytes_max) return false;
  if (etcd_user != nullptr && (etcd_user->needs_user || etcd_user->is_probe)) return false;
  const absl::string_view key = ParsePlainRange(request->Flatten());
  if (key.empty()) return false;
  const std::shared_ptr<PermitTable::Entry> entry = permits_->FindKeyspace(keyspace);
  if (entry == nullptr) return false;
  const range::ReadPermit& permit = *entry->permit;
  const consensus::ClockReading began = clock_->Now();
  if (!permit.Holds(began) || (etcd_user == nullptr && !may_read(key))) return false;
  const kv::NoWait no_wait;
  const kv::ValueWatch watch(kv::ValueWatch::Files::kNever);
  const std::optional<PlainRange> found =
      ReadPlainRange(permit, key, AnswerGauge::kBytesMin, etcd_user != nullptr);
  now_ = clock_->Now();
  // Only this check, after the read, makes the answer safe [H-10].
  if (!found.has_value() || !permit.Holds(now_)) return false;
  permit.keyspace->Show(found->revision);
  *response = EncodeRangeResponse(permit, *found);
  permits_->Count(entry, key, response->size(), now_.boot - began.boot);
  round_.ranges.Add(1, now_.boot - began.boot);
  return true;
}

bool DirectReader::ServeSingle(absl::string_view request, absl::Cord* response) {
  now_ = clock_->Now();
  const consensus::Instant began = now_.boot;
  const std::optional<Permitted> get = Permit(request);
  if (!get.has_value()) return false;
  const range::ReadPermit& permit = *get->entry->permit;
  const Row read = permit.engine->Get(kv::DataKey(permit.collection_id, get->key));
  now_ = clock_->Now();
  if (!Answer(*get, read, now_.boot - began)) return false;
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
  for (bool more = true; more; batch_.clear()) {
    const consensus::Instant batch_began = now_.boot;
    const std::vector<Row> rows = ReadBatch(&reader, results.HasRoomFor(AnswerGauge::kBytesMin));
    more = rows.size() == kBatchGets;
    const consensus::Duration each =
        (now_.boot - batch_began) / std::max<int64_t>(1, static_cast<int64_t>(rows.size()));
    auto row = rows.begin();
    for (const auto& [entry, get] : batch_) {
      const Row* const read = get.has_value() ? &*row++ : nullptr;
      if (read == nullptr || !results.HasRoomFor(AnswerGauge::kBytesMin) ||
          !Answer(*get, *read, each)) {
        rest.append(entry.field.data(), entry.field.size());
        continue;
      }
      std::string* page = results.Begin(entry.id, PipelineKind::kGet, answer_.size());
      page->append(answer_);
      // Results tend to be alike, so this saves copying a growing page.
      if (++gets == 1) page->reserve(std::min(asked * (page->size() + 2), kMessageBytesMax));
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

bool DirectReader::ServeScan(absl::Cord* request, absl::Cord* response) {
  const std::optional<PlainScan> scan = ParsePlainScan(request);
  if (!scan.has_value() || std::max(scan->start.size(), scan->end.size()) > limits_.key_bytes_max) {
    return false;
  }
  const std::shared_ptr<PermitTable::Entry> entry = permits_->Find(scan->collection, scan->start);
  if (entry == nullptr || !MayTryScan(entry.get())) return false;
  const range::ReadPermit& permit = *entry->permit;
  const consensus::ClockReading began = clock_->Now();
  if (!permit.Holds(began)) return false;
  PlainPage page = ReadPlainScan(permit, *scan, &answer_);
  now_ = clock_->Now();
  const consensus::Duration took = now_.boot - began.boot;
  scan_time_ += took;
  // Only this check, after the read, makes the answer safe [H-10].
  if (page.state == PlainPage::State::kUnread || !permit.Holds(now_)) return false;
  if (page.state == PlainPage::State::kGivenUp ||
      (page.expires != 0 && !permit.IsBefore(page.expires, now_))) {
    entry->scans_to_skip = uint64_t{1} << std::min(entry->scans_given_up++, kSkipDoublingsMax);
    return false;
  }
  entry->scans_given_up = 0;
  permits_->Count(entry, scan->start, page.response.size(), took,
                  absl::string_view(page.covered_end));
  round_.scans.Add(1, took);
  *response = std::move(page.response);
  return true;
}

bool DirectReader::MayTryScan(PermitTable::Entry* entry) {
  const uint64_t collection = entry->permit->collection_id;
  const uint64_t before = std::exchange(scanned_collection_, collection);
  if (before != 0 && before != collection) shared_rounds_ = kSharedRounds;
  if (entry->scans_to_skip > 0) {
    --entry->scans_to_skip;
    return false;
  }
  return shared_rounds_ == 0 || scan_time_ < kSharedScanTimeMax;
}

std::vector<DirectReader::Row> DirectReader::ReadBatch(PipelineReader* reader, bool has_room) {
  const kv::Engine* engine = nullptr;
  std::array<std::string, kBatchGets> data_keys;
  std::array<absl::string_view, kBatchGets> keys;
  size_t count = 0;
  for (PipelineEntry entry; count < kBatchGets && reader->Next(&entry);) {
    const bool wanted = has_room && entry.kind == PipelineKind::kGet;
    batch_.push_back({entry, wanted ? Permit(entry.request) : std::nullopt});
    const std::optional<Permitted>& get = batch_.back().get;
    if (!get.has_value()) continue;
    const range::ReadPermit& permit = *get->entry->permit;
    CHECK(engine == nullptr || engine == permit.engine) << "the permits are of several stores";
    engine = permit.engine;
    data_keys[count] = kv::DataKey(permit.collection_id, get->key);
    keys[count] = data_keys[count];
    ++count;
  }
  if (count == 0) return {};
  std::vector<Row> rows = engine->GetMany({keys.data(), count});
  now_ = clock_->Now();
  return rows;
}

std::optional<DirectReader::Permitted> DirectReader::Permit(absl::string_view request) {
  const std::optional<PlainGet> get = ParsePlainGet(request);
  if (!get.has_value() || get->key.size() > limits_.key_bytes_max) return std::nullopt;
  std::shared_ptr<PermitTable::Entry> entry = permits_->Find(get->collection, get->key);
  if (entry == nullptr) return std::nullopt;
  if (entry->gets_to_skip > 0) {
    --entry->gets_to_skip;
    return std::nullopt;
  }
  if (!entry->permit->Holds(now_)) return std::nullopt;
  // A lock that comes after this instant belongs to a transaction that the get may precede [T-14].
  const uint64_t floor = entry->permit->floor.load();
  if (floor == range::ReadPermit::kSuspended) return std::nullopt;
  return Permitted{std::move(entry), get->key, floor};
}

bool DirectReader::Answer(const Permitted& get, const Row& read, consensus::Duration took) {
  const range::ReadPermit& permit = *get.entry->permit;
  // Only this check, after the read, makes the answer safe [H-10].
  if (!permit.Holds(now_)) return false;

  // The event loop meets an error again, and stops the store [H-18].
  if (!read.ok()) return false;
  answer_.clear();
  if (const std::optional<std::string>& stored = *read; stored.has_value()) {
    if (stored->size() >= AnswerGauge::kBytesMin) {
      get.entry->gets_to_skip += stored->size() / kBytesPerSkippedGet;
      return false;
    }
    kv::RowView row;
    if (!kv::DecodeRow(*stored, &row).ok()) return false;
    if (row.expires != 0 && !permit.IsBefore(row.expires, now_)) return false;
    AppendGetResponse(&row, get.floor, &answer_);
  } else {
    // A sweep may just have removed an expired row that a transaction has seen [T-10].
    if (permit.floor.load() == range::ReadPermit::kSuspended) return false;
    // If the key was deleted just now, it is not absent at the version that the answer names.
    if (permit.ceiling.load() != get.floor) return false;
    AppendGetResponse(nullptr, get.floor, &answer_);
  }
  permits_->Count(get.entry, get.key, answer_.size(), took);
  return true;
}

}  // namespace rasputin::server
