// See timeline.h.

#include "tests/sim/transactions/timeline.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/sim/sim_clock.h"

namespace rasputin::sim::transactions {

namespace {

using Cause = State::Cause;

// What the reads and feeds have shown of one key.
struct Sightings {
  std::map<std::string, uint64_t> versions;  // The key is the value.
  std::set<uint64_t> deletions;
  std::set<uint64_t> absences;
};

std::map<std::string, Sightings> CollectSightings(const Journal& journal) {
  std::map<std::string, Sightings> all;
  for (const Op& op : journal.ops) {
    if (op.fate != Op::Fate::kDone) continue;
    for (const Fact& fact : op.facts) {
      Sightings& seen = all[fact.key];
      if (fact.value && fact.version) seen.versions.emplace(*fact.value, *fact.version);
      if (fact.present || op.reads == Op::Reads::kFrom) continue;
      seen.absences.insert(op.reads == Op::Reads::kAt ? op.version : op.version - 1);
    }
  }
  for (const Feed& feed : journal.feeds) {
    for (const Change& change : feed.changes) {
      Sightings& seen = all[change.fact.key];
      if (change.fact.value) seen.versions.emplace(*change.fact.value, change.version);
      if (!change.fact.present && !change.expired) seen.deletions.insert(change.version);
      if (change.previous && change.previous->present)
        seen.versions.emplace(*change.previous->value, *change.previous->version);
    }
  }
  return all;
}

State StateOf(const Write& write, const Op& op, size_t position) {
  Fact row{write.key};
  if (write.value) {
    const uint64_t expires = write.ttl_ms == 0 ? 0 : op.version + (write.ttl_ms << 16);
    row = {write.key, true, op.version, write.value, expires, write.lease_id};
  }
  State state{Cause::kWrite, op.version, row, position, false, op.start, op.end};
  state.keeps_expiry = write.keeps_expiry || write.amount;
  state.amount = write.amount;
  return state;
}

bool HasRead(const Op& op, const State& state) {
  return std::any_of(op.facts.begin(), op.facts.end(), [&state](const Fact& fact) {
    return fact.key == state.row.key && fact.version == state.from;
  });
}

uint64_t FirstAbove(const std::set<uint64_t>& versions, uint64_t version) {
  const auto found = versions.upper_bound(version);
  return found == versions.end() ? kNoVersion : *found;
}

// Returns how the written value ends by itself before the next write, if it does.
std::optional<State> EndOf(const State& written, uint64_t next, const Sightings& seen,
                           const Journal& journal) {
  State end{Cause::kExpiry, written.row.expires.value_or(0), {written.row.key}, written.op};
  end.not_before = written.not_before;
  if (end.from != 0 && end.from <= next) return end;
  if (written.row.lease_id.value_or(0) == 0) return std::nullopt;
  const LeaseLife& lease = journal.leases.at(*written.row.lease_id);
  end.cause = Cause::kLeaseEnd;
  end.from = FirstAbove(seen.deletions, written.from);
  end.guessed = end.from >= next;
  if (end.guessed) end.from = std::min(next, FirstAbove(seen.absences, written.from));
  end.not_before = std::max(end.not_before, lease.EarliestEnd());
  end.known_by = lease.revoke_answered;
  return end;
}

std::string TimeText(RealTime time) {
  return time == kNever ? "never" : absl::StrCat(time / kMicrosecond, " us");
}

}  // namespace

Timelines BuildTimelines(Journal* journal) {
  std::map<std::string, Sightings> sightings = CollectSightings(*journal);
  Timelines writes;
  for (size_t i = 0; i < journal->ops.size(); ++i) {
    Op& op = journal->ops[i];
    for (const Fact& fact : op.facts) sightings[fact.key];
    for (const Fact& fact : op.refuted) sightings[fact.key];
    for (const Write& write : op.writes) {
      const auto& versions = sightings[write.key].versions;
      if (op.fate != Op::Fate::kUnknown || !write.value || versions.count(*write.value) == 0)
        continue;
      op.fate = Op::Fate::kDone;
      op.version = versions.at(*write.value);
    }
    if (op.fate != Op::Fate::kDone) continue;
    for (const Write& write : op.writes) writes[write.key].push_back(StateOf(write, op, i));
  }
  Timelines timelines;
  for (const auto& [key, seen] : sightings) {
    Timeline& written = writes[key];
    std::sort(written.begin(), written.end(),
              [](const State& a, const State& b) { return a.from < b.from; });
    Timeline& timeline = timelines[key];
    timeline.push_back({Cause::kStart, 0, {key}});
    for (size_t i = 0; i < written.size(); ++i) {
      if (const Fact& before = timeline.back().row; written[i].keeps_expiry && before.present) {
        written[i].row.expires = before.expires;
        written[i].row.lease_id = before.lease_id;
      }
      timeline.push_back(written[i]);
      const uint64_t next = i + 1 < written.size() ? written[i + 1].from : kNoVersion;
      const auto end = EndOf(written[i], next, seen, *journal);
      const bool lasted =
          next != kNoVersion && HasRead(journal->ops[written[i + 1].op], written[i]);
      if (end && !(end->guessed && lasted)) timeline.push_back(*end);
    }
  }
  return timelines;
}

size_t StateAt(const Timeline& timeline, uint64_t version, bool before) {
  size_t at = 0;
  for (; at + 1 < timeline.size(); ++at) {
    const State& next = timeline[at + 1];
    if (next.from > version || (next.from == version && before && next.cause != Cause::kExpiry))
      break;
  }
  return at;
}

bool Holds(const Fact& fact, const State& state) {
  const auto fits = [](const auto& said, const auto& is) { return !said || said == is; };
  const Fact& row = state.row;
  return fact.present == row.present && fits(fact.version, row.version) &&
         fits(fact.value, row.value) && fits(fact.expires, row.expires) &&
         fits(fact.lease_id, row.lease_id);
}

std::string VersionText(uint64_t version) {
  if (version == 0 || version == kNoVersion) return "none";
  const int64_t origin_ms = SimClock(ClockErrors()).At(0).wall_us / 1000;
  return absl::StrCat(static_cast<int64_t>(version >> 16) - origin_ms, ":", version & 0xffff);
}

std::string ToString(const Fact& fact) {
  std::string text = fact.key + (fact.present ? "=" + fact.value.value_or("?") : " absent");
  if (fact.version) absl::StrAppend(&text, "@", VersionText(*fact.version));
  if (fact.expires.value_or(0) != 0) absl::StrAppend(&text, " until ", VersionText(*fact.expires));
  return text;
}

std::string ToString(const Op& op) {
  return absl::StrCat(op.what, " (", TimeText(op.start), " to ", TimeText(op.end), ", version ",
                      VersionText(op.version), ")");
}

std::string ToString(const State& state) {
  constexpr const char* kCauses[] = {"start", "write", "expiry", "end of a lease"};
  return absl::StrCat(kCauses[static_cast<int>(state.cause)], " at ", VersionText(state.from), ": ",
                      ToString(state.row), " (", TimeText(state.not_before), " to ",
                      TimeText(state.known_by), ")");
}

}  // namespace rasputin::sim::transactions
