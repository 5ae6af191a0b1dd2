// See publisher.h.

#include "client/cli/archive/publisher.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "client/cli/storage/vacancy.h"
#include "glog/logging.h"

namespace rasputin::client::backup {
namespace {

// A reader needs no more commits than these, beside a whole one.
constexpr uint64_t kPatchesMax = 100;
constexpr std::chrono::seconds kCopyPause{60};
constexpr std::chrono::seconds kSignTick{1};

using SignOfLife = absl::StatusOr<std::optional<std::string>>;

SignOfLife LookForCommits(Archive* archive) {
  absl::StatusOr<std::vector<std::string>> names;
  const absl::Status listed =
      archive->Insist([&] { return (names = ListNumbered(archive->storage(), 1)).status(); });
  if (!listed.ok()) return listed;
  if (names->empty()) return std::optional<std::string>();
  const absl::StatusOr<Commit> last = ReadCommit(archive, names->back());
  if (!last.ok() && !absl::IsDataLoss(last.status())) return last.status();
  const std::string scope = archive->storage()->LockScope();
  if (last.ok() && (last->ended() || (!scope.empty() && last->lock_scope() == scope)))
    return std::optional<std::string>();
  return std::optional(names->back());
}

absl::Status UnlistedError(const storage::Storage& place) {
  return absl::FailedPreconditionError(absl::Utf8SafeCEscape(place.location()) +
                                       " does not list the files that were just written; see "
                                       "that nothing removes them, and run the command again");
}

}  // namespace

absl::Status AwaitVacantPlace(Archive* archive) {
  if (absl::Status locked = archive->Lock(); !locked.ok()) return locked;
  return storage::AwaitVacancy(
      archive->storage()->location(), [archive] { return LookForCommits(archive); },
      archive->should_stop());
}

Publisher::Publisher(Archive* archive, const Index& found)
    : archive_(archive),
      number_(found.last_number),
      signs_("backup-sign", kSignTick, [this] { GiveSign(); }) {}

absl::Status Publisher::Begin() {
  const std::lock_guard<std::mutex> lock(mutex_);
  CHECK(stage_ == Stage::kNew);
  if (absl::Status claimed = Claim(); !claimed.ok()) return claimed;
  Prepare("", /*whole=*/true, /*ends=*/false);
  return archive_->Insist([this] { return SendPrepared(); });
}

absl::Status Publisher::Claim() {
  storage::Storage* const place = archive_->storage();
  for (uint64_t number = number_ + 1; stage_ == Stage::kNew; ++number) {
    const std::string name = NameOfClaim(number, writer_);
    absl::StatusOr<std::vector<std::string>> names;
    absl::Status status =
        archive_->Swap(name, std::nullopt, Codec().Encode(name, NewCommit().SerializeAsString()));
    if (status.ok())
      status = archive_->Insist([&] { return (names = ListNumbered(place, number)).status(); });
    if (!status.ok()) return status;
    if (names->empty()) return UnlistedError(*place);
    if (names->back() != name || names->front() == NameOfCommit(number))
      return TakenOverError(*archive_);
    if (names->size() == 1) {
      number_ = number;
      stage_ = Stage::kClaimed;
    } else {
      // Of writers that begin together, the last in the list tries again. It first gives the others
      // time to commit, since one of them may have seen no rival.
      std::this_thread::sleep_for(kSignTick);
    }
  }
  return absl::OkStatus();
}

bool Publisher::IsWholeDue() const { return patches_left_ == 0 || Clock::now() >= next_copy_; }

absl::Status Publisher::Publish(const Manifest& manifest) {
  absl::StatusOr<std::string> content = SerializeManifest(manifest);
  if (!content.ok()) return content.status();
  const std::lock_guard<std::mutex> lock(mutex_);
  CHECK(stage_ != Stage::kEnded);
  const auto send = [this] { return SendPrepared(); };
  absl::Status status = Claim();
  if (status.ok()) status = archive_->Insist(send);
  if (!status.ok()) return status;

  const bool copies = Clock::now() >= next_copy_;
  Prepare(*std::move(content), copies || patches_left_ == 0, /*ends=*/false);
  is_copied_ = false;
  status = archive_->Insist(send);
  if (!status.ok() || !copies) return status;
  status = archive_->Insist([this] { return WriteCopy(); });
  next_copy_ = Clock::now() + kCopyPause;
  return status;
}

absl::Status Publisher::End() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (std::exchange(stage_, Stage::kEnded) != Stage::kCommitting || !unsent_.empty())
    return absl::CancelledError();
  if (Manifest last; last.ParseFromString(content_) && last.is_followed()) {
    last.clear_is_followed();
    content_ = last.SerializeAsString();
    is_copied_ = false;
  }
  Prepare(content_, /*whole=*/true, /*ends=*/true);
  absl::Status status = SendPrepared();
  if (status.ok()) status = WriteCopy();
  if (status.ok()) RemoveCommitsBelow(number_);
  return status;
}

void Publisher::GiveSign() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (stage_ != Stage::kCommitting || Clock::now() + kSignTick < sent_at_ + storage::kSignPauseMax)
    return;
  if (unsent_.empty()) Prepare(content_, patches_left_ == 0, /*ends=*/false);
  SendPrepared().IgnoreError();  // The next Publish meets a lasting fault.
}

Commit Publisher::NewCommit() const {
  Commit commit;
  commit.set_format(kBackupFormat);
  commit.set_key(archive_->codec().Fingerprint());
  commit.set_writer(writer_);
  commit.set_lock_scope(archive_->storage()->LockScope());
  return commit;
}

void Publisher::Prepare(std::string content, bool whole, bool ends) {
  CHECK(stage_ != Stage::kNew && unsent_.empty()) << "[T-94] the number before is confirmed";
  stage_ = ends ? Stage::kEnded : Stage::kCommitting;
  const std::string name = NameOfCommit(++number_);
  Commit commit = NewCommit();
  commit.set_ended(ends);
  if (!content.empty()) {
    commit.set_kind(whole ? Commit::KIND_WHOLE : Commit::KIND_PATCH);
    commit.set_body(archive_->codec().Encode(name, whole ? content : MakePatch(content_, content)));
  }
  unsent_ = Codec().Encode(name, commit.SerializeAsString());
  content_ = std::move(content);
  patches_left_ = whole ? kPatchesMax : patches_left_ - 1;
  // Readers may still be on their way from the whole commit before.
  if (whole) needless_below_ = std::exchange(last_whole_, number_);
}

absl::Status Publisher::SendPrepared() {
  if (unsent_.empty()) return absl::OkStatus();
  storage::Storage* const place = archive_->storage();
  absl::Status status = place->Swap(NameOfCommit(number_), std::nullopt, unsent_);
  if (!status.ok()) return absl::IsAlreadyExists(status) ? TakenOverError(*archive_) : status;
  const absl::StatusOr<std::vector<std::string>> names = ListNumbered(place, number_ - 1);
  if (!names.ok()) return names.status();
  // A claim sorts behind the commit of its number.
  if (!names->empty() && names->back() > NameOfCommit(number_)) return TakenOverError(*archive_);
  if (names->size() < 2 || names->back() != NameOfCommit(number_)) return UnlistedError(*place);
  unsent_.clear();
  sent_at_ = Clock::now();
  if (needless_below_ != 0) RemoveCommitsBelow(std::exchange(needless_below_, 0));
  return absl::OkStatus();
}

// A paused writer may put an older copy here, which readers pass over.
absl::Status Publisher::WriteCopy() {
  if (is_copied_) return absl::OkStatus();
  storage::Storage* const place = archive_->storage();
  const absl::StatusOr<std::string> old = place->Read(kManifestName, 0, storage::kFileBytesMax);
  if (!old.ok() && !absl::IsNotFound(old.status())) return old.status();
  absl::Status status = place->Swap(kManifestName, old.ok() ? std::optional(*old) : std::nullopt,
                                    EncodeManifest(content_, archive_->codec()));
  is_copied_ = status.ok();
  return absl::IsAlreadyExists(status)
             ? absl::UnavailableError("MANIFEST has changed meanwhile; try again")
             : status;
}

// They only take space, and the next whole commit tries again.
void Publisher::RemoveCommitsBelow(uint64_t number) {
  absl::StatusOr<std::vector<std::string>> names = archive_->storage()->List(kCommitPrefix);
  if (!names.ok()) return;
  names->erase(std::lower_bound(names->begin(), names->end(), NameOfCommit(number)), names->end());
  archive_->storage()->Remove(*names).IgnoreError();
}

}  // namespace rasputin::client::backup
