// Turns the rows or some changes of one collection into a piece.
//
// A large piece goes to files of its own while it grows, so the writer holds one file, beside
// those under way that the archive permits. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_PIECE_WRITER_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_PIECE_WRITER_H_

#include <cstdint>
#include <deque>
#include <future>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/file_name.h"
#include "client/cli/archive/record.h"

namespace rasputin::client::backup {

// A file ends with the record or piece that brings its content to this size.
inline constexpr uint64_t kFileBytes = 4 << 20;

class PieceWriter {
 public:
  // The archive must outlive the writer.
  PieceWriter(Archive* archive, const FileName& name) : archive_(archive), name_(name) {}
  // Removes the files of a piece that was not finished.
  ~PieceWriter();

  // After an error, the piece cannot be finished.
  absl::Status Add(const Record& record);
  // Waits for the files. See Piece for the arguments.
  absl::StatusOr<Piece> Finish(uint64_t number, uint64_t after, uint64_t to);

 private:
  void BeginFile();
  void AwaitFiles(size_t left);

  Archive* const archive_;
  const FileName name_;
  Piece piece_;
  std::deque<std::future<absl::Status>> under_way_;
  absl::Status status_;
};

// Writes `content` as the next file of a run.
absl::Status AppendFile(Archive* archive, const google::protobuf::MessageLite& content,
                        archive::v1::Run* run);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_PIECE_WRITER_H_
