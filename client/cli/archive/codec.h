// Compresses the content of a file with zstd, and protects it with a checksum or with AES-256-GCM.
//
// The result is bound to a context, such as the file's name, so that no other file passes for it.
// README.md has the format. The class is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_CODEC_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_CODEC_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::backup {

// No content is larger, so that a damaged length cannot cost more memory.
inline constexpr uint64_t kContentBytesMax = 63 << 20;

class Codec {
 public:
  // This one does not encrypt.
  Codec() = default;
  // Takes the content of a key file. An unfit one gives INVALID_ARGUMENT.
  static absl::StatusOr<Codec> WithKey(absl::string_view file);
  static absl::StatusOr<Codec> WithKeyFile(const std::string& path);

  bool encrypts() const { return !key_.empty(); }
  // Returns a word that tells keys apart and reveals nothing of them, or "none".
  std::string Fingerprint() const;
  // Fails unless the key file has this fingerprint, as it is or as an editor may have found it. In
  // the second case the codec changes, so no other thread may use it before one call has succeeded.
  absl::Status Adopt(const std::string& fingerprint);

  std::string Encode(absl::string_view context, absl::string_view content) const;
  // Returns nullopt unless Encode has made these bytes, with this key and context.
  std::optional<std::string> Decode(absl::string_view context, std::string bytes) const;

 private:
  std::string key_;
  std::string key_file_;
};

// Compresses `after` with `before` as its prefix, so that the result has little but the difference.
std::string MakePatch(absl::string_view before, absl::string_view after);
// Returns nullopt unless the result is what MakePatch has got.
std::optional<std::string> ApplyPatch(absl::string_view before, absl::string_view patch);

// Returns bytes that nobody can predict.
std::string RandomBytes(size_t count);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_CODEC_H_
