// Implements piece_joiner.h.

#include "consensus/wire/piece_joiner.h"

#include <iterator>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace rasputin::consensus::wire {
namespace {

// An unfinished element counts this much more, so that many tiny ones are bounded too.
constexpr size_t kUnfinishedOverheadBytes = 256;

template <typename Element>
void MoveToFront(std::vector<Element>* from, std::vector<Element>* to) {
  to->insert(to->begin(), std::make_move_iterator(from->begin()),
             std::make_move_iterator(from->end()));
}

}  // namespace

absl::StatusOr<std::vector<Transfer>> PieceJoiner::Join(Frame* frame) {
  std::vector<Transfer> advanced;
  if (frame->pieces.empty()) return advanced;
  for (Piece& piece : std::exchange(frame->pieces, {})) {
    const auto [entry, is_new] = unfinished_.try_emplace({piece.cargo, piece.lane});
    bytes_ += piece.data.size() + (is_new ? kUnfinishedOverheadBytes : 0);
    if (bytes_ > kBytesMax) {
      return absl::InvalidArgumentError(absl::StrCat(
          "another store has left ", bytes_, " bytes unfinished; the limit is ", kBytesMax));
    }
    entry->second.Append(std::move(piece.data));
    advanced.push_back({RangeId(piece.lane), piece.cargo, /*is_incoming=*/true});
    if (!piece.last) continue;
    bytes_ -= entry->second.size() + kUnfinishedOverheadBytes;
    absl::StatusOr<Frame> joined = DecodeFrame(entry->second);
    unfinished_.erase(entry);
    if (!joined.ok()) return joined.status();
    MoveToFront(&joined->messages, &frame->messages);
    MoveToFront(&joined->requests, &frame->requests);
    MoveToFront(&joined->replies, &frame->replies);
  }
  return advanced;
}

}  // namespace rasputin::consensus::wire
