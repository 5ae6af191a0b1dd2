// See feed_position.h.

#include "server/front/ports/feed_position.h"

#include "absl/strings/escaping.h"
#include "api/checksum/crc32c.h"
#include "api/wire/big_endian.h"
#include "kv/format/wire.h"

namespace rasputin::server {
namespace {

// The text then begins with a letter, so no command line takes it for a flag.
constexpr char kFeedPositionFormat = 1;
constexpr size_t kFeedPositionLettersMax = 128;

}  // namespace

absl::StatusOr<FeedPosition> FeedPosition::Parse(absl::string_view text) {
  FeedPosition position;
  std::string bytes;
  if (text.size() <= kFeedPositionLettersMax && absl::WebSafeBase64Unescape(text, &bytes)) {
    HistoryName& name = position.history;
    absl::string_view numbers = absl::ClippedSubstr(bytes, 1);
    for (uint64_t* number : {&name.cluster, &name.collection, &name.version, &name.epoch.counter,
                             &name.epoch.count, &position.origin, &position.claim}) {
      if (!kv::TakeVarint(&numbers, number)) break;
    }
    if (position.ToString() == text) return position;
  }
  return absl::InvalidArgumentError(
      "the position is malformed: pass the `position` of a subscription's response, whole and "
      "unchanged");
}

std::string FeedPosition::ToString() const {
  std::string bytes(1, kFeedPositionFormat);
  for (const uint64_t number : {history.cluster, history.collection, history.version,
                                history.epoch.counter, history.epoch.count, origin, claim}) {
    kv::AppendVarint(number, &bytes);
  }
  const uint32_t checksum = api::Crc32c(bytes);
  return absl::WebSafeBase64Escape(bytes + api::BigEndian(checksum, sizeof checksum));
}

}  // namespace rasputin::server
