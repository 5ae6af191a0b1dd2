// See lease_attachment.h.

#include "server/front/client_leases/lease_attachment.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "kv/client_leases/lease_keys.h"
#include "rasputin/storage/v1/client_lease.pb.h"
#include "server/front/client_leases/lease_ranges.h"

namespace rasputin::server {
namespace {

using storage::v1::ClientLeaseRead;
using storage::v1::TxnOperation;
using Branch = google::protobuf::RepeatedPtrField<TxnOperation>;

struct Attaching {
  std::shared_ptr<storage::v1::Transaction> transaction;
  std::map<uint64_t, uint64_t> versions;  // The living leases have these versions.
  size_t unanswered = 0;
  RangeAnswer failure;
  bool is_foreign = false;
  AttachDone done;
};

void AddHidden(TxnOperation::Kind kind, std::string key, uint64_t version, Branch* branch) {
  TxnOperation* operation = branch->Add();
  operation->set_kind(kind);
  operation->set_key(std::move(key));
  operation->set_version(version);
  operation->set_hidden(true);
}

void Extend(const LeaseRanges& ranges, const std::map<uint64_t, uint64_t>& versions,
            Branch* branch) {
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
  }
}

}  // namespace

bool NamesClientLeases(const storage::v1::Transaction& transaction) {
  const auto names = [](const Branch& branch) {
    return std::any_of(branch.begin(), branch.end(),
                       [](const TxnOperation& operation) { return operation.lease_id() != 0; });
  };
  return names(transaction.operations()) || names(transaction.otherwise());
}

void AttachKeys(const ClockReading& now, LeaseRanges* ranges, const Caller* caller,
                std::shared_ptr<storage::v1::Transaction> transaction, Instant deadline,
                AttachDone done) {
  std::map<uint64_t, uint32_t> keys_by_lease;
  for (const Branch* branch : {&transaction->operations(), &transaction->otherwise()}) {
    for (const TxnOperation& operation : *branch) ++keys_by_lease[operation.lease_id()];
  }
  keys_by_lease.erase(0);
  const auto job = std::make_shared<Attaching>();
  job->transaction = std::move(transaction);
  job->unanswered = keys_by_lease.size();
  job->done = std::move(done);
  for (const auto& [lease_id, keys] : keys_by_lease) {
    ClientLeaseRead read = LeaseRanges::ReadFor(caller, ClientLeaseRead::KIND_DESCRIBE, lease_id);
    read.set_attaches(keys);
    const auto on_answer = [job, ranges, id = lease_id](const ClockReading& when,
                                                        RangeAnswer answer,
                                                        const LeaseRanges::Result& result) {
      if (answer.response.outcome != range::Outcome::kOk) job->failure = std::move(answer);
      if (result.state() == LeaseRanges::Result::STATE_ALIVE) job->versions[id] = result.version();
      job->is_foreign |= result.state() == LeaseRanges::Result::STATE_FOREIGN;
      if (--job->unanswered > 0) return;
      Extend(*ranges, job->versions, job->transaction->mutable_operations());
      Extend(*ranges, job->versions, job->transaction->mutable_otherwise());
      job->done(when, job->failure, job->is_foreign);
    };
    ranges->Ask(now, read, deadline, on_answer);
  }
}

}  // namespace rasputin::server
