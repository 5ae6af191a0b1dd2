// See client_lease_ids.h.

#include "server/front/services/leases/client_lease_ids.h"

#include <chrono>
#include <string>

#include "absl/strings/str_cat.h"
#include "kv/client_leases/lease_keys.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/admin/collection_founder.h"

namespace rasputin::server {
namespace {

constexpr Duration kReservationTime = std::chrono::seconds(5);
// A range that is silent for this long ends the count, because new leases may not need it.
constexpr Duration kCountTime = std::chrono::milliseconds(500);
// This many leases take about 260 MB of their leaders' memory.
constexpr uint64_t kLeasesMax = 2'000'000;

}  // namespace

Task<AnswerOr<uint64_t>> ClientLeaseIds::Take() {
  const std::monostate any_block;
  while (next_ == end_) {
    const auto reserved = co_await reservations_.Join(any_block, Reserve());
    if (!reserved->ok()) co_return *reserved;
  }
  co_return next_++;
}

Task<RangeAnswer> ClientLeaseIds::Reserve() {
  const Instant deadline = now().boot + kReservationTime;
  const RangeAnswer ready = co_await MakeCollectionReady(deadline);
  if (!ready.ok()) co_return ready;
  const uint64_t leases = co_await CountLeases();
  if (leases >= kLeasesMax) {
    RangeAnswer refusal = RefusedAnswer(
        range::Outcome::kOverloaded,
        absl::StrCat(
            "the cluster has ", leases, " client leases, and its limit is ", kLeasesMax,
            ": revoke unused ones, let keys share a lease, or use expires_after_ms; not executed"));
    refusal.response.retry_after = std::chrono::seconds(1);
    co_return refusal;
  }
  const auto block = co_await ranges_->Grant(storage::v1::ClientLeaseGrant(), deadline);
  if (!block.ok()) co_return block;
  next_ = block->first_id();
  end_ = next_ + kv::kClientLeaseIdBlock;
  co_return RangeAnswer();
}

Task<RangeAnswer> ClientLeaseIds::MakeCollectionReady(Instant deadline) {
  while (true) {
    const auto found = co_await ranges_->FindCollection(deadline);
    if (!found.ok() || found->ready()) co_return found;
    storage::v1::MetaCommand command;
    if (found->id() == 0) {
      type::v1::Collection* wanted = command.mutable_create_collection()->mutable_collection();
      wanted->set_name(kv::kClientLeaseCollection);
      wanted->set_type(type::v1::COLLECTION_TYPE_CLIENT_LEASES);
    } else {
      const RangeAnswer founded = co_await founder_->Found(*found, deadline);
      if (!founded.ok()) co_return founded;
      command.mutable_collection_ready()->set_collection_id(found->id());
    }
    const auto done = co_await meta_->Command(command, /*repeatable=*/true, deadline);
    if (!done.ok() && done.outcome() != range::Outcome::kAlreadyExists) co_return done;
  }
}

Task<uint64_t> ClientLeaseIds::CountLeases() {
  storage::v1::ClientLeaseRead read;
  read.set_kind(storage::v1::ClientLeaseRead::KIND_COUNT);
  uint64_t sum = 0;
  std::string start;
  do {
    const auto range =
        co_await ranges_->Read(ranges_->FullKeyOf(start), read, now().boot + kCountTime);
    sum += range->counted();
    start = range->resume_key();
  } while (!start.empty());
  co_return sum;
}

}  // namespace rasputin::server
