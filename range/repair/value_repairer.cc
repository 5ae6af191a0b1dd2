// See value_repairer.h.

#include "range/repair/value_repairer.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <variant>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/engine/value_watch.h"
#include "kv/format/command.h"
#include "kv/format/key.h"
#include "kv/range_state/range_snapshot.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/repair.pb.h"

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::EventType;
using consensus::Instant;
using consensus::Message;

// A store asks for this many values at once, and then pauses.
constexpr int kAsksMax = 2;
constexpr Duration kPause = std::chrono::milliseconds(10);
// This is well below kSnapshotTimeoutLeases, because snapshots wait that long for a value.
constexpr int kOverdueLeases = 5;
constexpr int kUnwantedRetryLeases = 150;
constexpr Duration kDay = std::chrono::hours(24);

// A blocked replica's descriptor may be old, so the newest configuration in its log counts too.
void AddMembers(const Replica& replica, std::set<StoreId>* stores) {
  for (const auto& member : replica.descriptor().replicas()) stores->emplace(member.store_id());
  for (const auto& voter : replica.group().core().configuration().voters) {
    stores->insert(voter.store);
  }
}

// [H-25] If the sender's own copy of a refused entry is damaged, it would offer that for ever.
absl::Status CheckOwnEntry(const consensus::log::SharedLog& log, RangeId range,
                           consensus::Index index) {
  if (index <= log.Start(range).index || index > log.Last(range).index) return absl::OkStatus();
  const auto entries = log.ReadEntries(range, index, index, 1);
  if (!entries.ok() || entries->front().type != consensus::EntryType::kCommand)
    return entries.status();
  return kv::DecodeCommand(entries->front().payload).status();
}

}  // namespace

ValueRepairer::ValueRepairer(const StoreOptions* options, kv::Engine* engine,
                             ReplicaTable* replicas, Outbox* outbox, const AbsorbedRanges* absorbed,
                             const IncomingSnapshots* incoming, OutgoingSnapshots* outgoing,
                             OnDigest on_digest)
    : options_(options),
      engine_(engine),
      blob_(engine->blob()),
      replicas_(replicas),
      damaged_(replicas->context().damaged),
      outbox_(outbox),
      absorbed_(absorbed),
      incoming_(incoming),
      outgoing_(outgoing),
      on_digest_(std::move(on_digest)) {
  replicas_->OnDrop([this](Replica* replica) { damaged_->blocked().erase(replica->range()); });
}

void ValueRepairer::TakeMessages(std::vector<Message>* messages) {
  const auto take = [this](const Message& message) {
    if (!std::holds_alternative<consensus::Repair>(message.body)) return false;
    if (!outbox_->IsForgotten(message.from_store)) inbox_.push_back(message);
    return true;
  };
  messages->erase(std::remove_if(messages->begin(), messages->end(), take), messages->end());
}

void ValueRepairer::OnAnswerAdvanced(const ClockReading& now) {
  if (due_ != Instant::max()) due_ = std::max(due_, now.boot + options_->lease_duration / 16);
}

Instant ValueRepairer::NextDeadline() const {
  if (!inbox_.empty()) return Instant::min();
  if (blob_ == nullptr) return Instant::max();
  const bool has_news = damaged_->has_news() || blob_->damaged_total() != damaged_total_;
  return has_news ? paused_until_ : std::max(due_, paused_until_);
}

absl::Status ValueRepairer::Run(const ClockReading& now) {
  if (now.boot < NextDeadline()) return absl::OkStatus();
  for (const Message& message : std::exchange(inbox_, {})) {
    if (absl::Status status = OnMessage(now, message); !status.ok()) return status;
  }
  absl::Status status = now.boot < NextDeadline() ? absl::OkStatus() : AskForDueValues(now);
  ReleaseReplicas();
  return status;
}

absl::Status ValueRepairer::OnMessage(const ClockReading& now, const Message& message) {
  Content content;
  if (!content.ParseFromString(std::string(std::get<consensus::Repair>(message.body).data))) {
    return absl::OkStatus();
  }
  const Replica* replica = replicas_->Find(message.range);
  const bool ahead = replica != nullptr ? replica->applied().value() > content.applied_index()
                                        : absorbed_->HasRecord(message.range);
  switch (content.kind()) {
    case Content::KIND_FETCH_VALUE:
      fetched_at_ = now.boot;
      content.set_ahead(ahead);
      return AnswerFetch(message, std::move(content));
    case Content::KIND_FETCH_SNAPSHOT:
      if (ahead) outgoing_->Enqueue(message.range, message.from);
      return absl::OkStatus();
    case Content::KIND_VALUE:
    case Content::KIND_DAMAGED:
    case Content::KIND_ABSENT:
      return OnAnswer(now, message.from_store, content);
    case Content::KIND_DAMAGED_ENTRY:
      return replica == nullptr ? absl::OkStatus()
                                : CheckOwnEntry(*replicas_->context().log, message.range,
                                                consensus::Index(content.entry_index()));
    case Content::KIND_DIGEST:
      on_digest_(message.from_store, content.digest());
      return absl::OkStatus();
    default:
      return absl::OkStatus();
  }
}

// The row may belong to another range here, and need not be separated.
absl::Status ValueRepairer::AnswerFetch(const Message& message, Content content) {
  kv::ValueWatch watch;
  absl::StatusOr<std::optional<std::string>> row = engine_->Get(content.key());
  content.set_kind(Content::KIND_ABSENT);
  if (absl::IsDataLoss(watch.failure())) {
    if (kv::EncodeValueName(watch.name()) == content.name())
      content.set_kind(Content::KIND_DAMAGED);
  } else if (!row.ok()) {
    return watch.failure().ok() ? row.status() : absl::OkStatus();  // The question is repeated.
  } else if (row->has_value() && kv::EncodeValueName(kv::NameOf(**row)) == content.name()) {
    content.set_kind(Content::KIND_VALUE);
    content.set_value(**std::move(row));
  }
  outbox_->Post(
      outbox_->MakeReply(message, consensus::Repair{absl::Cord(content.SerializeAsString())}));
  return absl::OkStatus();
}

absl::Status ValueRepairer::OnAnswer(const ClockReading& now, StoreId from, const Content& answer) {
  const auto found = damaged_->values().find(answer.key());
  if (found == damaged_->values().end()) return absl::OkStatus();
  Damage& damage = found->second;
  Replica* replica = OwnerOf(answer.key());
  if (replica == nullptr || !replica->started() ||
      kv::EncodeValueName(damage.name) != answer.name()) {
    return absl::OkStatus();
  }
  if (answer.kind() == Content::KIND_VALUE) {
    damage.lost = false;
    const absl::StatusOr<bool> written = Rewrite(*replica, from, answer.key(), answer.value());
    if (!written.value_or(false)) return written.status();
    damaged_->values().erase(found);
    return CountRepair(now);
  }
  if (answer.ahead() && replica->applier().Is(ApplyState::kBlocked) &&
      answer.applied_index() == replica->applied().value() &&
      damaged_->blocked().at(replica->range()).key == answer.key()) {
    return AskForSnapshots(now, from, replica, damage);
  }
  // A voter that lacks the value may still have it in its log. A learner waits for our snapshot.
  const auto* member = FindStore(replica->descriptor(), from);
  const bool is_final =
      answer.kind() == Content::KIND_DAMAGED || (member != nullptr && IsLearner(*member));
  if (is_final && damage.hoped_for.erase(from) != 0) DeclareLostIfHopeless(*replica, &damage);
  return absl::OkStatus();
}

// Even a lost value is asked for again, because an operator may put its file back.
Instant ValueRepairer::AskAt(const Damage& damage) const {
  if (!damage.first_asked_at.has_value()) return Instant::min();
  const Duration lease = options_->lease_duration;
  const Duration longest = damage.wanted ? lease : kUnwantedRetryLeases * lease;
  const Duration age = damage.asked_at - *damage.first_asked_at;
  return damage.asked_at + std::clamp<Duration>(age / 2, lease / 16, longest);
}

absl::Status ValueRepairer::AskForDueValues(const ClockReading& now) {
  if (const uint64_t total = blob_->damaged_total(); total != damaged_total_) {
    damaged_total_ = total;
    for (const kv::DamagedValue& value : blob_->ListDamaged()) damaged_->Add(value.key, value.name);
  }
  damaged_->TakeNews();
  auto& values = damaged_->values();
  // Those that somebody waits for come first, and then those that have been due the longest.
  const auto rank = [&](const Damage& damage) {
    return std::pair(AskAt(damage) > now.boot || !damage.wanted, AskAt(damage));
  };
  const auto before = [&](auto& a, auto& b) { return rank(a.second) < rank(b.second); };
  paused_until_ = now.boot + kPause;
  for (int asks = 0;; ++asks) {
    const auto next = std::min_element(values.begin(), values.end(), before);
    due_ = next == values.end() ? Instant::max() : AskAt(next->second);
    if (due_ > now.boot || asks == kAsksMax) return absl::OkStatus();
    const absl::StatusOr<bool> stays = Ask(now, next->first, &next->second);
    if (!stays.ok()) return stays.status();
    if (!*stays) values.erase(next);
  }
}

absl::StatusOr<bool> ValueRepairer::Ask(const ClockReading& now, const std::string& key,
                                        Damage* damage) {
  const absl::StatusOr<std::optional<kv::ValueHead>> head = engine_->GetHead(key);
  if (!head.ok()) return head.status();
  Replica* replica = OwnerOf(key);
  if (replica == nullptr || !(*head == damage->name)) return false;
  if (!damage->first_asked_at.has_value()) {
    damage->first_asked_at = now.boot;
    Report(EventType::kValueDamaged, *replica, damage->name.size);
  }
  damage->asked_at = now.boot;
  damage->wanted = replica->applier().Is(ApplyState::kBlocked);
  damage->overdue = now.boot >= *damage->first_asked_at + kOverdueLeases * options_->lease_duration;
  // The page cache may hold what the disk has lost, or the file may be back.
  kv::ValueWatch watch;
  if (const auto row = engine_->Get(key); row.ok() && row->has_value()) {
    const absl::StatusOr<bool> written = Rewrite(*replica, replicas_->store(), key, **row);
    return written.ok() ? absl::StatusOr<bool>(!*written) : written;
  }
  if (!replica->started()) return true;
  damage->hoped_for.clear();
  for (const Replica* one : replicas_->HeldUpBy(replica)) AddMembers(*one, &damage->hoped_for);
  damage->hoped_for.erase(replicas_->store());
  Content question;
  question.set_kind(Content::KIND_FETCH_VALUE);
  question.set_key(key);
  question.set_name(kv::EncodeValueName(damage->name));
  for (const StoreId store : damage->hoped_for) outbox_->PostRepair(*replica, store, question);
  DeclareLostIfHopeless(*replica, damage);
  return true;
}

void ValueRepairer::DeclareLostIfHopeless(const Replica& replica, Damage* damage) {
  if (!damage->hoped_for.empty() || std::exchange(damage->lost, true)) return;
  Report(EventType::kValueLost, replica, damage->name.size);
}

// No log holds a repair, so only a flush makes it durable.
absl::StatusOr<bool> ValueRepairer::Rewrite(const Replica& replica, StoreId from,
                                            const std::string& key, const std::string& value) {
  absl::StatusOr<bool> written = blob_->Rewrite(key, value);
  if (absl::IsResourceExhausted(written.status())) return false;
  if (!written.value_or(false)) return written;
  Report(EventType::kValueRepaired, replica, value.size(), from);
  absl::Status status = engine_->StartFlush();
  if (!status.ok() && !absl::IsResourceExhausted(status)) return status;
  return true;
}

absl::Status ValueRepairer::CountRepair(const ClockReading& now) {
  repaired_at_.push_back(now.boot);
  while (repaired_at_.front() + kDay <= now.boot) repaired_at_.pop_front();
  // Files that were left out of a copy say nothing against the disk.
  if (repaired_at_.size() <= options_->repairs_per_day_max + blob_->missing_total())
    return absl::OkStatus();
  repaired_at_.pop_front();
  if (!MayGiveUp(now)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("more than ", options_->repairs_per_day_max, " ",
                                          api::PhraseOf(api::Reason::kBlobsDamaged),
                                          " within a day: check the disk"));
}

// Counter-example without these conditions: two stores of three lose a file each. Both give up,
// and every range loses its majority, although repairs would have healed everything.
bool ValueRepairer::MayGiveUp(const ClockReading& now) const {
  if (fetched_at_.has_value() && now.boot < *fetched_at_ + kDay) return false;
  std::set<StoreId> peers;
  for (const auto& [range, one] : replicas_->all()) {
    if (!one->started()) continue;
    if (CountFutureVoters(one->descriptor()) < 3) return false;
    AddMembers(*one, &peers);
  }
  peers.erase(replicas_->store());
  return std::none_of(peers.begin(), peers.end(), [&](StoreId peer) {
    return replicas_->context().leases->HeldSupportFrom(peer).until.EndedForHolder(now);
  });
}

void ValueRepairer::ReleaseReplicas() {
  auto& blocked = damaged_->blocked();
  for (auto it = blocked.begin(); it != blocked.end();) {
    Replica* replica = replicas_->Find(it->first);
    // A replica reloads its state when its last batch is written, and must be blocked until then.
    if (!replica->state().IsWritten()) due_ = Instant::min();
    if (!replica->state().IsWritten() || damaged_->values().count(it->second.key) != 0) {
      ++it;
      continue;
    }
    replica->applier().Unblock();
    replicas_->Wake(replica);
    it = blocked.erase(it);
  }
}

// The store has applied the command that waits here, which may have removed the value everywhere.
absl::Status ValueRepairer::AskForSnapshots(const ClockReading& now, StoreId store,
                                            Replica* replica, const Damage& damage) {
  Instant& next = damaged_->blocked().at(replica->range()).next_snapshot_request;
  const bool is_due = now.boot >= next;
  if (is_due) next = now.boot + options_->lease_duration / 4;
  for (Replica* one : replicas_->HeldUpBy(replica)) {
    if (one->IsReplaying() && damage.overdue && MayGiveUp(now)) {
      return absl::DataLossError(absl::StrCat("range ", one->range().value(),
                                              " must replay a split, but a value that it needs "
                                              "first is damaged, and no other member has it"));
    }
    one->group().core().Abdicate(now);  // A leader takes no snapshot.
    replicas_->Wake(one);
    if (!is_due || incoming_->IsReceiving(now, one->range())) continue;
    Content request;
    request.set_kind(Content::KIND_FETCH_SNAPSHOT);
    outbox_->PostRepair(*one, store, std::move(request));
  }
  return absl::OkStatus();
}

Replica* ValueRepairer::OwnerOf(const std::string& key) const {
  std::string full_key = key.substr(1);
  if (key[0] == kv::kHistorySpace) {
    std::string user_key;
    uint64_t until = 0;
    if (!kv::DecodeHistoryKey(key, &user_key, &until).ok()) return nullptr;
    full_key = full_key.substr(0, CollectionPrefix(0).size()) + user_key;
  }
  return replicas_->FindByKey(full_key);
}

void ValueRepairer::Report(EventType type, const Replica& replica, uint64_t bytes, StoreId peer) {
  consensus::Event event;
  event.type = type;
  event.range = replica.range();
  event.peer_store = peer;
  event.detail = bytes;
  outbox_->effects()->events.push_back(event);
}

}  // namespace rasputin::range
