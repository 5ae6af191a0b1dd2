// See judge.h.

#include "tests/sim/transactions/judge.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "tests/sim/transactions/precedence.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {

namespace {

using Cause = State::Cause;

// Returns the states that the operation may have seen, and in which the fact is `truth`.
std::vector<size_t> Candidates(const Op& op, const Fact& fact, bool truth,
                               const Timeline& timeline) {
  const size_t first = StateAt(timeline, op.version, op.reads == Op::Reads::kBefore);
  std::vector<size_t> found;
  for (size_t i = timeline.size(); i-- > first;) {
    const State& state = timeline[i];
    // A guessed end may lie anywhere in the life of its value.
    const bool at_version =
        i == first || op.reads == Op::Reads::kFrom || (!truth && i == first + 1 && state.guessed);
    // The members of a group see each other's writes before any log has reached their versions.
    const bool reached = state.guessed || state.from <= op.newest || op.reads == Op::Reads::kBefore;
    const bool begun = state.not_before <= op.end && reached;
    const bool expired = state.row.expires.value_or(0) != 0 && *state.row.expires < op.oldest;
    if (at_version && begun && !expired && Holds(fact, state) == truth) {
      found.insert(found.begin(), i);
    }
    const bool hides_older = op.order != Op::Order::kNone || state.from < op.oldest;
    if (hides_older && state.known_by < op.start) break;
  }
  return found;
}

class Trial {
 public:
  explicit Trial(Journal* journal) : journal_(*journal), timelines_(BuildTimelines(journal)) {}

  Verdict Go() {
    std::vector<size_t> done;
    for (size_t i = 0; i < journal_.ops.size(); ++i) {
      const Op& op = journal_.ops[i];
      if (op.fate == Op::Fate::kDone) done.push_back(i);
      if (op.fate != Op::Fate::kUnknown || op.writes.size() != 1) continue;
      murky_.insert(op.writes[0].key);
    }
    // In this order, each read is held against all that was known when it began.
    std::stable_sort(done.begin(), done.end(), [this](size_t a, size_t b) {
      return journal_.ops[a].end < journal_.ops[b].end;
    });
    CheckLeases();
    for (const auto& [key, timeline] : timelines_) OrderWrites(timeline);
    for (const auto& [key, timeline] : timelines_) CheckAdds(timeline);
    CheckEvents(done);
    for (const Feed& feed : journal_.feeds) CheckExpiries(feed);
    for (const Feed& feed : journal_.feeds) CheckFeed(feed);
    for (const size_t op : done) CheckReads(op);
    for (const size_t op : done) OrderByRealTime(op, done);
    std::string cycle;
    for (const size_t event : graph_.FindCycle()) {
      absl::StrAppend(
          &cycle, "\n    ",
          event < journal_.ops.size() ? ToString(journal_.ops[event]) : "the end of a value");
    }
    if (!cycle.empty()) Fail("Strict Serializability", "each must come before the next:" + cycle);
    for (const size_t op : done) {
      if (verdict_.guarantee.empty()) CheckOneMoment(op);
    }
    return verdict_;
  }

 private:
  // A read that several states explain.
  struct Choice {
    const Fact* fact;
    const Timeline* timeline;
    std::vector<size_t> states;
  };

  void Fail(const std::string& guarantee, const std::string& details) {
    if (!verdict_.guarantee.empty()) return;
    verdict_.guarantee = guarantee;
    verdict_.details = details;
  }

  // Adds the states of the key around this version.
  void FailAt(const std::string& guarantee, std::string details, const std::string& key,
              uint64_t version) {
    const Timeline& timeline = timelines_.at(key);
    const size_t at = StateAt(timeline, version, false);
    for (size_t i = at - std::min<size_t>(at, 2); i < std::min(at + 3, timeline.size()); ++i) {
      absl::StrAppend(&details, "\n    ", ToString(timeline[i]));
    }
    Fail(guarantee, details);
  }

  // Returns the guarantee that the write of this value has broken, or else `otherwise`.
  const char* Blame(const Fact& fact, const char* otherwise) const {
    if (!fact.value || !fact.version) return otherwise;
    for (const Op& op : journal_.ops) {
      for (const Write& write : op.writes) {
        if (write.key != fact.key || write.value != fact.value || op.fate != Op::Fate::kDone)
          continue;
        return op.version == fact.version ? otherwise : "Exactly Once";
      }
    }
    return "Refused Means Not Done";
  }

  size_t EventOf(const State& state) {
    if (state.cause == Cause::kWrite) return state.op;
    return events_.emplace(&state, journal_.ops.size() + events_.size()).first->second;
  }

  void CheckLeases() {
    for (const auto& [id, lease] : journal_.leases) {
      if (lease.found_ended >= lease.EarliestEnd()) continue;
      Fail("Client Leases",
           absl::StrCat("lease ", id, " had ended at ", lease.found_ended / kMicrosecond,
                        " us, and was promised until ", lease.EarliestEnd() / kMicrosecond, " us"));
    }
  }

  void OrderWrites(const Timeline& timeline) {
    for (size_t i = 1; i < timeline.size(); ++i) {
      const State& before = timeline[i - 1];
      const size_t earlier = EventOf(before);
      graph_.Add(earlier, EventOf(timeline[i]));
      if (before.cause != Cause::kWrite || before.from != timeline[i].from) continue;
      FailAt("Versions", "two writes of a key have one version", before.row.key, before.from);
    }
  }

  void CheckAdds(const Timeline& timeline) {
    for (size_t i = 1; i < timeline.size(); ++i) {
      const State& state = timeline[i];
      int64_t before = 0;
      if (!state.amount || (absl::SimpleAtoi(timeline[i - 1].row.value.value_or("0"), &before) &&
                            state.row.value == absl::StrCat(before + *state.amount))) {
        continue;
      }
      FailAt("Adds",
             absl::StrCat(ToString(journal_.ops[state.op]), " added ", *state.amount, " and got ",
                          ToString(state.row)),
             state.row.key, state.from);
    }
  }

  void CheckEvents(std::vector<size_t> done) {
    const auto& ops = journal_.ops;
    std::erase_if(done, [&ops](size_t op) { return !ops[op].offset; });
    std::stable_sort(done.begin(), done.end(),
                     [&ops](size_t a, size_t b) { return ops[a].version < ops[b].version; });
    if (done.size() != journal_.events.size()) {
      return Fail("Events", absl::StrCat(done.size(), " commits have appended ",
                                         journal_.events.size(), " records"));
    }
    for (size_t i = 0; i < done.size(); ++i) {
      const Op& op = ops[done[i]];
      const Event& event = journal_.events[i];
      if (i > 0) graph_.Add(done[i - 1], done[i]);
      if (op.offset == i && event.offset == i && event.version == op.version &&
          event.what == op.what && (i == 0 || ops[done[i - 1]].version < op.version)) {
        continue;
      }
      Fail("Events", absl::StrCat(ToString(op), " is append ", i, " and got the offset ",
                                  *op.offset, ", but the log has ", event.what, " at ",
                                  event.offset, " and ", VersionText(event.version)));
    }
  }

  void FailChange(const Feed& feed, const Change& change, const std::string& fault) {
    FailAt("Changes",
           absl::StrCat(feed.what, " lists ", ToString(change.fact), " at ",
                        VersionText(change.version), " ", fault),
           change.fact.key, change.version);
  }

  // [T-123] An expired value is deleted at most once, and before the key's next write. Only the
  // feeds tell at which version, so they must agree.
  void CheckExpiries(const Feed& feed) {
    for (const Change& change : feed.changes) {
      if (!change.expired) continue;
      const Timeline& timeline = timelines_.at(change.fact.key);
      const State& state = timeline[StateAt(timeline, change.version, false)];
      if (state.cause != Cause::kExpiry || change.fact.present) {
        FailChange(feed, change, "as expired, although no value has just expired");
      } else if (const uint64_t first = deleted_at_.emplace(&state, change.version).first->second;
                 first != change.version) {
        FailChange(feed, change, "as expired, which it also is at " + VersionText(first));
      }
    }
  }

  // Returns kNoVersion unless this is the expiry of a value whose deletion somebody has seen.
  uint64_t DeletedAt(const State& state) const {
    const auto found = deleted_at_.find(&state);
    return found == deleted_at_.end() ? kNoVersion : found->second;
  }

  // [T-122] The change has brought about the state at `i`, or has deleted its expired value.
  void CheckPrevious(const Feed& feed, const Change& change, const Timeline& timeline, size_t i) {
    const State& before = timeline[i - 1];
    Fact expected = before.row;
    const State* const expiry = change.expired                   ? &timeline[i]
                                : before.cause == Cause::kExpiry ? &before
                                                                 : nullptr;
    if (expiry != nullptr) {
      const bool is_shown = expiry->from > feed.origin && DeletedAt(*expiry) >= change.version;
      expected = is_shown ? (expiry - 1)->row : expiry->row;
    } else if (before.guessed && change.previous->present) {
      expected = timeline[i - 2].row;
    }
    if (Holds(*change.previous, {.row = expected})) return;
    FailChange(feed, change,
               absl::StrCat("after ", ToString(*change.previous), " instead of ",
                            ToString(expected), ", with the origin ", VersionText(feed.origin)));
  }

  void CheckTransaction(const Feed& feed, const Change& change, const State& state) {
    const uint64_t number = *change.transaction;
    bool fits = number == 0;
    if (state.cause == Cause::kWrite && journal_.ops[state.op].is_transaction) {
      fits = number != 0 && numbers_.emplace(state.op, number).first->second == number &&
             numbered_.emplace(number, state.op).first->second == state.op;
    }
    if (!fits) FailChange(feed, change, absl::StrCat("with the wrong transaction ", number));
  }

  void CheckFeed(const Feed& feed) {
    std::set<const State*> listed;
    for (const Change& change : feed.changes) {
      ++verdict_.changes;
      Timeline& timeline = timelines_.at(change.fact.key);
      const size_t at = StateAt(timeline, change.version, false);
      State& state = timeline[at];
      if ((change.expired ? DeletedAt(state) : state.from) != change.version ||
          !Holds(change.fact, state) || (state.cause == Cause::kExpiry) != change.expired ||
          change.heard < state.not_before || !feed.span.Has(change.fact.key) ||
          !listed.insert(&state).second) {
        return FailAt(Blame(change.fact, "Changes"),
                      absl::StrCat(feed.what, " wrongly lists ", ToString(change.fact), " at ",
                                   VersionText(change.version)),
                      change.fact.key, change.version);
      }
      state.known_by = std::min(state.known_by, change.heard);
      if (change.previous) CheckPrevious(feed, change, timeline, at);
      if (change.transaction) CheckTransaction(feed, change, state);
    }
    for (const auto& [key, timeline] : timelines_) {
      if (!feed.span.Has(key)) continue;
      for (size_t i = 1; i < timeline.size() && timeline[i].from <= feed.mark; ++i) {
        const State& state = timeline[i];
        const bool late = state.cause == Cause::kWrite && state.not_before > feed.marked;
        if (!late && (listed.count(&state) != 0 || !IsOwed(timeline, i, feed))) continue;
        return FailAt("Changes",
                      absl::StrCat(feed.what, " is complete from ", VersionText(feed.after), " to ",
                                   VersionText(feed.mark), " without the ", ToString(state)),
                      key, state.from);
      }
    }
  }

  // The state at `i` begins at or below the feed's mark.
  bool IsOwed(const Timeline& timeline, size_t i, const Feed& feed) const {
    const State& state = timeline[i];
    if (state.cause == Cause::kExpiry) {
      const uint64_t deleted = DeletedAt(state);
      return state.from > feed.origin && deleted > feed.after && deleted <= feed.mark;
    }
    if (!state.guessed) return state.from > feed.after;
    const bool happened = i + 1 == timeline.size() || timeline[i + 1].from > state.from;
    return happened && timeline[i - 1].from >= feed.after;
  }

  void CheckReads(size_t position) {
    const Op& op = journal_.ops[position];
    const uint64_t near = op.version != 0 ? op.version : op.newest;
    for (const Fact& fact : op.facts) {
      if (fact.present && !fact.version && !fact.value && murky_.count(fact.key) != 0) continue;
      if (Explain(position, fact, true, true)) continue;
      const char* guarantee =
          op.order == Op::Order::kStrict ? "Strict Serializability" : "Snapshots";
      return FailAt(Blame(fact, guarantee), ToString(op) + " saw " + ToString(fact), fact.key,
                    near);
    }
    if (op.refuted.empty()) return;
    for (const Fact& fact : op.refuted) {
      if (murky_.count(fact.key) != 0 || Explain(position, fact, false, op.refuted.size() == 1))
        return;
    }
    FailAt("Strict Serializability", ToString(op) + " denied " + ToString(op.refuted[0]),
           op.refuted[0].key, near);
  }

  // Returns whether some state explains the read. If the read is `certain`, the operation comes
  // after the first such state, and before whatever ends the last.
  bool Explain(size_t position, const Fact& fact, bool truth, bool certain) {
    ++verdict_.facts;
    const Op& op = journal_.ops[position];
    Timeline& timeline = timelines_.at(fact.key);
    const std::vector<size_t> states = Candidates(op, fact, truth, timeline);
    if (states.empty() || !certain) return !states.empty();
    State& first = timeline[states.front()];
    first.known_by = std::min(first.known_by, op.end);
    if (first.cause == Cause::kExpiry) ++verdict_.expiries_seen;
    if (op.order != Op::Order::kStrict) return true;
    if (op.reads == Op::Reads::kFrom && states.size() > 1)
      choices_[position].push_back({&fact, &timeline, states});
    graph_.Add(EventOf(first), position);
    if (states.back() + 1 < timeline.size())
      graph_.Add(position, EventOf(timeline[states.back() + 1]));
    return true;
  }

  // Returns whether the state at `i` is over before the event, or with it.
  bool EndsBy(const Timeline& timeline, size_t i, size_t event) {
    return i + 1 < timeline.size() && graph_.Leads(EventOf(timeline[i + 1]), event);
  }

  // Returns whether the operation can have seen the state at `i` together with each of its other
  // reads.
  bool Fits(size_t position, const Timeline& timeline, size_t i) {
    const size_t begin = EventOf(timeline[i]);
    if (graph_.Leads(position, begin) || EndsBy(timeline, i, position)) return false;
    const std::vector<Choice>& choices = choices_.at(position);
    return std::all_of(choices.begin(), choices.end(), [&](const Choice& other) {
      return std::any_of(other.states.begin(), other.states.end(), [&](size_t j) {
        return !EndsBy(*other.timeline, j, begin) &&
               !EndsBy(timeline, i, EventOf((*other.timeline)[j]));
      });
    });
  }

  // A key that was read as absent may have come and gone within the call. The graph only puts the
  // operation between the first absence and the end of the last, but it must lie within one.
  void CheckOneMoment(size_t position) {
    const auto found = choices_.find(position);
    if (found == choices_.end()) return;
    for (const Choice& choice : found->second) {
      const auto fits = [&](size_t i) { return Fits(position, *choice.timeline, i); };
      if (std::any_of(choice.states.begin(), choice.states.end(), fits)) continue;
      std::string details = ToString(journal_.ops[position]) + " saw at no single moment";
      for (const Fact& fact : journal_.ops[position].facts)
        absl::StrAppend(&details, ", ", ToString(fact));
      return FailAt("Strict Serializability", details, choice.fact->key,
                    (*choice.timeline)[choice.states.front() + 1].from);
    }
  }

  void OrderByRealTime(size_t position, const std::vector<size_t>& done) {
    const Op& op = journal_.ops[position];
    uint64_t shown = op.writes.empty() ? 0 : op.version;
    for (const Fact& fact : op.facts) shown = std::max(shown, fact.version.value_or(0));
    for (const size_t other : done) {
      const Op& later = journal_.ops[other];
      if (later.start <= op.end) continue;
      if (op.order == Op::Order::kStrict && later.order == Op::Order::kStrict)
        graph_.Add(position, other);
      // Without `oldest`, some process was about to use a time from before its pause.
      if (!journal_.real_time_order || later.oldest == 0 || later.version >= shown) continue;
      if (later.writes.empty() && later.order != Op::Order::kFresh) continue;
      Fail("Real-Time Order",
           absl::StrCat(ToString(op), " showed ", VersionText(shown), " before ", ToString(later)));
    }
  }

  const Journal& journal_;
  Timelines timelines_;
  // A single set of these keys may have been done and replaced without anybody seeing its value.
  std::set<std::string> murky_;
  std::map<const State*, size_t> events_;          // Numbers the states that no operation wrote.
  std::map<size_t, std::vector<Choice>> choices_;  // The key is the operation.
  std::map<const State*, uint64_t> deleted_at_;    // The keys are expiries.
  std::map<size_t, uint64_t> numbers_;   // Maps transactions to the numbers in their changes.
  std::map<uint64_t, size_t> numbered_;  // Its inverse.
  Precedence graph_;
  Verdict verdict_;
};

}  // namespace

Verdict Judge(Journal* journal) { return Trial(journal).Go(); }

}  // namespace rasputin::sim::transactions
