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

#include "server/front/directory/directory_copy.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class DirectoryFollower {
 public:
  DirectoryFollower(const FrontOptions& options, MetaClient* meta, Dispatcher* dispatcher,
                    client::Router* router, const FrontCounters* counters);

  // Starts a read if one is due, and returns whether it did.
  bool Run(const ClockReading& now);
  bool HasWork() const { return due_ && !busy_; }

  // While clients subscribe to the copy, the feed is read every period.
  void OnSubscriberCount(size_t count) { subscribers_ = count; }
  // Makes a read due now, unless the follower is turned off.
  void ReadSoon() { due_ |= period_ > Duration::zero(); }
  DirectoryCopy* copy() { return &copy_; }
  // Returns whether the first attempt to read the whole directory has ended, well or not.
  bool has_tried() const { return has_tried_; }

 private:
  void Read(const ClockReading& now);
  void OnRead(const ClockReading& now, bool succeeded, const storage::v1::MetaQueryResult& result);
  // These steps reload the whole directory: ranges, then stores, then collections.
  void ReadRangesFrom(const ClockReading& now, const std::string& from);
  void CollectRanges(const storage::v1::MetaQueryResult& page);
  void ReadStores(const ClockReading& now);
  void ReadCollections(const ClockReading& now);
  // Discards a partial reload, so that the next read starts from the beginning.
  void AbortReload(const ClockReading& now);
  void ScheduleRead(const ClockReading& now, bool changed);

  const Duration period_;
  const uint64_t seed_;
  const bool serves_keyspaces_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
  const FrontCounters* const counters_;
  DirectoryCopy copy_;
  size_t subscribers_ = 0;
  DirectoryCopy::Ranges reloaded_;  // Collects the ranges during a reload.
  uint64_t feed_position_ = 0;      // The position in the feed. It is 0 before the first read.
  bool due_ = false;
  bool busy_ = false;
  bool has_tried_ = false;
  Duration wait_;
  uint64_t reads_ = 0;
  uint64_t stale_routes_seen_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_DIRECTORY_FOLLOWER_H_
