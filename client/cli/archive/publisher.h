// Publishes the manifests of one command, in the same way in a folder and in a bucket [T-94].
//
// It writes a claim and then commits, and goes on only while no other file has the same or a higher
// number. So a writer that was paused cannot undo its successor's work, even on a server without
// conditional writes. After the first commit, a thread repeats the last one as a sign of life.
// Errors are those of archive.h. One thread may call the methods.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_PUBLISHER_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_PUBLISHER_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "client/cli/archive/index.h"
#include "client/cli/archive/threads.h"

namespace rasputin::client::backup {

// Locks the place, and refuses if another command is seen to write there.
absl::Status AwaitVacantPlace(Archive* archive);

class Publisher {
 public:
  // `found` was read after AwaitVacantPlace. The archive must outlive the publisher.
  Publisher(Archive* archive, const Index& found);
  ~Publisher() { End().IgnoreError(); }

  // Takes the place of a backup that has no manifest yet.
  absl::Status Begin();
  // After a success, no file that was listed before the call is a successor's.
  absl::Status Publish(const Manifest& manifest);
  // Returns whether the next manifest is written whole, and so should be small.
  bool IsWholeDue() const;
  // Tells the next command that it need not wait. No manifest is lost if this fails.
  absl::Status End();

 private:
  using Clock = std::chrono::steady_clock;
  enum class Stage : uint8_t { kNew, kClaimed, kCommitting, kEnded };

  // These need `mutex_`. Only the first waits for the end of an outage.
  absl::Status Claim();
  Commit NewCommit() const;
  void Prepare(std::string content, bool whole, bool ends);
  absl::Status SendPrepared();
  absl::Status WriteCopy();
  void RemoveCommitsBelow(uint64_t number);

  void GiveSign();

  Archive* const archive_;
  const std::string writer_ = RandomBytes(8);
  Clock::time_point next_copy_;

  std::mutex mutex_;  // It guards the rest.
  Stage stage_ = Stage::kNew;
  uint64_t number_;        // The last commit or claim has this number.
  std::string unsent_;     // It holds that commit until it is confirmed.
  std::string content_;    // That of its manifest.
  bool is_copied_ = true;  // MANIFEST has the same.
  std::atomic<uint64_t> patches_left_ = 0;
  uint64_t last_whole_ = 0;
  uint64_t needless_below_ = 0;
  Clock::time_point sent_at_;
  Periodic signs_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_PUBLISHER_H_
