// See lease_attachment.h.

#include "server/front/client_leases/lease_attachment.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kv/client_leases/lease_keys.h"
#include "rasputin/storage/v1/client_lease.pb.h"
#include "server/front/client_leases/lease_ranges.h"

namespace rasputin::server {
namespace {

using storage::v1::ClientLeaseRead;
using storage::v1::TxnOperation;
using BranchOperations = google::protobuf::RepeatedPtrField<TxnOperation>;

void AddHidden(TxnOperation::Kind kind, std::string key, uint64_t version,
               BranchOperations* branch) {
  TxnOperation* operation = branch->Add();
  operation->set_kind(kind);
  operation->set_key(std::move(key));
  operation->set_version(version);
  operation->set_hidden(true);
}

void Extend(const LeaseRanges& ranges, const std::map<uint64_t, uint64_t>& versions,
            const std::set<uint64_t>& own, BranchOperations* branch) {
  std::set<uint64_t> guarded;
  for (int i = 0, count = branch->size(); i < count; ++i) {
    const uint64_t id = branch->Get(i).lease_id();
    if (id == 0) continue;
    const std::string key = branch->Get(i).key();
    const auto living = versions.find(id);
    // The request is not refused here. It may repeat one that succeeded while the lease lived, or
    // the other branch may run. So this branch gets a guard that always fails.
    if (living == versions.end())
      return AddHidden(TxnOperation::KIND_GUARD, key, kv::kVersionOfNoRow, branch);
    if (guarded.insert(id).second) {
      AddHidden(TxnOperation::KIND_GUARD, ranges.FullKeyOf(kv::ClientLeaseKey(id)), living->second,
                branch);
    }
    AddHidden(TxnOperation::KIND_SET, ranges.FullKeyOf(kv::AttachmentKey(id, key)), 0, branch);
    if (own.contains(id)) branch->rbegin()->set_value("o");
  }
}

}  // namespace

bool NamesClientLeases(const storage::v1::Transaction& transaction) {
  const auto names = [](const BranchOperations& branch) {
    return std::any_of(branch.begin(), branch.end(),
                       [](const TxnOperation& operation) { return operation.lease_id() != 0; });
  };
  return names(transaction.operations()) || names(transaction.otherwise());
}

Task<AttachAnswer> AttachKeys(LeaseRanges* ranges, const Caller* caller,
                              storage::v1::Transaction* transaction, Instant deadline) {
  std::map<uint64_t, uint32_t> keys_by_lease;
  for (const BranchOperations* branch : {&transaction->operations(), &transaction->otherwise()}) {
    for (const TxnOperation& operation : *branch) ++keys_by_lease[operation.lease_id()];
  }
  keys_by_lease.erase(0);
  std::vector<ClientLeaseRead> reads;
  for (const auto& [lease_id, keys] : keys_by_lease) {
    reads.push_back(LeaseRanges::ReadFor(caller, ClientLeaseRead::KIND_DESCRIBE, lease_id));
    reads.back().set_attaches(keys);
  }
  const auto leases = co_await ranges->AskAll(reads, deadline);

  AttachAnswer answer;
  std::map<uint64_t, uint64_t> versions;  // The living leases have these versions.
  std::set<uint64_t> own;                 // These belong to the caller.
  for (size_t i = 0; i < leases.size(); ++i) {
    const AnswerOr<LeaseRanges::Result>& lease = leases[i];
    if (!lease.ok()) static_cast<RangeAnswer&>(answer) = lease;
    if (lease->state() == LeaseRanges::Result::STATE_FOREIGN) answer.is_foreign = true;
    if (lease->state() == LeaseRanges::Result::STATE_ALIVE)
      versions[reads[i].lease_ids(0)] = lease->version();
    if (!reads[i].user().empty() && reads[i].user() == lease->lease().user())
      own.insert(reads[i].lease_ids(0));
  }
  Extend(*ranges, versions, own, transaction->mutable_operations());
  Extend(*ranges, versions, own, transaction->mutable_otherwise());
  co_return answer;
}

}  // namespace rasputin::server
