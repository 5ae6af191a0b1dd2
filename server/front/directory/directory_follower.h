// Keeps this node's copy of the directory and its router up to date by polling the meta range's
// change feed. So the meta range has one reader for each node, however many clients there are.
//
// The feed is read every FrontOptions::directory_period after a change, while clients subscribe,
// while routes turn out to be stale, or if the node has ports for keyspaces. Otherwise the wait
// grows to four periods. With a period of zero the feed is never read, and subscribers receive
// nothing. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_DIRECTORY_FOLLOWER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_DIRECTORY_FOLLOWER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>

#include "server/front/directory/directory_copy.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

// Returns whether the cluster has yet to finish this creation. A restore finishes its own.
bool IsBeingCreated(const type::v1::Collection& collection);

class DirectoryFollower : public FrontPart {
 public:
  DirectoryFollower(PartList* parts, const FrontOptions* options, FrontCounters* counters,
                    api::Router* router, MetaClient* meta);

  // While clients subscribe to the copy, the feed is read every period.
  void OnSubscriberCount(size_t count) { subscribers_ = count; }
  // Makes a read due now, unless the follower is turned off.
  void ReadSoon() { due_.Raise(); }
  DirectoryCopy* copy() { return &copy_; }
  // Returns whether the first attempt to read the whole directory has ended, well or not.
  bool has_tried() const { return has_tried_; }
  // Unlike the router's, these stem from the feed alone, so a recovery can tell the newest.
  storage::v1::KnownCollections ListCollections() const;
  uint64_t collections_change() const { return collections_change_; }
  // Returns the ids of the collections that the feed has shown as being created for 30 s.
  std::set<uint64_t> ListStuckCreations() const;

 private:
  void NoteCollection(const type::v1::Collection& collection);
  Task<> Follow();
  // Reads the feed to its end. Returns true if the last read has brought a change.
  Task<bool> CatchUp();
  // Reads the rest of the whole directory after its first page. Returns false if that fails.
  Task<bool> Reload(storage::v1::MetaQueryResult page);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  MetaClient* const meta_;
  DirectoryCopy copy_;
  std::map<uint64_t, type::v1::Collection> collections_;
  uint64_t collections_change_ = 0;  // No row of `collections_` is older than this position.
  bool has_newer_collections_ = false;
  std::map<uint64_t, Instant> creations_;  // Says since when each is known to be under way.
  Instant read_at_;                        // The last read of the feed has succeeded then.
  Wakeup due_{scheduler_};
  size_t subscribers_ = 0;
  uint64_t feed_position_ = 0;  // The position in the feed. It is 0 before the first read.
  uint64_t reads_ = 0;
  bool has_tried_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_DIRECTORY_FOLLOWER_H_
