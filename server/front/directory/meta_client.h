// The front end's client of the meta range: it looks up ranges and collections, sends commands and
// allocates range ids.
//
// Everything that it reads goes into the route cache. Concurrent lookups of ranges, or of the same
// collection, share one read, so ten thousand new clients cost the meta range as much as one. Each
// caller waits until its own deadline, through several reads if necessary. The location of the meta
// range comes from the bootstrap record and is then learnt like any other.
//
// The class is not responsible for updating the directory (descriptor_publisher.h). It is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_META_CLIENT_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_META_CLIENT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/route/router.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class MetaClient {
 public:
  using Collection = type::v1::Collection;
  using QueryDone = std::function<void(const ClockReading& now, RangeAnswer answer,
                                       storage::v1::MetaQueryResult result)>;
  using CommandDone = std::function<void(const ClockReading& now, RangeAnswer answer,
                                         storage::v1::MetaResult result)>;
  // The last argument of these callbacks is valid if `answer.response.outcome` is kOk.
  using CollectionDone =
      std::function<void(const ClockReading& now, RangeAnswer answer, Collection collection)>;
  using RangeDone = std::function<void(const ClockReading& now, RangeAnswer answer,
                                       range::RangeDescriptor range)>;
  using IdDone = std::function<void(const ClockReading& now, RangeAnswer answer, uint64_t id)>;
  using StoresDone = std::function<void(const ClockReading& now, RangeAnswer answer,
                                        std::vector<type::v1::StoreDescriptor> stores)>;
  using CollectionsDone = std::function<void(const ClockReading& now, RangeAnswer answer,
                                             std::vector<Collection> collections)>;
  struct RangeWalk {
    std::string from;  // The full key at which the walk starts.
    // `deadline` limits the whole walk, and `read_duration` limits each read.
    Instant deadline = Instant::max();
    Duration read_duration = std::chrono::hours(1);
    // Receives each page. If it returns false, the walk ends and `done` is not called.
    std::function<bool(const ClockReading& now, const storage::v1::MetaQueryResult& page)> page;
    // This is called after the last page, or after the first read that fails.
    std::function<void(const ClockReading& now, RangeAnswer answer)> done;
  };

  // Fills the router from the manifest's bootstrap record, and then from `book`, which is newer but
  // may be empty.
  MetaClient(const storage::v1::StoreManifest& manifest, const storage::v1::StoreBook& book,
             Dispatcher* dispatcher, client::Router* router, FrontCounters* counters);

  // Makes one linearizable read of the meta range, and lets the router learn the result.
  void Query(const ClockReading& now, const storage::v1::MetaQuery& query, Instant deadline,
             QueryDone done);
  // Sends one command to the meta range. Set `repeatable` if executing it twice does no harm.
  void Command(const ClockReading& now, const storage::v1::MetaCommand& command, bool repeatable,
               Instant deadline, CommandDone done);

  // These read all stores or all collections, page by page in the order of ids. A row that changes
  // meanwhile appears in either its old or its new state.
  void ReadStores(const ClockReading& now, Instant deadline, StoresDone done);
  void ReadCollections(const ClockReading& now, Instant deadline, CollectionsDone done);
  // Reads the ranges that end after a key, page by page in key order. A range that changes
  // meanwhile may appear in both states.
  void WalkRanges(const ClockReading& now, RangeWalk walk);
  // Returns the full key at which the next page of ranges starts, or "" after the last page.
  static std::string NextKey(const storage::v1::MetaQueryResult& page);

  // Lets the router learn the ranges, stores and collections of a result.
  void Learn(const storage::v1::MetaQueryResult& result);
  // Returns the collections that were last read as being created, by id. The router has none of
  // them.
  const std::map<uint64_t, Collection>& unfinished() const { return unfinished_; }

  // Finds a collection in the cache or the meta range. An empty name means `default`. The outcome
  // is kNotFound if it does not exist or is being dropped, and kFailedPrecondition if it is being
  // created. A collection that exists is passed to `done` even then. On a cache hit, `done` is
  // called at once.
  void FindCollection(const ClockReading& now, const std::string& name, Instant deadline,
                      CollectionDone done);
  // Works like FindCollection, but always reads the meta range.
  void ReadCollection(const ClockReading& now, const std::string& name, Instant deadline,
                      CollectionDone done);
  // Finds the range that holds a full key, in the cache or the meta range.
  void FindRange(const ClockReading& now, const std::string& full_key, Instant deadline,
                 RangeDone done);
  // Serves as the Dispatcher::Lookup. It does not repeat a failed read, because the dispatcher
  // retries.
  void LookUpOnce(const ClockReading& now, const std::string& full_key, Dispatcher::Found found);
  // Finds a range in the cache, or by walking the directory. The outcome is kNotFound if there is
  // none.
  void FindRangeById(const ClockReading& now, uint64_t range_id, Instant deadline, RangeDone done);
  // Returns the newest known descriptor of the meta range.
  const range::RangeDescriptor& MetaRange();
  // Allocates a unique range id from a block that this node has taken from the meta range. A
  // range refuses to split off a child whose id is below one that it has absorbed (see
  // range/README.md). So a new block is taken when a range with a higher id is known to have been
  // absorbed.
  void AllocateRangeId(const ClockReading& now, Instant deadline, IdDone done);
  // Reports that a range was absorbed by its left neighbour.
  void OnAbsorbed(RangeId range);
  // Reports that a range has refused the id as too low. The rest of its block is discarded.
  void OnOldRangeId(uint64_t range_id);

 private:
  // `range` is null if the directory names none or the read failed.
  using LookedUp = std::function<void(const ClockReading& now, const RangeAnswer& answer,
                                      const range::RangeDescriptor* range)>;
  struct RangeWaiter {
    std::string full_key;
    Instant deadline;
    LookedUp done;
  };
  struct CollectionWaiter {
    Instant deadline;
    CollectionDone done;
  };

  // Joins the running lookup or starts one. A read that times out is repeated until `deadline`. A
  // read that is refused is reported at once.
  void LookUp(const ClockReading& now, const std::string& full_key, Instant deadline,
              LookedUp done);
  void StartLookup(const ClockReading& now, const std::string& full_key);
  // Joins the running read of this collection, or starts one.
  void ShareRead(const ClockReading& now, const std::string& name, CollectionWaiter caller);
  // Wraps `done` so that it is called exactly once: with the answer, or with an error at the
  // deadline.
  template <typename Value>
  std::function<void(const ClockReading&, RangeAnswer, Value)> WithDeadline(
      const ClockReading& now, Instant deadline,
      std::function<void(const ClockReading&, RangeAnswer, Value)> done);
  template <typename Row>
  void ReadRows(const ClockReading& now, std::vector<Row> read, Instant deadline,
                std::function<void(const ClockReading&, RangeAnswer, std::vector<Row>)> done);
  void ReadNextPage(const ClockReading& now, std::shared_ptr<RangeWalk> walk);
  // Makes sure that the router has a route to the meta range, and remembers the newest one.
  void EnsureMetaRoute();

  range::RangeDescriptor meta_range_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
  FrontCounters* const counters_;
  std::vector<RangeWaiter> range_waiters_;
  bool lookup_under_way_ = false;
  // The callers that wait for each collection, by name.
  std::map<std::string, std::vector<CollectionWaiter>> collection_waiters_;
  std::map<uint64_t, Collection> unfinished_;
  uint64_t next_range_id_ = 0;  // The block is used up when this equals range_ids_end_.
  uint64_t range_ids_end_ = 0;
  uint64_t highest_absorbed_ = 0;  // The highest id of a range that is known to have been absorbed.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_META_CLIENT_H_
