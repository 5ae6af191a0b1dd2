// See bit_flips.h.

#include "tests/sim/bit_flips.h"

#include <string>
#include <utility>
#include <variant>

#include "consensus/wire/checksum.h"
#include "kv/format/command.h"

namespace rasputin::sim {

void BitFlips::Flip(absl::Cord* bytes) {
  std::string flat(*bytes);
  char& hit = flat[random_.Below(flat.size())];
  hit = static_cast<char>(hit ^ 1 << random_.Below(8));
  *bytes = std::move(flat);
}

std::optional<absl::Cord> BitFlips::Carry(absl::Cord frame) {
  if (chance_ == 0) return frame;
  frame = consensus::wire::AddChecksum(std::move(frame));
  if (random_.Chance(chance_)) Flip(&frame);
  auto taken = consensus::wire::ChecksumReader().Read(std::move(frame));
  if (!taken.ok()) return std::nullopt;
  return *std::move(taken);
}

bool BitFlips::HitEntries(std::vector<consensus::Message>* messages) {
  if (!random_.Chance(chance_)) return false;
  for (consensus::Message& message : *messages) {
    auto* append = std::get_if<consensus::AppendRequest>(&message.body);
    if (append == nullptr || append->entries.empty()) continue;
    consensus::Entry& entry = append->entries[random_.Below(append->entries.size())];
    if (entry.type != consensus::EntryType::kCommand) continue;
    if (!kv::DecodeCommand(entry.payload).value_or(kv::Command()).has_checksum) continue;
    Flip(&entry.payload);
    return true;
  }
  return false;
}

}  // namespace rasputin::sim
