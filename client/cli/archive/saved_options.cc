// See saved_options.h.

#include "client/cli/archive/saved_options.h"

#include <cstdint>

#include "google/protobuf/util/message_differencer.h"

namespace rasputin::client::backup {
namespace {

// A script that changes an option all day must not fill the manifest.
constexpr int kEarlierOptionsMax = 100;

}  // namespace

void NoteCollection(const type::v1::Collection& collection, uint64_t first_checkpoint,
                    uint64_t until, SavedCollection* saved) {
  auto& all = *saved->mutable_earlier_options();
  const type::v1::CollectionOptions& before = saved->collection().options();
  if (!google::protobuf::util::MessageDifferencer::Equivalent(before, collection.options())) {
    archive::v1::EarlierOptions& earlier = *all.Add();
    earlier.set_until(until);
    *earlier.mutable_options() = before;
  }
  while (all.size() > kEarlierOptionsMax || (!all.empty() && all[0].until() < first_checkpoint))
    all.DeleteSubrange(0, 1);
  *saved->mutable_collection() = collection;
}

const type::v1::CollectionOptions& OptionsAt(const SavedCollection& saved, uint64_t checkpoint) {
  for (const archive::v1::EarlierOptions& earlier : saved.earlier_options()) {
    if (checkpoint <= earlier.until()) return earlier.options();
  }
  return saved.collection().options();
}

}  // namespace rasputin::client::backup
