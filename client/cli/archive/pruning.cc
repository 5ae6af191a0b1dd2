// See pruning.h.

#include "client/cli/archive/pruning.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/numbers.h"
#include "api/restores/skipped_ids.h"
#include "client/cli/archive/file_name.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

// This many changes are replayed in a moment, however small the base is.
constexpr uint64_t kChangedBytesMin = 8 << 20;
constexpr uint64_t kBasesPerWindowMax = 100;

// A collection to which the permission was lost stays for kGraceMs, however short the window is.
uint64_t KeptMs(const Manifest& manifest) {
  uint64_t kept_ms = manifest.window_ms();
  if (const archive::v1::Closure* closure = FindClosedWithCopy(manifest))
    kept_ms += MsOfVersion(manifest.last_mark() - std::min(closure->after(), manifest.last_mark()));
  for (const SavedCollection& saved : manifest.collections()) {
    if (IsHidden(saved) && ReachOf(saved) + VersionAtMs(kGraceMs) > manifest.last_mark())
      return std::max(kept_ms, kGraceMs);
  }
  return kept_ms;
}

}  // namespace

void NoteClosed(std::set<std::string> closed, uint64_t after, Manifest* manifest) {
  for (archive::v1::Closure& closure : *manifest->mutable_closures()) {
    if (closure.until() == 0 && closed.erase(closure.name()) == 0) closure.set_until(after);
  }
  for (const std::string& name : closed) {
    archive::v1::Closure* const closure = manifest->add_closures();
    closure->set_name(name);
    closure->set_after(after);
  }
}

std::set<std::string> ClosedAt(const Manifest& manifest, uint64_t at) {
  std::set<std::string> names;
  for (const archive::v1::Closure& closure : manifest.closures()) {
    if (at > closure.after() && (closure.until() == 0 || at <= closure.until()))
      names.insert(closure.name());
  }
  return names;
}

const archive::v1::Closure* FindClosedWithCopy(const Manifest& manifest) {
  for (const archive::v1::Closure& closure : manifest.closures()) {
    if (closure.until() != 0) continue;
    // The copy may also be among the retired ones.
    if (!manifest.retired().empty()) return &closure;
    for (const SavedCollection& saved : manifest.collections()) {
      if (saved.collection().name() == closure.name()) return &closure;
    }
  }
  return nullptr;
}

bool ListedIds::HasGapSince(const Manifest& manifest) const {
  const auto is_gone = [this](uint64_t id) { return !living.contains(id); };
  if (std::ranges::any_of(manifest.unready_ids(), is_gone)) return true;
  const uint64_t known = manifest.next_collection_id();
  const uint64_t explained = known + std::distance(living.lower_bound(known), living.end());
  return known != 0 && explained < next && (next - explained) % api::kCollectionIdsSkipped != 0;
}

void NotePause(uint64_t after, uint64_t until, bool lacks_collection, Manifest* manifest) {
  constexpr int kPausesMax = 10'000;
  auto& all = *manifest->mutable_pauses();
  archive::v1::Pause& pause = *all.Add();
  pause.set_after(after);
  pause.set_until(until);
  pause.set_lacks_collection(lacks_collection);
  if (all.size() <= kPausesMax) return;
  all[1].set_after(all[0].after());
  all[1].set_lacks_collection(all[0].lacks_collection() || all[1].lacks_collection());
  all.DeleteSubrange(0, 1);
}

void ListedIds::NoteIn(Manifest* manifest) const {
  manifest->set_next_collection_id(next);
  manifest->mutable_unready_ids()->Assign(unready.begin(), unready.end());
}

void SettleWindow(uint64_t window_ms, bool confirmed, uint64_t now, Manifest* manifest) {
  const bool is_shorter =
      window_ms != 0 && (manifest->window_ms() == 0 || window_ms < manifest->window_ms());
  if (is_shorter && manifest->shorter_window_ms() != window_ms) {
    manifest->set_shorter_window_ms(window_ms);
    manifest->set_shorter_window_from(std::max(now, manifest->last_mark()) + VersionAtMs(kGraceMs));
  }
  if (is_shorter && !confirmed &&
      std::min(now, manifest->last_mark()) < manifest->shorter_window_from())
    return;
  manifest->set_window_ms(window_ms);
  manifest->clear_shorter_window_ms();
  manifest->clear_shorter_window_from();
}

uint64_t VersionOfRows(const SavedCollection& saved, const Base& base) {
  return saved.number() < base.next_number() ? std::max(base.version(), saved.version())
                                             : saved.version();
}

bool IsBaseDue(const Manifest& manifest) {
  const Base& base = *manifest.bases().rbegin();
  if (manifest.window_ms() == 0) return false;
  const uint64_t age_ms = MsOfVersion(manifest.last_mark() - base.version());
  uint64_t changed = 0;
  for (const archive::v1::Journal& journal : manifest.journals()) {
    if (EpochOfRun(journal.run().name()) >= base.version()) changed += journal.bytes();
  }
  return age_ms >= KeptMs(manifest) || (changed >= std::max(base.bytes(), kChangedBytesMin) &&
                                        age_ms >= KeptMs(manifest) / kBasesPerWindowMax);
}

bool ForgetBeforeWindow(uint64_t now, Manifest* manifest) {
  if (manifest->window_ms() == 0) return false;
  // Neither an outage nor one wrong clock makes the window shorter.
  const uint64_t end = std::min(now, manifest->last_mark());
  const uint64_t kept = VersionAtMs(KeptMs(*manifest));
  int first = 0;
  for (int i = 1; i < manifest->bases_size(); ++i) {
    if (manifest->bases(i).usable_from() + kept <= end) first = i;
  }
  if (first == 0) return false;
  manifest->mutable_bases()->DeleteSubrange(0, first);
  const Base& oldest = manifest->bases(0);
  manifest->set_first_mark(oldest.usable_from());
  EraseIf(manifest->mutable_closures(), [&](const archive::v1::Closure& closure) {
    return closure.until() != 0 && closure.until() < oldest.usable_from();
  });
  EraseIf(manifest->mutable_pauses(), [&](const archive::v1::Pause& pause) {
    return pause.until() != 0 && pause.until() < oldest.usable_from();
  });
  const auto is_old = [&](const archive::v1::Run& run) {
    return EpochOfRun(run.name()) < oldest.version();
  };
  EraseIf(manifest->mutable_retired(), is_old);
  EraseIf(manifest->mutable_journals(), [&](const auto& journal) { return is_old(journal.run()); });
  EraseIf(manifest->mutable_collections(), [&](const SavedCollection& saved) {
    return HasEnded(saved) && !IsHidden(saved) && LastMention(saved) < oldest.usable_from();
  });
  for (SavedCollection& saved : *manifest->mutable_collections()) saved.clear_legacy();
  return true;
}

Expired FindExpired(const std::vector<std::string>& names, const Base& oldest, uint64_t now) {
  const uint64_t unneeded_below = EpochOfRun(oldest.run().name());
  uint64_t unread_below = unneeded_below;
  for (const std::string& name : names) {
    const std::optional<FileName> file = FileName::Parse(name);
    if (file.has_value() && file->kind == FileName::Kind::kReader && file->version >= now) {
      unread_below = std::min(unread_below, file->epoch);
    }
  }
  Expired expired;
  expired.awaits_reader = unread_below < unneeded_below;
  for (const std::string& name : names) {
    const std::optional<FileName> file = FileName::Parse(name);
    if (file.has_value() && file->epoch < unread_below) expired.names.push_back(name);
  }
  return expired;
}

std::vector<std::string> FindOrphans(const std::vector<std::string>& names,
                                     const Manifest& manifest) {
  std::set<uint64_t> bases;
  for (const Base& base : manifest.bases()) bases.insert(base.version());
  std::map<std::string, uint64_t> files;
  for (const auto& journal : manifest.journals())
    files[journal.run().name()] = journal.run().files();
  for (const auto& run : manifest.retired()) files[run.name()] = run.files();
  std::map<uint64_t, uint64_t> complete_to;
  for (const SavedCollection& saved : manifest.collections())
    complete_to[saved.number()] = saved.complete_to();
  const auto is_orphan = [&](const std::string& name) {
    if (name == kDraftName || (name.starts_with(kManifestName) && name.ends_with(".new")))
      return true;
    const std::optional<FileName> file = FileName::Parse(name);
    if (!file.has_value() || file->epoch < *bases.begin() || file->kind == FileName::Kind::kReader)
      return false;
    if (file->kind == FileName::Kind::kBase) return !bases.contains(file->epoch);
    if (file->kind == FileName::Kind::kPiece) {
      const auto saved = complete_to.find(file->number);
      return saved == complete_to.end() ? file->number >= manifest.next_number()
                                        : file->version >= saved->second;
    }
    const size_t dot = name.rfind('.');
    uint64_t index = 0;
    return absl::SimpleAtoi(name.substr(dot + 1), &index) && index >= files[name.substr(0, dot)];
  };
  std::vector<std::string> orphans;
  std::copy_if(names.begin(), names.end(), std::back_inserter(orphans), is_orphan);
  return orphans;
}

std::string FindMissing(const std::vector<std::string>& names, const Manifest& manifest) {
  const Base& base = *manifest.bases().rbegin();
  std::vector<archive::v1::Run> runs = {base.run()};
  for (const auto& journal : manifest.journals()) {
    if (EpochOfRun(journal.run().name()) >= base.version()) runs.push_back(journal.run());
  }
  for (const archive::v1::Run& run : runs) {
    for (uint64_t index = 0; index < run.files(); ++index) {
      std::string name = FileOfRun(run.name(), index);
      if (!std::binary_search(names.begin(), names.end(), name)) return name;
    }
  }
  for (const SavedCollection& saved : manifest.collections()) {
    if (base.has_run()) break;
    for (const auto& [suffix, extent] : {std::pair(".rows", saved.legacy().rows()),
                                         std::pair(".changes", saved.legacy().changes())}) {
      std::string name = std::to_string(saved.collection().id()) + suffix;
      if (extent.bytes() > 0 && !std::binary_search(names.begin(), names.end(), name)) return name;
    }
  }
  return "";
}

}  // namespace rasputin::client::backup
