// See backup_flags.h.

#include "client/cli/commands/backup/backup_flags.h"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace rasputin::client {
namespace {

constexpr std::chrono::minutes kReaderPatience{5};

}  // namespace

// An empty value, as from a variable that is not set, must not mean all collections.
absl::Status ReadCollectionNames(const CommandLine& line, std::vector<std::string>* names) {
  for (const std::string& list : line.Texts("collection")) {
    if (SplitList(list).empty() || !IsUtf8(list)) {
      return absl::InvalidArgumentError(
          "flag --collection must name collections, like orders,users; leave it out for all");
    }
    for (const std::string& name : SplitList(list))
      names->emplace_back(absl::StripAsciiWhitespace(name));
  }
  std::sort(names->begin(), names->end());
  names->erase(std::unique(names->begin(), names->end()), names->end());
  return absl::OkStatus();
}

void NoteUnderLock(const Context& context, const std::string& sentence) {
  static std::mutex mutex;
  const std::lock_guard<std::mutex> lock(mutex);
  context.Note(sentence);
}

absl::StatusOr<std::unique_ptr<backup::Archive>> OpenArchive(const Context& context,
                                                             backup::Archive::Options options) {
  auto place = storage::Open(context.line.Operand(0));
  if (!place.ok()) return place.status();
  if (context.line.Has("key-file")) {
    const auto codec = backup::Codec::WithKeyFile(context.line.Text("key-file"));
    if (!codec.ok()) return codec.status();
    options.codec = *codec;
  }
  options.on_outage = [&context, also = options.on_outage](const absl::Status& outage) {
    NoteUnderLock(context, outage.ok()
                               ? "the storage answers again"
                               : absl::StrCat("waiting for the storage: ", outage.message()));
    also(outage);
  };
  return std::make_unique<backup::Archive>(*std::move(place), std::move(options));
}

absl::StatusOr<std::unique_ptr<backup::Archive>> OpenForReading(const Context& context) {
  backup::Archive::Options options;
  options.patience = kReaderPatience;
  return OpenArchive(context, options);
}

void SetCheckpointFields(Json* json, const std::string& prefix, uint64_t checkpoint) {
  (*json)[prefix + "mark"] = absl::StrCat(checkpoint);
  (*json)[prefix + "time"] = backup::DateOf(checkpoint);
}

}  // namespace rasputin::client
