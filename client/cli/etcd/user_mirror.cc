// See user_mirror.h.

#include "client/cli/etcd/user_mirror.h"

#include <fcntl.h>
#include <unistd.h>

#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cli/etcd/local_file.h"

namespace rasputin::client::etcd {

absl::StatusOr<std::vector<keyspace::v1::Users>> ReadUsersOfSnapshot(
    api::etcd::SnapshotReader* reader, Imported* result) {
  std::vector<keyspace::v1::Users> parts;
  const absl::Status status = reader->ReadUsers([&](const keyspace::v1::Users& part) {
    parts.push_back(part);
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  result->users = reader->contents().users;
  result->roles = reader->contents().roles;
  return parts;
}

void NoteUsersLeftOut(const std::optional<EtcdSource::UserCounts>& counts, bool authenticates,
                      const ImportOptions& options, const ImportTarget& target) {
  const std::string sentence = absl::StrCat(
      counts.has_value() ? absl::StrCat(counts->users, " users and ", counts->roles, " roles")
                         : "users and roles",
      " are left out, as --without-users says");
  if (authenticates) return target.NoteLostAuthentication("its " + sentence);
  if (counts.has_value() && counts->users + counts->roles > 0) {
    options.on_note("etcd's " + sentence);
  }
}

absl::Status UserMirror::Read(bool last) {
  const absl::StatusOr<EtcdSource::Authentication> state = source_->ReadAuthentication();
  if (!state.ok()) return state.status();
  result_->source_authenticates = state->enabled;
  const bool wanted = options_->users != UsersWanted::kNo;
  if (read_.has_value() && read_->enabled == state->enabled &&
      (!wanted || (*read_ == *state && (state->revision.has_value() || !last)))) {
    return absl::OkStatus();
  }
  read_ = *state;
  const absl::StatusOr<std::optional<EtcdSource::UserCounts>> counts = source_->CountUsers();
  if (!counts.ok()) return counts.status();
  if (!wanted) {
    NoteUsersLeftOut(*counts, state->enabled, *options_, *target_);
    return absl::OkStatus();
  }
  if (!state->enabled && counts->has_value() && (*counts)->users + (*counts)->roles == 0) {
    result_->users = result_->roles = 0;
    if (has_stored_) unstored_.emplace();
    return absl::OkStatus();
  }
  if (absl::Status room = target_->CheckRoomForUsers(state->enabled); !room.ok()) return room;
  absl::StatusOr<std::vector<keyspace::v1::Users>> parts = Download();
  if (!parts.ok()) return parts.status();
  if (state->enabled && !parts->back().enabled()) {
    target_->NoteLostAuthentication("its snapshot has not; check who may reach the keyspace");
  }
  if (has_stored_ || result_->users + result_->roles > 0) unstored_ = *std::move(parts);
  return absl::OkStatus();
}

absl::Status UserMirror::Store() {
  if (!unstored_.has_value()) return absl::OkStatus();
  has_stored_ = true;
  return target_->ReplaceUsers(*std::exchange(unstored_, std::nullopt));
}

absl::StatusOr<std::vector<keyspace::v1::Users>> UserMirror::Download() {
  LocalFile file(
      absl::StrCat(options_->scratch_folder, "/rasputin-snapshot-", std::random_device()()),
      "; etcd's users come in a snapshot, for which TMPDIR names the folder");
  if (absl::Status status = file.Open(O_RDWR | O_CREAT | O_EXCL); !status.ok()) return status;
  unlink(file.path().c_str());
  const auto show = [&](uint64_t done, uint64_t total) {
    options_->on_progress("bytes of a snapshot read for the users", done, total);
    return options_->should_stop() ? absl::CancelledError("the import was stopped")
                                   : absl::OkStatus();
  };
  const absl::StatusOr<bool> allowed = source_->Download(&file, show);
  if (!allowed.ok()) return allowed.status();
  if (!*allowed) {
    return absl::FailedPreconditionError(
        "etcd gives the passwords of its users only in a snapshot, which this caller may not take; "
        "import as a user with the role root, or leave the users out with --without-users");
  }
  api::etcd::SnapshotReader::Options reading;
  reading.scratch_folder = options_->scratch_folder;
  reading.descriptor = file.descriptor();
  reading.skips_keys = true;
  const auto reader = api::etcd::SnapshotReader::Open("etcd's snapshot", reading);
  if (!reader.ok()) return reader.status();
  return ReadUsersOfSnapshot(reader->get(), result_);
}

}  // namespace rasputin::client::etcd
