// See tracks.h.

#include "client/cli/backup/tracks.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/restores/idempotency_name.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/archive/reader_lease.h"
#include "client/cli/archive/saved_options.h"
#include "client/cli/archive/threads.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

constexpr size_t kWorkers = 4;
// A round waits this long for the jobs that it has begun.
constexpr auto kJobWait = std::chrono::seconds(1);
constexpr size_t kSubscriptionsMax = 1000;
// Each of these may have a few MiB under way while no job reads it.
constexpr size_t kBusySubscriptionsMax = 8;
// A poll brings no changes of a collection with more ranges.
constexpr uint32_t kPolledRangesMax = 8;
// Lists that are further apart have a pause between them.
constexpr uint64_t kListGapMsMax = 5000;
// A list that follows its poll within this time counts as taken at the poll's version.
constexpr auto kListDelayMax = std::chrono::seconds(1);

bool IsKeyspace(const SavedCollection& saved) {
  return saved.collection().type() == type::v1::COLLECTION_TYPE_ETCD;
}

// The recorder knows what the next piece of such a collection need not repeat.
bool KeepsRecorder(const SavedCollection& saved) {
  return IsKeyspace(saved) || saved.collection().type() == type::v1::COLLECTION_TYPE_TIMESERIES;
}

bool IsHiddenAs(const SavedCollection& saved, const type::v1::Collection& collection) {
  return IsHidden(saved) && saved.collection().name() == collection.name();
}

// A node may still take the name for a former collection. The list shows real drops.
bool MayPass(const absl::Status& status) {
  return status.ok() || MayPassWithTime(status) || absl::IsNotFound(status);
}

}  // namespace

Tracks::Tracks(Source* source, Archive* archive, Manifest* manifest, JournalWriter* journal)
    : source_(source),
      archive_(archive),
      manifest_(manifest),
      journal_(journal),
      closed_at_(std::max(manifest->last_mark(), manifest->partial_mark())),
      listed_at_(closed_at_),
      resumed_at_(manifest->partial_mark()),
      slow_workers_(kWorkers),
      workers_(kWorkers) {
  for (SavedCollection& saved : *manifest->mutable_collections()) {
    closed_at_ = std::max(closed_at_, saved.complete_to());
    if (!HasEnded(saved)) tracks_[saved.collection().id()].saved = &saved;
  }
}

Cursors Tracks::Unsaved() const {
  Cursors cursors;
  for (const auto& [id, track] : tracks_)
    cursors.push_back(CursorOf(track.saved->collection(), track.position()));
  return cursors;
}

void Tracks::CopyAgain() {
  CHECK_EQ(round_, 0U);
  for (const auto& [id, track] : tracks_) {
    SavedCollection& saved = *track.saved;
    if (saved.version() == 0) continue;
    saved.set_interrupted(true);
    Track* const successor = Add(saved.collection(), ReachOf(saved), 0);
    successor->rows_at = closed_at_ + 1;
    successor->follows_on = true;
  }
}

// The list is read after the close. So it has every collection that a transaction below the close
// may have written.
absl::StatusOr<Tracks::Round> Tracks::Advance(uint64_t until) {
  ++round_;
  polled_at_ = std::chrono::steady_clock::now();
  if (absl::Status status = CollectJobs({}); !status.ok()) return status;
  Round round;
  std::vector<Track*> due;
  subscriptions_ = 0;
  for (auto& [id, track] : tracks_) {
    due.push_back(&track);
    subscriptions_ += track.subscribed ? 1 : 0;
  }
  for (bool lists = true;;) {
    const absl::StatusOr<uint64_t> closed = Poll(due, until, &round);
    if (MayHaveLostSight(closed.status())) {
      absl::Status status = Reconcile(until, /*was_denied=*/true).status();
      return status.ok() ? absl::UnavailableError(closed.status().message()) : status;
    }
    if (!closed.ok()) return closed.status();
    until = *closed;
    if (!lists) break;
    absl::StatusOr<std::vector<Track*>> added = Reconcile(until, /*was_denied=*/false);
    if (!added.ok()) return added.status();
    due = *std::move(added);
    lists = std::any_of(due.begin(), due.end(), [&](const Track* track) {
      return until == 0 || (track->position() != 0 && track->position() < until);
    });
  }
  // A version that all ranges have refused may come from a wrong clock.
  if (!is_list_open_) listed_at_ = std::max(listed_at_, std::min(until, closed_at_));
  if (absl::Status status = CollectJobs(kJobWait); !status.ok()) return status;
  for (const auto& [id, track] : tracks_) {
    if (MayPassWithTime(track.polled)) round.failure.Update(track.polled);
    if (MayPassWithTime(track.last_job)) round.failure.Update(track.last_job);
  }
  return round;
}

absl::StatusOr<uint64_t> Tracks::Poll(const std::vector<Track*>& tracks, uint64_t until,
                                      Round* round) {
  Cursors cursors;
  for (const Track* track : tracks) {
    cursors.push_back(CursorOf(track->saved->collection(), track->position()));
    cursors.back().set_without_changes(track->job.valid() || track->subscribed ||
                                       track->saved->version() == 0 || IsKeyspace(*track->saved));
  }
  return source_->Poll(
      cursors, until, {},
      [&](size_t index, uint64_t closed, service::CursorResult* result) {
        Track* const track = tracks[index];
        track->polled = StatusOfResult(*result);
        if (!track->polled.ok()) return result->disowned() ? track->polled : absl::OkStatus();
        closed_at_ = std::max(closed_at_, closed);
        round->floor = std::max(round->floor, result->floor());
        round->ranges += result->ranges();
        track->is_wide = result->ranges() > kPolledRangesMax;
        // Judge acts on repeated failures, and could not while another job runs.
        if (track->job.valid() || track->failed_jobs > 1 || track->awaits_end)
          return absl::OkStatus();
        if (cursors[index].without_changes()) result->set_complete(IsKeyspace(*track->saved));
        if (track->saved->version() != 0) return Start(track, closed, result);
        round->found_gap |= track->rows_at == 0;
        StartRows(track, result->floor());
        return absl::OkStatus();
      },
      manifest_->mutable_history());
}

absl::Status Tracks::Start(Track* track, uint64_t until, service::CursorResult* result) {
  SavedCollection& saved = *track->saved;
  if (until <= saved.complete_to()) return absl::OkStatus();
  const bool journal_changed = result->journal_changed();
  const bool has_all = result->complete() && !journal_changed && !IsKeyspace(saved);
  if (has_all && result->changes().empty()) {
    if (track->recorder != nullptr) track->recorder->SkipTo(until);
    Saved nothing;
    nothing.holes.assign(saved.holes().begin(), saved.holes().end());
    nothing.piece.set_after(saved.complete_to());
    nothing.piece.set_to(until);
    return Finish(track, std::move(nothing));
  }
  // A piece ends at the version of a base, so that a restore needs all of it or nothing.
  const uint64_t epoch = journal_->epoch();
  const uint64_t to = saved.complete_to() < epoch ? std::min(until, epoch) : until;
  if (track->recorder == nullptr)
    track->recorder = std::make_shared<ChangeRecorder>(source_, saved, &ended_);
  std::optional<ChangeRecorder::Changes> polled;
  if (result->complete()) polled.emplace().mutable_changes()->Swap(result->mutable_changes());
  const FileName name{epoch, FileName::Kind::kPiece, saved.number(), saved.complete_to()};
  // A backlog of many collections must not leave a subscription for each.
  const bool may_stay =
      track->subscribed ||
      (!result->complete() &&
       ++subscriptions_ <= (track->is_wide ? kSubscriptionsMax : kBusySubscriptionsMax));
  auto job = [this, recorder = track->recorder, name, to, may_stay, journal_changed,
              is_wide = track->is_wide, polled = std::move(polled)]() mutable {
    PieceWriter writer(archive_, name);
    absl::StatusOr<Saved> done = recorder->Save(to, std::move(polled), journal_changed, &writer);
    if (!done.ok() || !may_stay || !(is_wide || done->piece.has_run())) recorder->Unsubscribe();
    return done;
  };
  const bool has_objects = saved.collection().type() == type::v1::COLLECTION_TYPE_OBJECT;
  if (has_all && !has_objects) return Finish(track, job());
  track->job = (has_objects ? slow_workers_ : workers_).Add(std::move(job));
  track->job_round = round_;
  return absl::OkStatus();
}

void Tracks::StartRows(Track* track, uint64_t floor) {
  if (track->rows_at == 0) track->rows_at = std::max(floor, closed_at_ + 1);
  const FileName name{journal_->epoch(), FileName::Kind::kPiece, track->saved->number(), 0};
  track->job = slow_workers_.Add([this, name, saved = *track->saved, at = track->rows_at] {
    PieceWriter writer(archive_, name);
    return source_->CopyRows(saved, at, &writer, [this] { return ended_.cancelled(); });
  });
  track->job_round = round_;
}

absl::Status Tracks::Finish(Track* track, absl::StatusOr<Saved> result) {
  SavedCollection& saved = *track->saved;
  track->last_job = result.status();
  track->failed_jobs = MayPass(result.status()) ? 0 : track->failed_jobs + 1;
  track->subscribed = track->recorder != nullptr && track->recorder->is_subscribed();
  if (!result.ok() || !(track->subscribed || KeepsRecorder(saved))) track->recorder.reset();
  if (!result.ok()) return absl::OkStatus();
  CHECK_EQ(result->piece.after(), saved.complete_to()) << "the pieces of a collection have no gap";
  saved.set_complete_to(result->piece.to());
  saved.set_revision(result->revision);
  if (saved.version() != 0) source_->NoteHoles(saved, result->holes);
  saved.mutable_holes()->Assign(result->holes.begin(), result->holes.end());
  if (saved.version() == 0) {
    saved.set_version(saved.complete_to());
    source_->options().on_note(absl::StrCat("the collection '", saved.collection().name(),
                                            "' is saved from restore point ",
                                            CheckpointText(saved.version())));
  }
  return journal_->Append(std::move(result->piece));
}

absl::Status Tracks::CollectJobs(std::chrono::milliseconds wait) {
  const auto until = std::chrono::steady_clock::now() + wait;
  for (auto& [id, track] : tracks_) {
    if (track.job.valid() && track.job_round == round_) track.job.wait_until(until);
    if (!IsReady(track.job)) continue;
    if (absl::Status status = Finish(&track, track.job.get()); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Tracks::Track*>> Tracks::Reconcile(uint64_t until, bool was_denied) {
  std::set<std::string> closed;
  absl::StatusOr<Source::Collections> listed = source_->ListChosen(&closed);
  if (!listed.ok()) return listed.status();
  if (absl::Status same = CheckListed(*listed); !same.ok()) return same;
  source_->NoteClosures(std::move(closed), listed_at_, manifest_);
  // A collection that the list lacks may have existed at any version before this round. If no range
  // has accepted `until`, it may come from a wrong clock.
  const uint64_t gone_after =
      std::max({listed_at_ + 1, closed_at_, std::min(until, LocalVersion())}) - 1;
  if (absl::Status noted = NoteUnseen(gone_after); !noted.ok()) return noted;
  // It may also have existed until the list was read, which can be long after the poll.
  const auto delay =
      std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - polled_at_);
  const uint64_t hidden_until =
      std::max(gone_after, std::min(until + VersionAtMs(delay.count()), LocalVersion()));
  is_list_open_ = !EndSwapped(*listed, hidden_until);
  if (is_list_open_) return std::vector<Track*>();
  for (auto next = tracks_.begin(); next != tracks_.end();) {
    const auto track = next++;
    // Any grant puts a collection on the list, also one that does not let the user read it.
    if (was_denied && MayHaveLostSight(Exists(track->second.saved->collection()).status()))
      listed->erase(track->first);
    if (listed->contains(track->first)) continue;
    const absl::StatusOr<bool> ended = EndIfDropped(&track->second);
    if (!ended.ok()) return ended.status();
    if (!*ended) continue;
    track->second.saved->set_hidden_until(hidden_until);
    tracks_.erase(track);
  }
  for (SavedCollection& saved : *manifest_->mutable_collections()) {
    if (!IsHidden(saved)) continue;
    const absl::StatusOr<bool> exists = Exists(saved.collection());
    if (!exists.ok()) {
      // A swap may have given the collection a name that the user may read.
      std::erase_if(*listed, [&saved](const auto& one) {
        return one.second.name() == saved.collection().name();
      });
      continue;
    }
    saved.set_interrupted(*exists);
    saved.set_dropped(!saved.interrupted());
    saved.set_hidden_until(hidden_until);
  }
  std::vector<Track*> added;
  for (const auto& [id, collection] : *listed) {
    const auto found = tracks_.find(id);
    if (found == tracks_.end()) {
      added.push_back(Join(collection));
      continue;
    }
    NoteCollection(collection, manifest_->first_mark(), gone_after, found->second.saved);
    const absl::StatusOr<bool> anew = Judge(&found->second);
    if (!anew.ok()) return anew.status();
    if (*anew) added.push_back(&found->second);
  }
  return added;
}

bool Tracks::EndSwapped(const Source::Collections& listed, uint64_t hidden_until) {
  std::set<std::string> names;  // These have got other data, or at least another history.
  for (const auto& [id, collection] : listed) {
    if (collection.fence() == 0) continue;
    const auto track = tracks_.find(id);
    const bool is_known = track == tracks_.end()
                              ? std::ranges::any_of(manifest_->collections(),
                                                    [&collection = collection](const auto& saved) {
                                                      return IsHiddenAs(saved, collection);
                                                    })
                              : track->second.saved->collection().fence() == collection.fence();
    if (!is_known) names.insert(collection.name());
  }
  // [T-97] A new copy of the idempotency keys lacks the answers from before the swap.
  if (!names.empty()) names.insert(std::string(api::kIdempotencyCollection));
  bool has_job = false;
  for (auto& [id, track] : tracks_) {
    const auto found = listed.find(id);
    track.awaits_end =
        names.contains(track.saved->collection().name()) ||
        (found != listed.end() && found->second.fence() != track.saved->collection().fence());
    has_job |= track.awaits_end && track.job.valid();
  }
  if (has_job) return false;
  std::erase_if(tracks_, [&](const auto& one) {
    if (!one.second.awaits_end) return false;
    SavedCollection& saved = *one.second.saved;
    const std::string& name = saved.collection().name();
    saved.set_interrupted(std::ranges::any_of(
        listed, [&name](const auto& other) { return other.second.name() == name; }));
    saved.set_dropped(!saved.interrupted());
    if (saved.dropped()) saved.set_hidden_until(hidden_until);
    source_->options().on_note(absl::StrCat(
        "after a swap, the collection '", name, saved.dropped() ? "' is gone" : "' is copied anew",
        "; its earlier data can be restored up to restore point ", CheckpointText(ReachOf(saved))));
    return true;
  });
  return true;
}

Tracks::Track* Tracks::Join(const type::v1::Collection& collection) {
  const auto& all = manifest_->collections();
  const auto before = std::find_if(all.rbegin(), all.rend(), [&](const SavedCollection& saved) {
    return saved.collection().name() == collection.name();
  });
  const bool was_swapped = collection.fence() != 0;
  // No restore point lies between the two, because the name had data that the backup lacks.
  if (before != all.rend() && before->interrupted() && !before->dropped() &&
      (was_swapped || collection.name() == api::kIdempotencyCollection))
    return Add(collection, ReachOf(*before), 0);
  const uint64_t created = was_swapped ? 0 : collection.created_version();
  return Add(collection, std::max(listed_at_ + 1, created) - 1, created);
}

absl::Status Tracks::NoteUnseen(uint64_t until) {
  for (archive::v1::Pause& pause : *manifest_->mutable_pauses()) {
    if (pause.until() == 0 && pause.after() < listed_at_) pause.set_until(until);
  }
  const ListedIds ids = source_->listed_ids();
  if (ids.HasGapSince(*manifest_)) {
    const absl::StatusOr<bool> sees_all = source_->SeesAll();
    if (!sees_all.ok()) return sees_all.status();
    // The collection may also have lived between the poll and a list that came late.
    const bool is_late = std::chrono::steady_clock::now() > polled_at_ + kListDelayMax;
    // For other users, each collection of another tenant looks like a gap.
    if (*sees_all || listed_at_ == resumed_at_ || until > listed_at_ + VersionAtMs(kListGapMsMax))
      NotePause(listed_at_, is_late ? 0 : until, *sees_all, manifest_);
  }
  ids.NoteIn(manifest_);
  return absl::OkStatus();
}

// A backup that names neither its cluster nor its history has only this check. A lost range
// answers nobody, so only the list tells of that too [T-105].
absl::Status Tracks::CheckListed(const Source::Collections& listed) const {
  for (const SavedCollection& saved : manifest_->collections()) {
    if (!HasEnded(saved)) {
      if (absl::Status whole = source_->CheckNoLoss(saved.collection()); !whole.ok()) return whole;
    }
    const auto found = listed.find(saved.collection().id());
    if (found == listed.end() || found->second.fence() > saved.collection().fence()) continue;
    const bool same = found->second.name() == saved.collection().name() &&
                      found->second.type() == saved.collection().type();
    if (same && (!saved.dropped() || IsHidden(saved))) continue;
    return absl::OutOfRangeError(absl::StrCat(
        "the history of the backup is gone: the collection '", saved.collection().name(),
        same ? "' is back after its drop" : "' has another name or type",
        ", so the cluster was put back or recovered, or another one answers; check --endpoints"));
  }
  return absl::OkStatus();
}

bool Tracks::MayHaveLostSight(const absl::Status& status) const {
  return absl::IsPermissionDenied(status) && source_->options().window_ms != 0 &&
         manifest_->names().empty();
}

absl::StatusOr<bool> Tracks::Exists(const type::v1::Collection& collection) const {
  const auto named = source_->List({collection.name()});
  if (!named.ok()) return named.status();
  if (!named->contains(collection.id())) return false;
  const auto polled = source_->Poll({CursorOf(collection, 0)}, 0, std::chrono::milliseconds(1),
                                    [](auto...) { return absl::OkStatus(); });
  if (!polled.ok()) return polled.status();
  return true;
}

absl::StatusOr<bool> Tracks::EndIfDropped(Track* track) {
  if (track->job.valid()) return false;
  SavedCollection& saved = *track->saved;
  // The list also lacks a collection that the user may no longer see. Asking by name tells.
  const absl::StatusOr<bool> exists = Exists(saved.collection());
  if (MayHaveLostSight(exists.status())) {
    // It counts as dropped, but may come back.
    saved.set_dropped(true);
    saved.set_interrupted(true);
    source_->options().on_note(
        absl::StrCat("the collection '", saved.collection().name(),
                     "' is not saved any more: ", exists.status().message()));
    return true;
  }
  if (!exists.ok()) return exists.status();
  if (*exists) return false;
  saved.set_dropped(true);
  source_->options().on_note(absl::StrCat("the collection '", saved.collection().name(),
                                          "' was dropped; it can be restored up to restore point ",
                                          CheckpointText(ReachOf(saved))));
  return true;
}

absl::StatusOr<bool> Tracks::Judge(Track* track) {
  // The first error of a job may come from a drop or a recovery, which the next poll shows.
  const absl::Status& error =
      track->polled.ok() && track->failed_jobs > 1 ? track->last_job : track->polled;
  if (MayPass(error)) return false;
  SavedCollection& saved = *track->saved;
  const bool is_new = saved.absent_at() != 0 && saved.complete_to() == saved.version() &&
                      (!track->follows_on || track->polled.ok());
  // [E-18] A load leaves no changes, but it only happens to a keyspace that was never written.
  const bool was_loaded = IsKeyspace(saved) && saved.revision() <= 1 && track->polled.ok();
  const bool may_have_gap =
      source_->options().window_ms != 0 || is_new || was_loaded || IsOfSwap(error);
  if (!absl::IsOutOfRange(error) || !may_have_gap) return error;
  if (track->job.valid()) return false;
  if (!is_new) {
    source_->options().on_note(absl::StrCat(
        "the collection '", saved.collection().name(),
        "' is copied anew, and has no restore points from ", CheckpointText(ReachOf(saved)),
        " until then: ", was_loaded ? "a restore or an import has filled it" : error.message()));
  }
  saved.set_interrupted(true);
  Add(saved.collection(), ReachOf(saved), 0);
  return true;
}

Tracks::Track* Tracks::Add(const type::v1::Collection& collection, uint64_t absent_at,
                           uint64_t empty_at) {
  Track& track = tracks_[collection.id()] = Track();
  track.saved = manifest_->add_collections();
  track.saved->set_number(manifest_->next_number());
  manifest_->set_next_number(manifest_->next_number() + 1);
  *track.saved->mutable_collection() = collection;
  track.saved->set_absent_at(absent_at);
  track.saved->set_version(empty_at);
  track.saved->set_complete_to(empty_at);
  return &track;
}

}  // namespace rasputin::client::backup
