// See admission.h.

#include "server/front/admission/admission.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "api/text/reason.h"
#include "kv/pairs/fields.h"
#include "rasputin/storage/v1/client_lease.pb.h"

namespace rasputin::server {

using consensus::Instant;
using range::Outcome;
using range::Response;

namespace {

constexpr uint64_t kScanBytesAtFirst = 64 << 10;
// The cost of scans is averaged over about kCostsAveraged pages, in 1/kCostParts of a unit.
constexpr int64_t kCostsAveraged = 8;
constexpr int64_t kCostParts = 64;
// A combined set costs at least as much as one of this size.
constexpr uint64_t kCombinedSetBytesMin = 256;
// A larger request of a keyspace counts as this size. Otherwise it would get into the queue only
// when that is empty, and then keep all others out. Each node sends few such at a time [E-10].
constexpr uint64_t kKeyspaceItemBytesMax = 4 << 20;
// Other nodes recognise the refusals of the queue by this end.
constexpr const char* kSpreadAdvice = api::PhraseOf(api::Reason::kQueueFull);
constexpr size_t kFreeMax = 1024;
// With more collections than this, the averages are forgotten and learnt again.
constexpr size_t kCollectionsMax = 4096;

// The cost of such a read is guessed from the last ones of its collection.
bool ReadsPages(kv::Operation read) { return read == kv::Operation::kScan || kv::IsOfItems(read); }

// A lease must neither run out nor linger in the queue [T-61].
bool TimesLeases(const range::Request& request) {
  using Read = storage::v1::ClientLeaseRead;
  if (request.operation != kv::Operation::kClientLeaseRead) {
    return request.operation == kv::Operation::kKeyspaceLeaseRead ||
           request.operation == kv::Operation::kKeyspaceExpire;
  }
  Read read;
  return read.ParseFromString(std::string(request.body)) &&
         (read.kind() == Read::KIND_KEEP_ALIVE || read.kind() == Read::KIND_LIST_DUE);
}

}  // namespace

// A request that waits in the queue or runs in the store.
struct Admission::Entry final : range::Completion {
  explicit Entry(Admission* admission) : owner(admission) {}
  void Done(Response response) override { owner->OnDone(this, std::move(response)); }
  void OnWaiting() override { owner->OnWaiting(this); }
  void OnPhase(Instant now, range::Phase phase) override { completion->OnPhase(now, phase); }

  Admission* const owner;
  FairItem item;
  range::Request request;  // Empty once it was moved to the store.
  range::Completion* completion = nullptr;
  kv::Operation operation = kv::Operation::kNone;
  bool queued = true;
  bool has_place = true;  // The queue counts the request.
  int64_t cost = 0;       // The actual cost, which is known once the store has answered.
};

Admission::Admission(const FairOptions& options, StorePort* store, FrontCounters* counters)
    : store_(store), counters_(counters), queue_(options) {}

Admission::~Admission() = default;

int64_t Admission::ScanCost(uint64_t collection) const {
  const auto found = scan_costs_.find(collection);
  return found == scan_costs_.end() ? kCostParts * CostOfRead(kScanBytesAtFirst) : found->second;
}

FairItem Admission::ItemOf(const range::Request& request) const {
  FairItem item;
  item.collection = api::CollectionOf(request.first_key);
  item.range = request.range.value();
  item.writes = kv::IsWrite(request.operation);
  item.bytes = request.body.size() + request.first_key.size() + request.last_key.size();
  item.cost = item.writes                     ? CostOfWrite(item.bytes)
              : ReadsPages(request.operation) ? ScanCost(item.collection) / kCostParts
                                              : CostOfRead(0);
  if (kv::IsOfKeyspaces(request.operation))
    item.bytes = std::min(item.bytes, kKeyspaceItemBytesMax);
  item.deadline = request.deadline;
  if (request.operation == kv::Operation::kBatch && request.body.StartsWith(kCombinedSetsMark)) {
    item.requests = std::max(kv::CountOperations(request.body).operations, 1u);
    item.cost = std::max(item.cost, CostOfWrite(item.requests * kCombinedSetBytesMin));
  }
  return item;
}

uint64_t Admission::Submit(const ClockReading& now, range::Request request) {
  if (!kv::IsOfClients(request.operation) || TimesLeases(request)) {
    store_->Submit(now, std::move(request));
    return 0;
  }
  now_ = now.boot;
  std::unique_ptr<Entry> entry;
  if (free_.empty()) {
    entry = std::make_unique<Entry>(this);
  } else {
    entry = std::move(free_.back());
    free_.pop_back();
  }
  entry->item = ItemOf(request);
  entry->item.id = next_id_++;
  entry->completion = request.completion;
  entry->operation = request.operation;
  entry->queued = true;
  entry->has_place = true;
  entry->request = std::move(request);
  const std::optional<FairRefusal> refusal = queue_.Push(now.boot, entry->item, &evicted_);
  for (const FairQueue::Evicted& evicted : std::exchange(evicted_, {})) {
    const std::unique_ptr<Entry> victim = Remove(evicted.id);
    Refuse(victim.get(), evicted.refusal);
  }
  const uint64_t id = entry->item.id;
  if (refusal.has_value()) {
    Refuse(entry.get(), *refusal);
    return id;
  }
  entries_.emplace(id, std::move(entry));
  return id;
}

bool Admission::IsQueued(uint64_t id) const {
  const auto it = entries_.find(id);
  return it != entries_.end() && it->second->queued;
}

std::unique_ptr<Admission::Entry> Admission::Remove(uint64_t id) {
  const auto it = entries_.find(id);
  CHECK(it != entries_.end()) << "answered twice";
  std::unique_ptr<Entry> entry = std::move(it->second);
  entries_.erase(it);
  return entry;
}

void Admission::Refuse(Entry* entry, const FairRefusal& refusal) {
  ++counters_->refused[static_cast<size_t>(refusal.limit)];
  Response response;
  response.outcome = Outcome::kOverloaded;
  response.reason = api::Reason::kQueueFull;
  response.retry_after = refusal.retry_after;
  response.message = DescribeRefusal(refusal, entry->item, StoreId(store_->manifest().store_id()));
  entry->completion->Done(std::move(response));
}

Instant Admission::NextDeadline() const {
  return queue_.waiting() > 0 ? answers_.due() : Instant::max();
}

bool Admission::Run(const ClockReading& now) {
  now_ = now.boot;
  for (const uint64_t id : answers_.TakeFinished(now.boot)) Release(id);
  bool worked = false;
  while (const std::optional<FairQueue::Popped> popped = queue_.Pop(now.boot)) {
    worked = true;
    if (popped->expired) {
      ++counters_->expired;
      Response response;
      response.outcome = Outcome::kDeadlineExceeded;
      response.message = "the deadline passed while the request waited in the queue of store " +
                         std::to_string(store_->manifest().store_id());
      Remove(popped->item.id)->completion->Done(std::move(response));
      continue;
    }
    Entry* entry = entries_.at(popped->item.id).get();
    entry->queued = false;
    entry->request.completion = entry;
    store_->Submit(now, std::exchange(entry->request, {}));
  }
  return worked;
}

void Admission::OnDone(Entry* entry, Response response) {
  entry->cost = entry->item.cost;
  const uint64_t id = entry->item.id;
  bool ends = true;
  if (entry->has_place && !entry->item.writes && response.outcome == Outcome::kOk) {
    const uint64_t bytes = response.body.size();
    entry->cost = std::max(CostOfRead(bytes), CostOfTime(response.took));
    if (ReadsPages(entry->operation)) {
      const int64_t before = ScanCost(entry->item.collection);
      if (scan_costs_.size() >= kCollectionsMax) scan_costs_.clear();
      scan_costs_[entry->item.collection] =
          before + (kCostParts * entry->cost - before) / kCostsAveraged;
    }
    ends = bytes < AnswerGauge::kBytesMin;
    if (!ends) response.body = answers_.Watch(now_, id, response.body);
  }
  entry->completion->Done(std::move(response));
  if (ends) Release(id);
}

void Admission::OnWaiting(Entry* entry) {
  if (std::exchange(entry->has_place, false)) queue_.Done(entry->item, entry->item.cost);
}

void Admission::Release(uint64_t id) {
  std::unique_ptr<Entry> entry = Remove(id);
  if (entry->has_place) queue_.Done(entry->item, entry->cost);
  if (free_.size() < kFreeMax) free_.push_back(std::move(entry));
}

bool IsQueueRefusal(const Response& response) {
  return response.outcome == Outcome::kOverloaded && response.reason == api::Reason::kQueueFull;
}

std::string DescribeRefusal(const FairRefusal& refusal, const FairItem& item, StoreId store) {
  const std::string range = absl::StrCat("range ", item.range);
  const std::string collection = absl::StrCat("collection ", item.collection);
  const std::string node = absl::StrCat("store ", store.value());
  const auto says = [&](const std::string& whose, const char* what, const char* flag) {
    return absl::StrCat(whose, " has ", refusal.limit_value, " ", what, " waiting or under way at ",
                        node, ", all that it may have (--", flag, " there): send less at a time",
                        kSpreadAdvice);
  };
  switch (refusal.limit) {
    case FairLimit::kRangeRequests:
      return says(range, "requests", "range-requests-max");
    case FairLimit::kRangeBytes:
      return says(range, "bytes of requests", "range-request-bytes-max");
    case FairLimit::kCollectionRequests:
      return says(collection, "requests", "collection-requests-max");
    case FairLimit::kCollectionBytes:
      return says(collection, "bytes of requests", "collection-request-bytes-max");
    case FairLimit::kNodeRequests:
      return says(node, "requests", "node-requests-max");
    case FairLimit::kNodeBytes:
      return says(node, "bytes of requests", "node-request-bytes-max");
    case FairLimit::kWait:
      return absl::StrCat(
          "requests to ", range, " would wait longer than ", refusal.limit_value, " ms at ", node,
          " (--queue-wait-ms-max there, or the deadline): send less", kSpreadAdvice);
  }
  LOG(FATAL) << "no such limit: " << static_cast<int>(refusal.limit);
}

}  // namespace rasputin::server
