// See object_journal.h.

#include "tests/sim/collections/object_journal.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"

namespace rasputin::sim::collections {

const ObjectJournal::Write* ObjectJournal::PutOf(const object::v1::ObjectInfo& info) {
  size_t place = 0;
  if (!absl::SimpleAtoi(info.attributes().content_type(), &place) || place >= writes.size())
    return nullptr;
  const Write& put = writes[place];
  const bool same =
      shown_versions_.emplace(place, info.version()).first->second == info.version() &&
      info.name() == put.name && info.size() == put.bytes.size() &&
      info.crc32c() == api::Crc32c(put.bytes) &&
      info.expires() == (put.ttl_ms == 0 ? 0 : info.version() + (put.ttl_ms << 16));
  return same ? &put : nullptr;
}

uint64_t ObjectJournal::VersionAt(const std::string& name, uint64_t written_to, uint64_t at) {
  const auto& timeline = timelines_[name];
  const auto later = timeline.upper_bound(written_to);
  if (later == timeline.begin()) return 0;
  const Write& last = *std::prev(later)->second;
  return last.deletes || (last.expires() != 0 && last.expires() <= at) ? 0 : last.version;
}

bool ObjectJournal::Fits(const Write& write) {
  for (const auto& [version, other] : timelines_[write.name]) {
    if (version > write.version && other->ended < write.began) return false;
  }
  return !write.replaces.has_value() ||
         *write.replaces == VersionAt(write.name, write.version - 1, write.version);
}

bool ObjectJournal::Fits(const Sighting& sighting) {
  const std::string& name = sighting.name;
  if (sighting.at != 0) return sighting.version == VersionAt(name, sighting.at, sighting.at);
  uint64_t known = 0;
  for (const auto& [version, write] : timelines_[name]) {
    if (write->ended < sighting.began) known = version;
  }
  for (const Sighting& other : sightings) {
    if (other.name == name && other.ended < sighting.began) known = std::max(known, other.version);
  }
  if (known == 0 && sighting.version == 0) return true;
  const uint64_t clock = sighting.version == 0 ? sighting.clock_max : sighting.clock_min;
  for (const auto& [version, write] : timelines_[name]) {
    if (write->began > sighting.ended) break;
    if (version >= known && sighting.version == VersionAt(name, version, clock)) return true;
  }
  return false;
}

bool ObjectJournal::Fits(const Feed& feed) {
  std::multiset<std::tuple<uint64_t, std::string, bool>> wanted, got;
  for (const Write& write : writes) {
    if (write.version > feed.after && write.version <= feed.mark &&
        doubtful_.count(write.name) == 0)
      wanted.emplace(write.version, write.name, write.deletes);
  }
  for (const change::v1::Change& change : feed.changes) {
    if (change.version() <= feed.mark && doubtful_.count(change.key()) == 0)
      got.emplace(change.version(), change.key(), change.deleted());
    if (change.deleted()) continue;
    const auto info = Parse<object::v1::ObjectInfo>(absl::Cord(change.value()));
    if (PutOf(info) == nullptr || info.version() != change.version()) return false;
  }
  return wanted == got;
}

std::string ObjectJournal::Judge(const std::vector<Feed>& feeds, uint64_t keep_ms) {
  for (const Write& write : writes) {
    if (write.unknown) doubtful_.insert(write.name);
    if (write.version != 0) timelines_[write.name][write.version] = &write;
  }
  for (const Feed& feed : feeds) {
    if (!Fits(feed)) return absl::StrCat("the changes up to ", feed.mark, " are not the writes");
  }
  for (const auto& [place, version] : shown_versions_) {
    if (writes[place].unknown || writes[place].version == version) continue;
    return absl::StrCat("put ", place, " was answered with version ", writes[place].version,
                        ", but is seen with ", version);
  }
  for (const Write& write : writes) {
    if (write.version == 0 || doubtful_.count(write.name) != 0 || Fits(write)) continue;
    return absl::StrCat("write ", write.tag, " contradicts its condition or real time");
  }
  for (const Sighting& one : sightings) {
    if (doubtful_.count(one.name) != 0 || Fits(one)) continue;
    return absl::StrCat("a call that began at ", one.began, " saw version ", one.version, " of ",
                        absl::CEscape(one.name), " at ", one.at);
  }
  for (const Sighting& loss : losses) {
    const uint64_t ended_by = loss.clock_max - (keep_ms << 16);
    const bool ended =
        ended_by >= loss.version && VersionAt(loss.name, ended_by, ended_by) != loss.version;
    if (!ended && doubtful_.count(loss.name) == 0)
      return absl::StrCat("version ", loss.version, " lacks a piece although it must be kept");
  }
  return "";
}

}  // namespace rasputin::sim::collections
