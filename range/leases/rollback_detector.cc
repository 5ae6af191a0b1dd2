// See rollback_detector.h. consensus/lease/README.md explains the rules.

#include "range/leases/rollback_detector.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/base/random/splitmix64.h"
#include "api/text/reason.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::Stamp;

// A peer that had our view a moment ago sends no incarnation histories, and must still be heard.
constexpr size_t kViewsKept = 8;

// A store has two notes in the log, so that the frequent one is small.
uint64_t HistoryNote(uint64_t store) { return 2 * store; }
uint64_t SequenceNote(uint64_t store) { return 2 * store + 1; }

// Adds `value` to a hash, with the finaliser of splitmix64. The result is never 0.
uint64_t FoldIn(uint64_t hash, uint64_t value) {
  return api::MixBits(hash * api::kSplitMix64Step + value) | 1;
}

uint64_t DrawIncarnation(uint64_t seed, const ClockReading& now, uint64_t sequence) {
  const uint64_t time = FoldIn(static_cast<uint64_t>(now.wall_us),
                               static_cast<uint64_t>(now.boot.time_since_epoch().count()));
  return FoldIn(FoldIn(seed, time), sequence);
}

bool ParseIncarnationHistories(StoreId from, const Stamp& stamp, storage::v1::Lineages* told) {
  return told->ParseFromString(std::string(stamp.lineages)) && IsWellFormed(told->own()) &&
         told->own().store_id() == from.value() &&
         std::all_of(told->others().begin(), told->others().end(), IsWellFormed);
}

}  // namespace

RollbackDetector::RollbackDetector(const StoreOptions& options,
                                   const storage::v1::StoreManifest& manifest,
                                   const consensus::log::Recovered& recovered,
                                   consensus::log::SharedLog* log, Transport* transport,
                                   const ClockReading& now)
    : self_(manifest.store_id()),
      lease_duration_(options.lease_duration),
      expects_peers_(options.expects_peers),
      incarnation_(DrawIncarnation(options.seed, now, log->DurableSequence())),
      forgotten_(manifest.forgotten_store_ids().begin(), manifest.forgotten_store_ids().end()),
      log_(log),
      transport_(transport),
      // One round of requests then still fits into the wait of [S-6].
      probation_left_(options.lease_duration * 4 / 5) {
  own_.set_store_id(self_.value());
  Load(recovered);
  if (own_.count() > 0) standing_ = Standing::kOnProbation;
  AddIncarnation(incarnation_, log_->DurableSequence(), &own_);
  own_lsn_ = log_->AppendNote(HistoryNote(self_.value()), own_.SerializeAsString());
  log_->AppendDiskProbe();
  UpdateView();
}

void RollbackDetector::Load(const consensus::log::Recovered& recovered) {
  for (const auto& [key, note] : recovered.notes) {
    IncarnationHistory read;
    const bool parsed = read.ParseFromString(note);
    const StoreId store(read.store_id());
    if (parsed && key == HistoryNote(store.value()) && IsWellFormed(read)) {
      (store == self_ ? own_ : known_[store]) = std::move(read);
    } else if (parsed && key == SequenceNote(store.value()) && known_.count(store) != 0) {
      known_[store].set_sequence(std::max(known_[store].sequence(), read.sequence()));
    } else {
      verdict_ = absl::DataLossError(absl::StrCat("note ", key, " of the log is malformed"));
    }
  }
}

bool RollbackDetector::IsStamping() {
  if (!stamping_) stamping_ = log_->durable() >= own_lsn_;
  return stamping_;
}

absl::Status RollbackDetector::Run(Instant now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!verdict_.ok()) return verdict_;
  if (now >= save_at_ && SaveLocked()) save_at_ = now + lease_duration_ / 200;
  return absl::OkStatus();
}

void RollbackDetector::Admit(std::vector<consensus::Message>* messages) {
  const std::lock_guard<std::mutex> lock(mutex_);
  size_t kept = 0;
  for (consensus::Message& message : *messages) {
    if (!Hear(message.from_store, message.stamp)) continue;
    consensus::Message& place = (*messages)[kept++];
    if (&place != &message) place = std::move(message);
  }
  messages->resize(kept);
}

bool RollbackDetector::Admit(const consensus::lease::LeaseMessage& message) {
  const std::lock_guard<std::mutex> lock(mutex_);
  // A machine that was put back with its memory keeps incarnation and view. Its message looks like
  // a late one here, so it gets the incarnation histories and judges for itself.
  Contact& contact = contacts_[message.from];
  contact.fell_back = message.stamp.sequence < contact.lease_sequence;
  const bool admitted = Hear(message.from, message.stamp);
  if (admitted) contact.lease_sequence = std::max(contact.lease_sequence, message.stamp.sequence);
  return admitted;
}

bool RollbackDetector::Hear(StoreId from, const Stamp& stamp) {
  if (forgotten_.count(from.value()) != 0) return false;
  Contact& contact = contacts_[from];
  contact.incarnation = stamp.incarnation;
  contact.view = stamp.view;
  if (!stamp.lineages.empty()) Compare(from, stamp, &contact);
  if (standing_ != Standing::kSound) return false;
  if (!IsStamping()) return true;
  const auto known = known_.find(from);
  // A store stamps nothing until its first incarnation history is durable.
  if (known == known_.end()) return stamp.incarnation == 0;
  if (stamp.incarnation != NewestIncarnation(known->second)) {
    contact.view = 0;
    return false;
  }
  Raise(stamp.sequence, &known->second);
  if (stamp.view == 0) return false;
  // A refused copy of a store does not count against the original.
  if (contact.forked == from) contact.forked = StoreId();
  if (contact.forked.IsSet()) return false;
  return stamp.view == contact.checked_view ||
         std::find(views_.begin(), views_.end(), stamp.view) != views_.end();
}

void RollbackDetector::HearUnknownStore(const consensus::lease::LeaseMessage& message) {
  const std::lock_guard<std::mutex> lock(mutex_);
  storage::v1::Lineages told;
  if (message.from == self_ || forgotten_.contains(message.from.value()) ||
      !ParseIncarnationHistories(message.from, message.stamp, &told) || IsOfClones(told)) {
    return;
  }
  for (const IncarnationHistory& history : told.others()) {
    if (history.store_id() != self_.value() || standing_ == Standing::kWentBack) continue;
    JudgeSelf(message.from, history);
    if (standing_ == Standing::kWentBack)
      verdict_ = absl::DataLossError(
          absl::StrCat(verdict_.message(), "; ", api::PhraseOf(api::Reason::kMayHaveServed)));
  }
}

void RollbackDetector::OnDisconnected(StoreId peer) {
  const std::lock_guard<std::mutex> lock(mutex_);
  contacts_[peer].fell_back = true;
}

bool RollbackDetector::IsForked(const IncarnationHistory& history) const {
  const auto known = known_.find(StoreId(history.store_id()));
  return known != known_.end() && AreForked(known->second, history);
}

// [S-14] A clone that has run elsewhere remembers clones of the others, which prove nothing.
bool RollbackDetector::IsOfClones(const storage::v1::Lineages& told) const {
  if (known_.contains(StoreId(told.own().store_id()))) return IsForked(told.own());
  // A store that has joined the clones has no past here, but knows only them.
  return std::any_of(told.others().begin(), told.others().end(),
                     [this](const IncarnationHistory& history) { return IsForked(history); });
}

void RollbackDetector::Compare(StoreId from, const Stamp& stamp, Contact* contact) {
  storage::v1::Lineages told;
  if (from == self_ || !ParseIncarnationHistories(from, stamp, &told)) return;
  if (IsOfClones(told)) {
    contact->forked = from;
    // A starting store cannot tell which of the two is the copy, so it waits for other peers.
    const auto confirms = [this](StoreId peer) {
      const Contact& other = contacts_[peer];
      return other.has_answered && other.view != 0 && !other.forked.IsSet();
    };
    if (!peers_.empty() &&
        2 * std::count_if(peers_.begin(), peers_.end(), confirms) >= std::ssize(peers_))
      return;
    for (const IncarnationHistory& history : told.others()) {
      if (history.store_id() == self_.value() && AreForked(own_, history))
        probation_left_ = std::max(probation_left_, lease_duration_ * 4 / 5);
    }
    return;
  }
  contact->forked = StoreId();
  const auto compare = [&](const IncarnationHistory& history) {
    const StoreId store(history.store_id());
    if (store == self_) return JudgeSelf(from, history);
    if (IsForked(history)) contact->forked = store;
  };
  for (const IncarnationHistory& history : told.others()) compare(history);
  compare(told.own());
  if (told.echo() == incarnation_) contact->has_answered = true;
  ReviewProbation();
  if (contact->forked.IsSet() || standing_ == Standing::kWentBack || !IsStamping()) return;
  for (const IncarnationHistory& history : told.others()) Learn(history);
  if (stamp.view == 0) return;
  Learn(told.own());
  contact->checked_view = stamp.view;
}

void RollbackDetector::JudgeSelf(StoreId from, const IncarnationHistory& remembered) {
  if (own_.count() > 0) own_.set_sequence(log_->DurableSequence());
  if (standing_ == Standing::kWentBack || !WentBack(own_, remembered)) return;
  standing_ = Standing::kWentBack;
  verdict_ = absl::DataLossError(absl::StrCat(
      "store ", self_.value(), " ", api::PhraseOf(api::Reason::kRolledBack), ": store ",
      from.value(), " has seen it reach record ", remembered.sequence(), " of incarnation ",
      remembered.count(),
      ", which this directory never did; it is an older copy, a copy of it has run elsewhere, or "
      "its disk has lost synced writes"));
}

// The note precedes in the log all that the new incarnation causes here.
void RollbackDetector::Learn(const IncarnationHistory& history) {
  const StoreId store(history.store_id());
  if (store == self_) return;
  IncarnationHistory& known = known_[store];
  if (history.count() == known.count()) Raise(history.sequence(), &known);
  if (history.count() <= known.count()) return;
  known = history;
  log_->AppendNote(HistoryNote(store.value()), known.SerializeAsString());
  log_->AppendDiskProbe();
  UpdateView();
}

void RollbackDetector::Raise(uint64_t sequence, IncarnationHistory* known) {
  if (sequence <= known->sequence()) return;
  known->set_sequence(sequence);
  unsaved_.insert(StoreId(known->store_id()));
}

void RollbackDetector::UpdateView() {
  uint64_t view = FoldIn(self_.value(), incarnation_);
  for (const auto& [store, known] : known_) view += FoldIn(store.value(), NewestIncarnation(known));
  views_.push_front(view | 1);
  if (views_.size() > kViewsKept) views_.pop_back();
}

void RollbackDetector::Send(StoreId to, std::vector<consensus::Message> messages) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (standing_ != Standing::kSound || messages.empty()) return;
    if (IsStamping()) {
      const Stamp stamp = MakeStamp();
      for (consensus::Message& message : messages) message.stamp = stamp;
      messages.front().stamp.lineages = HistoriesFor(to);
    }
  }
  transport_->Send(to, std::move(messages));
}

void RollbackDetector::AddStamp(consensus::lease::LeaseMessage* message) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!IsStamping()) return;
  message->stamp = MakeStamp();
  message->stamp.lineages = HistoriesFor(message->to);
}

Stamp RollbackDetector::MakeStamp() const {
  CHECK(stamping_) << "[S-10] a crash could take this incarnation back";
  return {incarnation_, log_->DurableSequence(),
          standing_ == Standing::kSound ? views_.front() : 0};
}

absl::Cord RollbackDetector::HistoriesFor(StoreId to) {
  const Contact& contact = contacts_[to];
  if (contact.view == views_.front() && !contact.fell_back) return absl::Cord();
  storage::v1::Lineages histories;
  own_.set_sequence(log_->DurableSequence());
  *histories.mutable_own() = own_;
  for (const auto& [store, known] : known_) *histories.add_others() = known;
  histories.set_echo(contact.incarnation);
  return absl::Cord(histories.SerializeAsString());
}

void RollbackDetector::SetPeers(const std::vector<StoreId>& peers) {
  const std::lock_guard<std::mutex> lock(mutex_);
  peers_ = peers;
  ReviewProbation();
}

void RollbackDetector::SetSiblings(const Siblings& siblings) {
  const std::lock_guard<std::mutex> lock(mutex_);
  siblings_ = siblings;
}

// Neither a long recovery nor a pause counts, because no peer could answer meanwhile.
void RollbackDetector::Tick(Instant now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (standing_ != Standing::kOnProbation) return;
  probation_left_ -= std::min(now - ticked_at_.value_or(now), lease_duration_ / 4);
  ticked_at_ = now;
  ReviewProbation();
}

Instant RollbackDetector::NextDeadline() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (standing_ != Standing::kOnProbation || !ticked_at_.has_value()) return Instant::max();
  return *ticked_at_ + std::min(probation_left_, lease_duration_ / 8);
}

void RollbackDetector::ReviewProbation() {
  if (standing_ != Standing::kOnProbation) return;
  const auto has_answered = [this](StoreId peer) {
    return forgotten_.count(peer.value()) != 0 || contacts_[peer].has_answered;
  };
  // A store without peers asks nobody. It may have got replicas since the copy, so it listens.
  // [S-13] So does one that asks only its siblings, which may have gone back with it.
  const bool is_alone = std::all_of(peers_.begin(), peers_.end(),
                                    [this](StoreId peer) { return siblings_.IsLocal(peer); });
  const bool confirmed = is_alone ? peers_.empty() && known_.empty() && !expects_peers_
                                  : std::all_of(peers_.begin(), peers_.end(), has_answered);
  if (confirmed || probation_left_ <= consensus::Duration::zero()) standing_ = Standing::kSound;
}

RollbackDetector::Standing RollbackDetector::standing() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return standing_;
}

bool RollbackDetector::Save() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return SaveLocked();
}

bool RollbackDetector::SaveLocked() {
  if (unsaved_.empty()) return false;
  for (const StoreId store : std::exchange(unsaved_, {})) {
    IncarnationHistory note;
    note.set_store_id(store.value());
    note.set_sequence(known_.at(store).sequence());
    log_->AppendNote(SequenceNote(store.value()), note.SerializeAsString());
  }
  return true;
}

std::string RollbackDetector::DescribeRefusal() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::string text;
  for (const StoreId peer : peers_) {
    const auto contact = contacts_.find(peer);
    if (contact == contacts_.end() || !contact->second.forked.IsSet()) continue;
    text = absl::StrCat("store ", contact->second.forked.value(), " ",
                        api::PhraseOf(api::Reason::kRolledBack));
    if (contact->second.forked != peer) {
      return absl::StrCat(text, " and ran unnoticed, so stores ", self_.value(), " and ",
                          peer.value(),
                          " may hold different writes and refuse each other until an "
                          "operator chooses between them");
    }
    absl::StrAppend(&text, ", so store ", self_.value(),
                    " refuses it; its node replaces it at the next start");
  }
  return text;
}

}  // namespace rasputin::range
