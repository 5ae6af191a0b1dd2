// See keyspace_judge.h.

#include "tests/sim/collections/keyspace_judge.h"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"

namespace rasputin::sim::collections::keyspace {

namespace {

// A node waits for a leader for a second before its own state counts [E-9] [E-12]. It gives up
// earlier if the pause before its next attempt would not fit.
constexpr RealTime kLeaderWait = 500 * kMillisecond;

std::string TimeText(RealTime time) { return absl::StrCat(time / kMicrosecond, " us"); }

std::string CallText(const KeyCall& call) {
  return absl::StrCat("{", api::MessageText(call.request), "} at store ", call.node + 1, " from ",
                      TimeText(call.began.time), " to ", TimeText(call.ended));
}

bool IsSerializable(const pb::TxnRequest& request) {
  const auto is = [](const pb::RequestOp& op) { return op.request_range().serializable(); };
  return std::all_of(request.success().begin(), request.success().end(), is) &&
         std::all_of(request.failure().begin(), request.failure().end(), is);
}

// Returns the lowest revision at which the call may begin.
int64_t FloorOf(const KeyCall& call) {
  if (!IsSerializable(call.request)) return call.began.seen;
  return call.ended - call.began.time < kLeaderWait ? std::max<int64_t>(call.began.shown, 1) : 1;
}

// Removes the headers, and returns whether the response says that something has changed.
bool Strip(pb::TxnResponse* response) {
  response->clear_header();
  bool changed = false;
  for (pb::ResponseOp& op : *response->mutable_responses()) {
    if (op.has_response_range()) op.mutable_response_range()->clear_header();
    if (op.has_response_put()) op.mutable_response_put()->clear_header();
    if (op.has_response_delete_range()) op.mutable_response_delete_range()->clear_header();
    if (op.has_response_txn()) changed |= Strip(op.mutable_response_txn());
    changed |= op.has_response_put() || op.response_delete_range().deleted() > 0;
  }
  return changed;
}

class Judge {
 public:
  explicit Judge(const Journal& journal) : journal_(journal), model_(journal.model) {}

  Verdict Go() {
    for (const KeyCall& call : journal_.calls) {
      if (call.error.empty()) JudgeSuccess(call);
      if (!call.error.empty() && !call.unknown) JudgeRefusal(call);
    }
    JudgeLeases();
    ExplainRevisions();
    for (const KeyDump& dump : journal_.dumps) JudgeDump(dump);
    for (const WatchStream& stream : journal_.streams) JudgeStream(stream);
    return std::move(verdict_);
  }

 private:
  // A write of unknown outcome, or else the end of a lease.
  using Cause = std::pair<const KeyCall*, int64_t>;
  struct Watch {
    const WatchStream::Creation* creation = nullptr;
    int64_t next = 0;  // All below this revision was delivered.
    std::string name;
  };

  template <typename... Parts>
  void Violate(const char* guarantee, const Parts&... parts) {
    if (!verdict_.guarantee.empty()) return;
    verdict_.guarantee = guarantee;
    (absl::StrAppend(&verdict_.details, parts), ...);
  }
  void Count(const char* what, uint64_t times = 1) { verdict_.totals[what] += times; }

  void JudgeSuccess(const KeyCall& call);
  void JudgeRefusal(const KeyCall& call);
  bool MayRefuse(const KeyCall& call, int64_t began) const;
  void JudgeLeases();
  void ExplainRevisions();
  std::vector<Cause> CausesOf(int64_t revision) const;
  bool Assign(int64_t revision, std::set<Cause>* tried);
  void ReportUnexplained(int64_t revision);
  void JudgeDump(const KeyDump& dump);
  void JudgeStream(const WatchStream& stream);
  Watch JudgeCreation(const WatchStream& stream, const pb::WatchResponse& response);
  void JudgeDelivery(RealTime time, const pb::WatchResponse& response, Watch* watch);

  const Journal& journal_;
  const Model& model_;
  Verdict verdict_;
  std::map<int64_t, const KeyCall*> makers_;  // The acknowledged writes, by revision.
  std::map<int64_t, std::vector<Cause>> causes_;
  std::map<Cause, int64_t> assigned_;  // Its order is that of addresses, so it is only counted.
};

void Judge::JudgeSuccess(const KeyCall& call) {
  pb::TxnResponse response = call.response;
  const int64_t revision = response.header().revision();
  const bool changed = Strip(&response);
  const int64_t began = changed ? revision - 1 : revision;
  if (began < FloorOf(call)) {
    return Violate(
        IsSerializable(call.request) ? "Nothing Behind What Was Shown" : "Real-Time Order",
        CallText(call), " began at revision ", began, " after ", FloorOf(call), " was known");
  }
  const Execution expected = model_.Execute(call.request, began);
  if (!expected.errors.empty())
    return Violate("Refusals", CallText(call), " succeeded despite: ", *expected.errors.begin());
  if (expected.oldest_read < call.began.compacted && !IsSerializable(call.request))
    return Violate("Compaction", CallText(call), " read below ", call.began.compacted);
  for (const int64_t lease : expected.leases) {
    if (journal_.leases.at(lease).reported_gone < call.began.time)
      return Violate("Leases", CallText(call), " used the lease ", lease, " after its end");
  }
  if (expected.response.SerializeAsString() != response.SerializeAsString()) {
    return Violate("Answers", CallText(call), " began at revision ", began, " and got {",
                   api::MessageText(response), "} instead of {",
                   api::MessageText(expected.response), "}");
  }
  Count(changed ? "writes judged" : "reads judged");
  if (!changed) return;
  if (const auto [other, first] = makers_.emplace(revision, &call); !first) {
    return Violate("Revisions", "both ", CallText(*other->second), " and ", CallText(call),
                   " made revision ", revision);
  }
  if (TextOf(expected.changes) != TextOf(model_.ChangesOf(revision))) {
    Violate("Changes", CallText(call), " changed ", TextOf(model_.ChangesOf(revision)),
            " instead of ", TextOf(expected.changes));
  }
}

bool Judge::MayRefuse(const KeyCall& call, int64_t began) const {
  const Execution expected = model_.Execute(call.request, began);
  if (call.error == kCompacted) {
    // A sweep may overtake a read of the current revision, but a write would have been executed.
    const int64_t oldest =
        std::min(expected.oldest_read, expected.changes.empty() ? began : kNever);
    return oldest < journal_.CompactedAtMost(call.ended);
  }
  if (call.error != kNoLease) return expected.errors.count(call.error) != 0;
  return std::any_of(expected.leases.begin(), expected.leases.end(), [&](int64_t lease) {
    return journal_.leases.at(lease).MayBeGone(call.ended);
  });
}

// A refused write is no cause of any revision, so its execution would show as an unexplained one.
void Judge::JudgeRefusal(const KeyCall& call) {
  const std::set<std::string> verdicts = {kCompacted, kFuture, kNoKey, kNoLease, kDuplicate};
  if (verdicts.count(call.error) == 0) return;
  Count("refusals judged");
  if (call.error == kDuplicate && HasOverlappingWrites(call.request)) return;
  for (int64_t began = FloorOf(call); began <= model_.revision(); ++began) {
    const auto maker = makers_.find(began);
    if (maker != makers_.end() && maker->second->began.time > call.ended) break;
    if (MayRefuse(call, began)) return;
  }
  Violate(call.error == kNoLease ? "Leases" : "Refusals", CallText(call), " got \"", call.error,
          "\", which fits no revision from ", FloorOf(call), " on");
}

void Judge::JudgeLeases() {
  for (const auto& [id, life] : journal_.leases) {
    if (life.MayBeGone(life.reported_gone)) continue;
    Violate("Leases", "the lease ", id, " was gone at ", TimeText(life.reported_gone),
            ", but promised until ", TimeText(life.promised_until));
  }
}

std::vector<Judge::Cause> Judge::CausesOf(int64_t revision) const {
  const std::string changes = TextOf(model_.ChangesOf(revision));
  const RealTime seen = journal_.FirstSeen(revision);
  std::vector<Cause> causes;
  for (const auto& [id, life] : journal_.leases) {
    if (life.MayBeGone(seen) && TextOf(model_.EndLease(id, revision - 1)) == changes)
      causes.emplace_back(nullptr, id);
  }
  for (const KeyCall& call : journal_.calls) {
    if (!call.unknown || call.began.time > seen) continue;
    const Execution execution = model_.Execute(call.request, revision - 1);
    if (execution.errors.empty() && TextOf(execution.changes) == changes)
      causes.emplace_back(&call, 0);
  }
  return causes;
}

// Deletions look alike, so this finds a matching by augmenting paths.
bool Judge::Assign(int64_t revision, std::set<Cause>* tried) {
  for (const Cause& cause : causes_.at(revision)) {
    if (!tried->insert(cause).second) continue;
    const auto rival = assigned_.find(cause);
    if (rival != assigned_.end() && !Assign(rival->second, tried)) continue;
    assigned_[cause] = revision;
    return true;
  }
  return false;
}

void Judge::ExplainRevisions() {
  for (int64_t revision = 2; revision <= model_.revision(); ++revision) {
    if (makers_.count(revision) != 0) continue;
    causes_[revision] = CausesOf(revision);
    std::set<Cause> tried;
    if (!Assign(revision, &tried)) return ReportUnexplained(revision);
  }
  for (const auto& [cause, revision] : assigned_) {
    if (cause.first != nullptr) {
      ++verdict_.unknown_writes_executed;
    } else if (journal_.leases.at(cause.second).revoked_from == kNever) {
      ++verdict_.expiries;
    }
  }
  Count("revisions explained", model_.revision() - 1);
}

void Judge::ReportUnexplained(int64_t revision) {
  const std::string changes = TextOf(model_.ChangesOf(revision));
  const RealTime seen = journal_.FirstSeen(revision);
  for (const auto& [id, life] : journal_.leases) {
    if (life.MayBeGone(seen) || TextOf(model_.EndLease(id, revision - 1)) != changes) continue;
    return Violate("Leases", "revision ", revision, " ended the lease ", id, " before ",
                   TimeText(seen), ", but it was promised until ", TimeText(life.promised_until));
  }
  for (const KeyCall& call : journal_.calls) {
    if (call.began.time > seen) break;
    if (TextOf(model_.Execute(call.request, revision - 1).changes) != changes) continue;
    return Violate("Exactly Once", "revision ", revision, " has ", changes, ". It fits ",
                   CallText(call), ", which was executed before or refused (", call.error, ")");
  }
  Violate("Changes", "nobody has asked for revision ", revision, ", which has ", changes);
}

void Judge::JudgeDump(const KeyDump& dump) {
  const std::string name =
      absl::StrCat("the dump of ", TimeText(dump.began.time), " at revision ", dump.revision);
  if (dump.revision < dump.began.seen)
    return Violate("Dumps", name, " lacks the known revision ", dump.began.seen);
  for (const auto& [revision, call] : makers_) {
    if (revision <= dump.revision && call->began.time > dump.fixed)
      return Violate("Dumps", name, " has the later ", CallText(*call));
  }
  Changes expected;
  for (const auto& [key, kv] : model_.At(dump.revision)) expected.push_back(kv);
  if (TextOf(expected) != TextOf(dump.keys))
    Violate("Dumps", name, " has ", TextOf(dump.keys), " instead of ", TextOf(expected));
  Count("dumps judged");
}

Judge::Watch Judge::JudgeCreation(const WatchStream& stream, const pb::WatchResponse& response) {
  const WatchStream::Creation& creation = stream.creations.at(response.watch_id());
  Watch watch{&creation, creation.request.start_revision(),
              absl::StrCat("the watch {", api::MessageText(creation.request), "} of ",
                           TimeText(creation.sent.time), " at store ", stream.node + 1)};
  if (watch.next != 0) return watch;
  watch.next = response.header().revision() + 1;
  if (watch.next <= creation.sent.shown) {
    Violate("Nothing Behind What Was Shown", watch.name, " begins at revision ", watch.next,
            ", but its node had shown ", creation.sent.shown);
  }
  return watch;
}

// The response must have exactly the watch's events up to the revision of its header.
void Judge::JudgeDelivery(RealTime time, const pb::WatchResponse& response, Watch* watch) {
  const pb::WatchCreateRequest& request = watch->creation->request;
  const int64_t from = watch->next;
  pb::WatchResponse expected;
  for (; watch->next <= response.header().revision(); ++watch->next) {
    const Keys& before = model_.At(std::max<int64_t>(watch->next - 1, 1));
    for (const KeyValue& kv : model_.ChangesOf(watch->next)) {
      const auto filter = kv.version() == 0 ? request.NODELETE : request.NOPUT;
      if (!Covers(request.key(), request.range_end(), kv.key()) ||
          std::count(request.filters().begin(), request.filters().end(), filter) != 0)
        continue;
      const int number = expected.events_size();
      mvccpb::Event* const event = expected.add_events();
      if (kv.version() == 0) event->set_type(mvccpb::Event::DELETE);
      *event->mutable_kv() = kv;
      const bool swept = watch->next <= journal_.CompactedAtMost(time) &&
                         number < response.events_size() && !response.events(number).has_prev_kv();
      if (request.prev_kv() && before.count(kv.key()) != 0 && !swept)
        *event->mutable_prev_kv() = before.at(kv.key());
    }
  }
  pb::WatchResponse got;
  *got.mutable_events() = response.events();
  if (got.SerializeAsString() != expected.SerializeAsString()) {
    Violate(response.events().empty() ? "Progress" : "Watches", watch->name, " got {",
            api::MessageText(got), "} for the revisions ", from, " to ",
            response.header().revision(), " instead of {", api::MessageText(expected), "}");
  }
  Count("events judged", response.events_size());
}

void Judge::JudgeStream(const WatchStream& stream) {
  std::map<int64_t, Watch> watches;
  std::deque<Knowledge> progress_requests = stream.progress_requests;
  for (const auto& [time, response] : stream.responses) {
    const int64_t id = response.watch_id();
    const bool plain = !response.created() && !response.canceled() && response.events().empty();
    if (id == -1 && plain && !progress_requests.empty()) {
      const Knowledge asked = progress_requests.front();
      progress_requests.pop_front();
      // A node that has once waited in vain does not wait again until a leader answers.
      if (response.header().revision() < asked.seen && time < journal_.calm_until + kLeaderWait) {
        Violate("Progress", "store ", stream.node + 1, " reported ", response.header().revision(),
                " for a request of ", TimeText(asked.time), ", when ", asked.seen, " was known");
      }
      for (auto& [other, watch] : watches) JudgeDelivery(time, response, &watch);
      Count("progress reports judged");
      continue;
    }
    if (response.created() && stream.creations.count(id) != 0 && watches.count(id) == 0)
      watches[id] = JudgeCreation(stream, response);
    if (watches.count(id) == 0)
      return Violate("Watches", "no open watch expects {", api::MessageText(response), "}");
    Watch& watch = watches.at(id);
    const int64_t compacted = response.compact_revision();
    if (compacted != 0 && (compacted <= watch.next || compacted > journal_.CompactedAtMost(time))) {
      Violate("Compaction", watch.name, " waited for revision ", watch.next,
              " and was told of a compaction to ", compacted);
    }
    if (!response.created() && !response.canceled()) JudgeDelivery(time, response, &watch);
    if (response.canceled()) watches.erase(id);
  }
}

}  // namespace

Verdict JudgeKeyspace(const Journal& journal) {
  if (journal.seen() <= journal.model.revision()) return Judge(journal).Go();
  return {"Revisions", absl::StrCat("revision ", journal.seen(), " was seen but not listed"), {}};
}

}  // namespace rasputin::sim::collections::keyspace
