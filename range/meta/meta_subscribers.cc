// See meta_subscribers.h.

#include "range/meta/meta_subscribers.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/checksum/crc32.h"
#include "range/meta/meta_rows.h"
#include "range/meta/meta_version.h"
#include "range/types/formats.h"

namespace rasputin::range::meta {
namespace {

using storage::v1::SubscriberCommand;
using storage::v1::SubscriberName;
using storage::v1::SubscriberRecord;
using storage::v1::SubscriberTally;

constexpr uint32_t kRemovalSlots = 4096;

// These three nest, and the first two end with a zero byte.
std::string SubscribersOfCollection(const SubscriberName& name) {
  return Row("x" + name.collection() + '\0');
}
std::string SubscribersOfUser(const SubscriberName& name) {
  return Row("x" + name.collection() + '\0' + name.user() + '\0');
}
std::string SubscriberRow(const SubscriberName& name) {
  return Row("x" + name.collection() + '\0' + name.user() + '\0' + name.name());
}
std::string EndOfSubscribers(std::string prefix) {
  prefix.back() = '\1';
  return prefix;
}

std::string SubscriberTallyRow() { return Row("y"); }

kv::Outcome AnswerWithSubscriber(const SubscriberRecord& record) {
  storage::v1::MetaResult result;
  *result.mutable_subscriber() = record;
  return Done(result);
}

kv::Outcome RefuseMissingSubscriber() {
  return Refusal(kv::OutcomeCode::kNotFound, "there is no such subscriber");
}

kv::Outcome StoreWithNewClaim(SubscriberRecord record, uint64_t clock, SubscriberTally tally,
                              kv::IndexedBatch* batch) {
  tally.set_last_claim(std::max(tally.last_claim() + 1, clock));
  record.set_claim(tally.last_claim());
  batch->Put(SubscriberTallyRow(), Serialize(tally));
  batch->Put(SubscriberRow(record.name()), Serialize(record));
  return AnswerWithSubscriber(record);
}

absl::StatusOr<kv::Outcome> AddSubscriber(const SubscriberCommand& command,
                                          const std::optional<SubscriberRecord>& old,
                                          SubscriberTally tally, kv::IndexedBatch* batch) {
  if (old.has_value()) {
    if (old->request() == command.record().request()) return AnswerWithSubscriber(*old);
    return Refusal(kv::OutcomeCode::kAlreadyExists,
                   "a subscriber of this name exists, and keeps its position: subscribe with the "
                   "name to go on from there, or remove it first");
  }
  if (tally.count() >= kNamedSubscribersMax) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   absl::StrCat("the cluster has ", tally.count(),
                                " named subscribers, which is its limit: remove unused ones, or "
                                "let programs save their positions themselves"));
  }
  uint64_t own = 0;
  const std::string first = SubscribersOfUser(command.record().name());
  const absl::Status read = batch->ForEach(first, EndOfSubscribers(first),
                                           [&own](absl::string_view, absl::string_view) { ++own; });
  if (!read.ok()) return read;
  if (own >= kOwnSubscribersMax) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   absl::StrCat("this user has ", own,
                                " named subscribers in this collection, which is the limit: remove "
                                "unused ones, or let programs save their positions themselves"));
  }
  tally.set_count(tally.count() + 1);
  return StoreWithNewClaim(command.record(), command.clock(), tally, batch);
}

// The meta range has no sessions. So recent removals stay in a small cache with their answers, and
// the repeat of one does not hit a subscriber that was made since.
absl::StatusOr<kv::Outcome> DeleteSubscriber(const SubscriberRecord& wanted, bool exists,
                                             SubscriberTally tally, kv::IndexedBatch* batch) {
  const std::string row = SubscriberRow(wanted.name());
  const std::string removal = row + '\0' + wanted.request();
  const std::string slot = IdRow('z', api::Crc32(removal) % kRemovalSlots);
  const absl::StatusOr<std::optional<std::string>> recent = batch->Get(slot);
  if (!recent.ok()) return recent.status();
  if (*recent == '1' + removal) return Done(storage::v1::MetaResult());
  if (*recent == '0' + removal) return RefuseMissingSubscriber();
  batch->Put(slot, (exists ? '1' : '0') + removal);
  if (!exists) return RefuseMissingSubscriber();
  tally.set_count(tally.count() - 1);
  batch->Put(SubscriberTallyRow(), Serialize(tally));
  batch->Delete(row);
  return Done(storage::v1::MetaResult());
}

}  // namespace

absl::StatusOr<kv::Outcome> ChangeSubscriber(const SubscriberCommand& command,
                                             kv::IndexedBatch* batch) {
  const absl::StatusOr<uint32_t> version = LoadClusterVersion(*batch);
  if (!version.ok()) return version.status();
  if (*version < kChangeIndexVersion) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   "this needs cluster version 16: run `rasputin cluster upgrade --finish`");
  }
  const SubscriberRecord& wanted = command.record();
  auto found = Load<SubscriberRecord>(SubscriberRow(wanted.name()), *batch);
  if (!found.ok()) return found.status();
  const auto counted = Load<SubscriberTally>(SubscriberTallyRow(), *batch);
  if (!counted.ok()) return counted.status();
  const SubscriberTally tally = counted->value_or(SubscriberTally());
  switch (command.kind()) {
    case SubscriberCommand::KIND_CREATE:
      return AddSubscriber(command, *found, tally, batch);
    case SubscriberCommand::KIND_REMOVE:
      return DeleteSubscriber(wanted, found->has_value(), tally, batch);
    case SubscriberCommand::KIND_TAKE_OVER:
    case SubscriberCommand::KIND_ACKNOWLEDGE:
      break;
    default:
      return Refusal(kv::OutcomeCode::kInvalidArgument, "the command has no known kind");
  }
  if (!found->has_value()) return RefuseMissingSubscriber();
  SubscriberRecord& record = **found;
  if (wanted.claim() != record.claim() || wanted.collection_id() != record.collection_id())
    return Refusal(kv::OutcomeCode::kFailedPrecondition, "the subscriber has another claim");
  if (command.kind() == SubscriberCommand::KIND_TAKE_OVER)
    return StoreWithNewClaim(record, command.clock(), tally, batch);
  if (wanted.complete_to() > record.complete_to()) {
    record.set_position(wanted.position());
    record.set_complete_to(wanted.complete_to());
    batch->Put(SubscriberRow(record.name()), Serialize(record));
  }
  return AnswerWithSubscriber(record);
}

absl::Status QuerySubscribers(const storage::v1::SubscriberQuery& query, uint32_t limit,
                              const kv::Engine& engine, storage::v1::MetaQueryResult* result) {
  std::string begin = Row("x");
  std::string end = EndOfKind('x');
  if (!query.of().name().empty()) {
    begin = SubscriberRow(query.of());
    end = begin + '\0';
  } else if (!query.of().collection().empty()) {
    begin = SubscribersOfCollection(query.of());
    end = EndOfSubscribers(begin);
  }
  if (query.has_after()) begin = std::clamp(SubscriberRow(query.after()) + '\0', begin, end);
  const std::unique_ptr<kv::EngineIterator> it = engine.NewIterator(View(begin), View(end));
  for (it->Seek(View(begin)); it->Valid() && limit > 0; it->Next(), --limit) {
    if (absl::Status status = Parse(it->value(), result->add_subscribers()); !status.ok())
      return status;
  }
  result->set_more(it->Valid());
  return it->status();
}

}  // namespace rasputin::range::meta
