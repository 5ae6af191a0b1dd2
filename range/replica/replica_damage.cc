// See replica.h: requests and commands that meet a damaged value [C-6].

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "kv/engine/value_watch.h"
#include "kv/format/key.h"
#include "range/changes/change_server.h"
#include "range/replica/damaged_values.h"
#include "range/replica/refusals.h"
#include "range/replica/replica.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

// A repair takes one round trip. The front end backs off from this time on.
constexpr consensus::Duration kRepairRetryAfter = std::chrono::milliseconds(5);

// A resolve cannot be refused, and it reads the rows that it replaces if history is kept by then.
void ReadRowsToBeWritten(const kv::Command& prepare, const kv::IndexedBatch& rows) {
  storage::v1::TxnPart part;
  if (!part.ParseFromString(std::string(prepare.body))) return;
  for (const storage::v1::TxnParticipant& participant : part.participants()) {
    if (participant.has_write()) rows.Get(kv::kDataSpace + participant.key()).IgnoreError();
  }
}

}  // namespace

Response Replica::RefuseUnreadable(const kv::ValueWatch& watch) {
  context_->damaged->Meet(watch);
  return RefuseForValue(watch.key());
}

// Front ends of all versions repeat a request after kNotLeader, and turn to the leader if a
// follower says it.
Response Replica::RefuseForValue(const std::string& key) const {
  if (Leads() && context_->damaged->IsLost(key)) {
    return Refuse(
        Outcome::kDataLoss,
        absl::StrCat("a large value is damaged at every member of range ", range().value(),
                     blocked
                         ? ", which cannot go on without it: put one of its bulk "
                           "files back, or restore the collection from a backup"
                         : ": set its key anew, while the collection keeps no history and has no "
                           "snapshot or subscriber"));
  }
  Response response = NotLeader();
  response.message = absl::StrCat(
      "store ", context_->store.value(), " cannot read a large value of range ", range().value(),
      " and asks the other members for it: retry, and start those that are down; not executed");
  response.retry_after = kRepairRetryAfter;
  return response;
}

// A logged command that needs a lost value would stop the whole range. So it is tried out first, on
// a batch that is never written.
std::optional<Response> Replica::RefuseByDamage(const kv::Command& command) {
  if (!context_->damaged->Touches(descriptor_)) return std::nullopt;
  const bool reads_rows = kv::IsOfClients(command.operation) ||
                          kv::FamilyOf(command.operation) == kv::Family::kClientLeases;
  // While the engine stalls, the store refuses all writes anyway.
  if (!reads_rows || !IsWritten()) return std::nullopt;
  RangeData data(&descriptor_, scope().floor);
  if (!data.Load(context_->ports->engine).ok()) return std::nullopt;
  kv::IndexedBatch scratch(context_->ports->engine);
  kv::ValueWatch watch;
  data.Apply(context_->turn_began, group_->core().term(), command, &scratch).IgnoreError();
  if (command.operation == kv::Operation::kPrepare) ReadRowsToBeWritten(command, scratch);
  if (watch.failure().ok()) return std::nullopt;
  return RefuseUnreadable(watch);
}

void Replica::Block(const kv::ValueWatch& watch, size_t edits, kv::IndexedBatch* batch) {
  batch->RollBack(edits);
  data_.sessions().Clear();
  context_->changes->Forget(range());  // It may have been told of some of the command's changes.
  context_->damaged->Block(range(), watch);
  blocked = true;
  if (IsWritten()) ReloadData();
}

void Replica::ReloadData() {
  log_failure_.Update(data_.Load(context_->ports->engine));
  TellChangeServer();
}

}  // namespace rasputin::range
