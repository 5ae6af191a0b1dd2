// Brings the changes of all collections into the journal, round after round [T-27].
//
// Each living collection has a *track* with a position of its own, so that none waits for another.
// Collections that are created or dropped enter and leave the manifest. The class makes nothing
// durable, and is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_TRACKS_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_TRACKS_H_

#include <chrono>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/cli/archive/journal_writer.h"
#include "client/cli/backup/change_recorder.h"
#include "client/cli/backup/source.h"
#include "client/cli/backup/worker_pool.h"

namespace rasputin::client::backup {

class Tracks {
 public:
  struct Round {
    uint64_t floor = 0;      // No write that was acknowledged before the round is higher.
    uint64_t ranges = 0;     // This many were closed.
    bool found_gap = false;  // No checkpoint is possible before the next round.
    absl::Status failure;    // Some collection has not answered, which may pass.
  };

  // The arguments must outlive the object.
  Tracks(Source* source, Archive* archive, Manifest* manifest, JournalWriter* journal);
  ~Tracks() { ended_.Cancel(); }

  // Closes all collections at `until`, or at the present with 0, and saves their changes. What
  // takes long goes on beside later rounds.
  absl::StatusOr<Round> Advance(uint64_t until);

  // Saves the rows of all collections again, at the version after the last piece, so that no later
  // restore point needs an earlier piece. It must come before the first round.
  void CopyAgain();

  // No piece reaches beyond this version.
  uint64_t closed_at() const { return closed_at_; }
  // The manifest has every collection that existed at this version.
  uint64_t listed_at() const { return listed_at_; }
  // Returns cursors that protect all that is not saved yet.
  Cursors Unsaved() const;

 private:
  struct Track {
    uint64_t position() const { return saved->version() == 0 ? rows_at : saved->complete_to(); }

    SavedCollection* saved = nullptr;
    uint64_t rows_at = 0;                      // Its missing rows are protected at this version.
    std::shared_ptr<ChangeRecorder> recorder;  // A job has it for itself.
    std::future<absl::StatusOr<Saved>> job;
    uint64_t job_round = 0;
    bool follows_on = false;  // It has got its `rows_at` from CopyAgain.
    bool awaits_end = false;  // It gets no further job, because a swap will end it.
    bool subscribed = false;
    bool is_wide = false;  // No poll will bring its changes.
    absl::Status polled;
    absl::Status last_job;
    int failed_jobs = 0;
  };

  absl::StatusOr<uint64_t> Poll(const std::vector<Track*>& tracks, uint64_t until, Round* round);
  // Saves what a poll has found, or starts a job for that.
  absl::Status Start(Track* track, uint64_t until, service::CursorResult* result);
  void StartRows(Track* track, uint64_t floor);
  absl::Status Finish(Track* track, absl::StatusOr<Saved> result);
  absl::Status CollectJobs(std::chrono::milliseconds wait);

  // Compares the tracks with the cluster's list. Returns the new ones. `until` is the version of
  // the round's poll. If that `was_denied`, it finds out for which collections.
  absl::StatusOr<std::vector<Track*>> Reconcile(uint64_t until, bool was_denied);
  // Looks for collections that were created and dropped since the list before, up to `until`.
  absl::Status NoteUnseen(uint64_t until);
  absl::Status CheckListed(const Source::Collections& listed) const;
  // [T-105] Ends the tracks that a swap has outdated, all at once. Returns false while one of them
  // has a job.
  bool EndSwapped(const Source::Collections& listed, uint64_t hidden_until);
  // Adds a listed collection that has no track.
  Track* Join(const type::v1::Collection& collection);
  // A backup with a window goes on without a tenant whose permissions were taken back.
  bool MayHaveLostSight(const absl::Status& status) const;
  // Gives PERMISSION_DENIED if the user may not see the collection, or may not read all its keys.
  absl::StatusOr<bool> Exists(const type::v1::Collection& collection) const;
  // Returns whether the track's collection, which the list lacks, has ended now.
  absl::StatusOr<bool> EndIfDropped(Track* track);
  // Acts on the errors of a collection that exists. Returns whether it begins anew.
  absl::StatusOr<bool> Judge(Track* track);
  Track* Add(const type::v1::Collection& collection, uint64_t absent_at, uint64_t empty_at);

  Source* const source_;
  Archive* const archive_;
  Manifest* const manifest_;
  JournalWriter* const journal_;
  uint64_t round_ = 0;
  std::chrono::steady_clock::time_point polled_at_;  // The round has begun then.
  uint64_t closed_at_;
  uint64_t listed_at_;
  const uint64_t
      resumed_at_;  // The command before has listed up to this version, if there was one.
  bool is_list_open_ = false;  // The manifest does not have all of the last list yet.
  size_t subscriptions_ = 0;
  Cancellation ended_;
  std::map<uint64_t, Track> tracks_;  // The key is the collection's id.
  // Objects and rows have their own threads, because they may take hours.
  WorkerPool slow_workers_;
  WorkerPool workers_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_TRACKS_H_
