// See lease_holders.h.

#include "server/front/services/backups/lease_holders.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "api/route/full_key.h"
#include "kv/client_leases/lease_keys.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using storage::v1::ClientLeaseRead;
using storage::v1::ClientLeaseResult;

constexpr size_t kRevokedAtOnce = 128;
constexpr Duration kRevokePause = std::chrono::milliseconds(20);

// `ranges` are in key order. Those that have split or merged while they were listed may overlap.
const range::RangeDescriptor* HolderOf(const LeaseHolders::Ranges& ranges, const std::string& key) {
  auto it = std::ranges::upper_bound(ranges, key, {}, &range::RangeDescriptor::start_key);
  while (it != ranges.begin() && std::prev(it)->collection_id() == api::CollectionOf(key)) {
    if (range::Contains(*--it, key)) return &*it;
  }
  return nullptr;
}

}  // namespace

Task<AnswerOr<std::set<uint64_t>>> LeaseHolders::Find(Ranges ranges, Instant deadline) {
  std::set<uint64_t> leases;
  const auto collection = co_await ranges_->FindCollection(deadline);
  if (!collection.ok()) co_return collection;
  if (!collection->ready() || ranges.empty()) co_return leases;
  std::ranges::sort(ranges, {}, &range::RangeDescriptor::start_key);
  std::string start = kv::ClientLeaseKey(0);
  while (!start.empty()) {
    auto attached = co_await ReadAttachments(&start, deadline);
    if (!attached.ok()) co_return attached;
    LeaseRanges::Rows doubtful;
    for (LeaseRanges::Row& row : *attached) {
      const range::RangeDescriptor* holder = HolderOf(ranges, row.full_key);
      if (holder == nullptr || leases.contains(row.lease_id)) continue;
      if (holder->lost_at() != 0) {
        leases.insert(row.lease_id);
      } else {
        doubtful.push_back(std::move(row));
      }
    }
    if (doubtful.empty()) continue;
    const auto checked = co_await ranges_->CheckKeys(std::move(doubtful), deadline);
    if (!checked.ok()) co_return checked;
    for (const LeaseRanges::Row& row : *checked) {
      if (row.verdict != LeaseRanges::Verdict::kUnmatched) leases.insert(row.lease_id);
    }
  }
  co_return leases;
}

Task<AnswerOr<LeaseRanges::Rows>> LeaseHolders::ReadAttachments(std::string* start,
                                                                Instant deadline) {
  kv::v1::ScanRequest scan;
  scan.set_start(*start);
  scan.set_keys_only(true);
  RangeCall call;
  call.operation = kv::Operation::kScan;
  call.body = absl::Cord(scan.SerializeAsString());
  call.first_key = ranges_->FullKeyOf(*start);
  call.repeatable = call.wants_descriptor = true;
  call.deadline = deadline;
  const auto page = co_await dispatcher_->Ask<kv::v1::ScanResponse>(std::move(call));
  if (!page.ok()) co_return page;
  const std::string& end = page.descriptor.end_key();
  const bool goes_on = !end.empty() && api::CollectionOf(end) == ranges_->collection_id();
  *start = page->more() ? page->resume_key() : goes_on ? std::string(api::UserKeyOf(end)) : "";
  LeaseRanges::Rows rows;
  for (const kv::v1::KeyValue& row : page->rows()) {
    if (row.key().size() <= kv::kClientLeaseKeyBytes) continue;
    rows.push_back({std::string(kv::AttachedKeyOf(row.key())), kv::ReadFixed64(row.key())});
  }
  co_return rows;
}

Task<AnswerOr<uint64_t>> LeaseHolders::Revoke(std::set<uint64_t> leases, std::string user,
                                              bool any_user, Instant deadline) {
  for (const uint64_t lease : leases) {
    if (any_user) break;
    ClientLeaseRead read = LeaseRanges::ReadFor(nullptr, ClientLeaseRead::KIND_DESCRIBE, lease);
    read.set_any_user(false);
    read.set_user(user);
    const auto found = co_await ranges_->Ask(std::move(read), deadline);
    if (!found.ok()) co_return found;
    if (found->state() != ClientLeaseResult::STATE_FOREIGN) continue;
    co_return RefusedAnswer(range::Outcome::kFailedPrecondition,
                            "client leases of other users have keys there, and ending them needs "
                            "the permission `operate`: repeat this as such a user");
  }
  uint64_t ended = 0;
  for (auto next = leases.begin(); next != leases.end();) {
    std::vector<Task<RangeAnswer>> revocations;
    while (next != leases.end() && revocations.size() < kRevokedAtOnce)
      revocations.push_back(RevokeOne(*next++, &ended, deadline));
    const std::vector<RangeAnswer> answers = co_await WhenAll(scheduler_, std::move(revocations));
    for (const RangeAnswer& answer : answers) {
      if (!answer.ok()) co_return answer;
    }
  }
  co_return ended;
}

// A lease that has only run out would begin again under another leader.
Task<RangeAnswer> LeaseHolders::RevokeOne(uint64_t lease, uint64_t* ended, Instant deadline) {
  ClientLeaseRead read = LeaseRanges::ReadFor(nullptr, ClientLeaseRead::KIND_REVOKE, lease);
  read.set_period_ms(options_->client_lease_ttl_min / std::chrono::milliseconds(1));
  const LeaseSweeper::Ids ids = {lease};
  for (bool is_first = true;; is_first = false) {
    const auto found = co_await ranges_->Ask(read, deadline);
    if (!found.ok() || found->state() != ClientLeaseResult::STATE_RUN_OUT) co_return found;
    if (is_first) ++*ended;
    const LeaseSweeper::Ids done = co_await sweeper_->End(found->leadership(), ids);
    if (!done.empty()) co_return RangeAnswer();
    co_await Sleep(kRevokePause);
  }
}

}  // namespace rasputin::server
