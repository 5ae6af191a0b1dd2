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
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/single_flight.h"

namespace rasputin::server {

class ClusterVersion;

class MetaClient : public FrontPart {
 public:
  using Collection = type::v1::Collection;
  using QueryResult = storage::v1::MetaQueryResult;

  // Fills the router from the manifest's bootstrap record, and then from FrontOptions::book, which
  // is newer but may be empty.
  MetaClient(PartList* parts, const FrontOptions* options, StorePort* store,
             FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
             ClusterVersion* version);

  // Makes one linearizable read of the meta range, and lets the router learn the result.
  Task<AnswerOr<QueryResult>> Query(storage::v1::MetaQuery query, Instant deadline);
  // Sends one command to the meta range. Set `repeatable` if executing it twice does no harm.
  Task<AnswerOr<storage::v1::MetaResult>> Command(storage::v1::MetaCommand command, bool repeatable,
                                                  Instant deadline);

  // These read all stores or all collections, page by page in the order of ids. A row that changes
  // meanwhile appears in either its old or its new state.
  Task<AnswerOr<std::vector<type::v1::StoreDescriptor>>> ReadStores(Instant deadline);
  Task<AnswerOr<std::vector<Collection>>> ReadCollections(Instant deadline);
  // Reads one page of the ranges that end after a full key, in key order. A range that changes
  // between two pages may appear in both states.
  Task<AnswerOr<QueryResult>> ReadRanges(std::string from, Instant deadline);
  // Returns the full key at which the next page of ranges starts, or nullopt after the last page.
  static std::optional<std::string> NextKey(const QueryResult& page);

  // Lets the router learn the ranges, stores and collections of a result.
  void Learn(const QueryResult& result);
  // Returns the collections that were last read as being created, by id. The router has none of
  // them.
  const std::map<uint64_t, Collection>& unfinished() const { return unfinished_; }

  // Finds a collection in the cache, without waiting, or in the meta range. An empty name means
  // `default`. The outcome is kNotFound if it does not exist or is being dropped, and
  // kFailedPrecondition if it is being created. A collection that exists is returned even then.
  // A closed one gives kNotLeader, unless it is named NAME@ID [T-92].
  Task<AnswerOr<Collection>> FindCollection(std::string name, Instant deadline);
  // Returns the deadline for the lookups of a client's call. It is the call's own, unless that has
  // none and the directory has lost its majority.
  Instant LookupDeadline(Instant deadline) const;
  // Works like FindCollection, but always reads the meta range.
  Task<AnswerOr<Collection>> ReadCollection(std::string name, Instant deadline);
  // [E-16] Remembers that a keyspace of this name has reached a revision. Returns that, or one
  // above all earlier keyspaces of the name.
  Task<AnswerOr<uint64_t>> RaiseRevision(std::string name, uint64_t revision, Instant deadline);

  // Finds the range that holds a full key, in the cache or the meta range.
  Task<AnswerOr<range::RangeDescriptor>> FindRange(std::string full_key, Instant deadline);
  // Serves as the Dispatcher::Lookup. It does not repeat a failed read, because the dispatcher
  // retries.
  void LookUpOnce(const std::string& full_key, Dispatcher::Found found);
  // Finds a range in the cache, or by walking the directory. The outcome is kNotFound if there is
  // none.
  Task<AnswerOr<range::RangeDescriptor>> FindRangeById(uint64_t range_id, Instant deadline);
  // Returns the newest known descriptor of the meta range.
  const range::RangeDescriptor& MetaRange();
  // Allocates a unique range id from a block that this node has taken from the meta range. A
  // range refuses to split off a child whose id is below one that it has absorbed (see
  // range/README.md). So a new block is taken when a range with a higher id is known to have been
  // absorbed.
  Task<AnswerOr<uint64_t>> AllocateRangeId(Instant deadline);
  // Reports that a range was absorbed by its left neighbour.
  void OnAbsorbed(RangeId range);
  // Reports that a range has refused the id as too low. The rest of its block is discarded.
  void OnOldRangeId(uint64_t range_id);

 private:
  // The result of a read that several callers share.
  template <typename Value>
  struct SharedRead {
    std::string key;
    AnswerOr<Value> answer;
    bool timed_out = false;
  };

  // Joins the running lookup or starts one. With `repeats`, a read that times out is followed by
  // the next. A read that is refused is reported at once.
  Task<AnswerOr<range::RangeDescriptor>> LookUp(std::string full_key, Instant deadline,
                                                bool repeats);
  Task<> LookUpFor(std::string full_key, Dispatcher::Found found);
  Task<SharedRead<QueryResult>> ShareLookup(std::string full_key);
  Task<SharedRead<Collection>> ShareCollection(std::string name);
  template <typename Row>
  Task<AnswerOr<std::vector<Row>>> ReadRows(Instant deadline);
  // Returns a call to the meta range, to which the router then has a route.
  RangeCall NewCall(kv::Operation operation, const google::protobuf::MessageLite& body,
                    Instant deadline);

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  ClusterVersion* const version_;
  range::RangeDescriptor meta_range_;
  SingleFlight<std::monostate, SharedRead<QueryResult>> lookups_{&tasks_};
  SingleFlight<std::string, SharedRead<Collection>> collection_reads_{&tasks_};
  std::map<uint64_t, Collection> unfinished_;
  uint64_t next_range_id_ = 0;  // The block is used up when this equals range_ids_end_.
  uint64_t range_ids_end_ = 0;
  uint64_t highest_absorbed_ = 0;  // The highest id of a range that is known to have been absorbed.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_META_CLIENT_H_
