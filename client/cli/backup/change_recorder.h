// Saves the changes of one collection, one piece after the other.
//
// It subscribes only if a poll has not brought the changes, and keeps the subscription while the
// collection is busy. After an error the recorder must be replaced. It is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_CHANGE_RECORDER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_CHANGE_RECORDER_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/cli/archive/piece_writer.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/sample_journal.h"
#include "client/cli/backup/source.h"
#include "client/reader.h"

namespace rasputin::client::backup {

class ChangeRecorder {
 public:
  using Changes = change::v1::SubscribeResponse;

  // Continues `saved`. The pointers must outlive the recorder.
  ChangeRecorder(Source* source, const SavedCollection& saved, const Cancellation* ended);

  // Saves the changes up to `to`, or a part of a long backlog. `polled` has them all, if it is set.
  // `journal_changed` is that of the poll which has closed `to`.
  absl::StatusOr<Saved> Save(uint64_t to, std::optional<Changes> polled, bool journal_changed,
                             PieceWriter* writer);

  // Passes over versions at which nothing has changed.
  void SkipTo(uint64_t version);

  bool is_subscribed() const { return stream_ != nullptr; }
  void Unsubscribe();

 private:
  // These go on where an error has stopped them. The first may lower `to`.
  absl::Status SaveChanges(uint64_t* to, const AddRecord& add);
  absl::Status Receive();
  absl::StatusOr<bool> Subscribe(Changes* first);

  Source* const source_;
  const uint64_t number_;
  const type::v1::Collection collection_;
  const Cancellation* const ended_;
  std::unique_ptr<ItemCopier> copier_;  // It is null for keys and values.
  SampleJournalSaver journal_;
  Holes holes_;
  uint64_t saved_to_;
  std::unique_ptr<Reader<Changes>> stream_;
  Changes received_;  // The stream goes on behind its `complete_to`.
  int next_ = 0;      // The first of those changes that is not saved.
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_CHANGE_RECORDER_H_
