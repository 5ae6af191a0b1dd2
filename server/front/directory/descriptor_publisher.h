// Keeps the directory up to date for the ranges that this store leads.
//
// A leader writes its range's descriptor to the meta range whenever it changes. A new leader writes
// it too, because the previous one may have crashed before it could. Writes are idempotent (the
// higher generation wins) and are repeated until they succeed. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_DESCRIPTOR_PUBLISHER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_DESCRIPTOR_PUBLISHER_H_

#include <cstdint>
#include <map>
#include <set>

#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class DescriptorPublisher : public FrontPart {
 public:
  DescriptorPublisher(PartList* parts, StoreId self, StorePort* store, MetaClient* meta);

  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) override;
  void OnLeader(RangeId range, StoreId leader) override;
  void OnRemoved(RangeId range) override;

 private:
  struct Generations {
    uint64_t current = 0;
    uint64_t published = 0;  // This is 0 until this store has published the range.
  };

  Task<> Publish();
  // Reads pending descriptors from the store, so that the publisher need not keep copies.
  storage::v1::MetaCommand NextWrite();
  Task<> NoteIfAbsorbed(RangeId range);

  const StoreId self_;
  StorePort* const store_;
  MetaClient* const meta_;
  std::map<uint64_t, Generations> local_;  // Holds all ranges of this store, by id.
  std::set<uint64_t> pending_;             // The ids of the ranges to be published.
  Condition pending_grew_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_DESCRIPTOR_PUBLISHER_H_
