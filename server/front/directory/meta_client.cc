// See meta_client.h.
//
// One lookup serves all callers that queue behind it. Its answer holds up to 100 ranges, so a cold
// start costs a handful of reads instead of one for each request.

#include "server/front/directory/meta_client.h"

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;
using type::v1::Collection;
using type::v1::StoreDescriptor;

namespace {

constexpr uint32_t kLookupRows = 100;
constexpr uint32_t kPageRows = 1000;
constexpr uint32_t kRangeIdBlock = 1000;
constexpr char kDefaultCollection[] = "default";
constexpr size_t kCollectionNameBytesMax = 128;
// A shared read lasts longer than an election. Its callers stop waiting at their own deadlines, and
// those with time left after it share the next read.
constexpr Duration kLookupDuration = std::chrono::seconds(10);
// The longest `retry_after`. A read ends early if its next retry would come after its deadline.
constexpr Duration kRetryAfterMax = std::chrono::seconds(1);

// Returns true if a shared read used up its time. Only such a read is repeated. One that failed
// earlier was refused, and the next would be refused just as quickly.
bool TimedOut(const ClockReading& now, Instant ends, const RangeAnswer& answer) {
  return IsNotExecuted(answer.response.outcome) && now.boot + kRetryAfterMax >= ends;
}

template <typename Message>
absl::Cord Encode(const Message& message) {
  return absl::Cord(message.SerializeAsString());
}

template <typename Message>
Message DecodeAnswer(RangeAnswer* answer) {
  Message message;
  if (answer->response.outcome != Outcome::kOk) return message;
  if (!message.ParseFromString(std::string(answer->response.body))) {
    answer->response.outcome = Outcome::kOutcomeUnknown;
    answer->response.message = "the meta range answered with something that cannot be read";
  }
  return message;
}

const RangeDescriptor* RangeHolding(const storage::v1::MetaQueryResult& result,
                                    const std::string& full_key) {
  for (const auto& range : result.ranges()) {
    if (client::KeyInBounds(full_key, range.start_key(), range.end_key())) return &range;
  }
  return nullptr;
}

// Describes how to query one kind of row that the meta range lists by id.
template <typename Row>
struct RowTraits;

template <>
struct RowTraits<StoreDescriptor> {
  static void Ask(storage::v1::MetaQuery* query) { query->set_stores(true); }
  static const auto& Rows(const storage::v1::MetaQueryResult& result) { return result.stores(); }
  static uint64_t Id(const StoreDescriptor& store) { return store.store_id(); }
};

template <>
struct RowTraits<Collection> {
  static void Ask(storage::v1::MetaQuery* query) { query->set_collections(true); }
  static const auto& Rows(const storage::v1::MetaQueryResult& result) {
    return result.collections();
  }
  static uint64_t Id(const Collection& collection) { return collection.id(); }
};

// Escapes a name that a user gave, so that it is safe to print in a terminal.
std::string PrintableName(const std::string& name) {
  if (name.size() > kCollectionNameBytesMax) {
    return absl::StrCat("with a name of ", name.size(), " bytes; names have at most ",
                        kCollectionNameBytesMax);
  }
  return absl::StrCat("'", absl::CEscape(name), "'");
}

}  // namespace

MetaClient::MetaClient(const storage::v1::StoreManifest& manifest,
                       const storage::v1::StoreBook& book, Dispatcher* dispatcher,
                       client::Router* router, FrontCounters* counters)
    : dispatcher_(dispatcher), router_(router), counters_(counters) {
  const storage::v1::BootstrapRecord& record = manifest.bootstrap();
  for (const auto& range : record.ranges()) {
    if (range.range_id() == client::kMetaRangeId) meta_range_ = range;
    router_->Learn(range);
  }
  CHECK_EQ(meta_range_.range_id(), client::kMetaRangeId) << "the manifest names the meta range";
  for (const auto& store : record.stores()) router_->LearnStore(store);
  for (const auto& collection : record.collections()) router_->LearnCollection(collection);
  for (const auto& keyspace : book.keyspaces()) router_->LearnCollection(keyspace);
  if (book.stores_size() > 0) router_->ReplaceStores({book.stores().begin(), book.stores().end()});
  if (book.meta_range().generation() > meta_range_.generation()) {
    meta_range_ = book.meta_range();
    router_->Learn(meta_range_);
  }
}

void MetaClient::LookUpOnce(const ClockReading& now, const std::string& full_key,
                            Dispatcher::Found found) {
  LookUp(now, full_key, Instant::min(),
         [found = std::move(found)](const ClockReading& when, const RangeAnswer&,
                                    const RangeDescriptor* range) { found(when, range); });
}

void MetaClient::EnsureMetaRoute() {
  const RangeDescriptor* known = router_->Find(client::kMetaRangeId);
  if (known == nullptr) {
    router_->Learn(meta_range_);
  } else if (known->generation() > meta_range_.generation()) {
    meta_range_ = *known;
  }
}

const RangeDescriptor& MetaClient::MetaRange() {
  EnsureMetaRoute();
  return meta_range_;
}

void MetaClient::Query(const ClockReading& now, const storage::v1::MetaQuery& query,
                       Instant deadline, QueryDone done) {
  EnsureMetaRoute();
  ++counters_->directory_reads;
  RangeCall call;
  call.operation = kv::Operation::kMetaRead;
  call.body = Encode(query);
  call.first_key = client::KeyPrefix(client::kMetaCollectionId);
  call.repeatable = true;
  call.deadline = deadline;
  dispatcher_->Send(now, std::move(call),
                    [this, done = std::move(done)](const ClockReading& when, RangeAnswer answer) {
                      auto result = DecodeAnswer<storage::v1::MetaQueryResult>(&answer);
                      Learn(result);
                      done(when, std::move(answer), std::move(result));
                    });
}

void MetaClient::Command(const ClockReading& now, const storage::v1::MetaCommand& command,
                         bool repeatable, Instant deadline, CommandDone done) {
  EnsureMetaRoute();
  RangeCall call;
  call.operation = kv::Operation::kMeta;
  call.body = Encode(command);
  call.first_key = client::KeyPrefix(client::kMetaCollectionId);
  call.mutates = true;
  call.repeatable = repeatable;
  call.deadline = deadline;
  dispatcher_->Send(now, std::move(call),
                    [done = std::move(done)](const ClockReading& when, RangeAnswer answer) {
                      auto result = DecodeAnswer<storage::v1::MetaResult>(&answer);
                      done(when, std::move(answer), std::move(result));
                    });
}

void MetaClient::Learn(const storage::v1::MetaQueryResult& result) {
  for (const uint64_t gone : result.gone_range_ids()) OnAbsorbed(RangeId(gone));
  // A full reload does not say which ranges were absorbed, so the block of ids may be too low.
  if (result.everything()) next_range_id_ = range_ids_end_;
  for (const auto& range : result.ranges()) router_->Learn(range);
  for (const auto& store : result.stores()) router_->LearnStore(store);
  if (result.everything()) unfinished_.clear();
  for (const auto& collection : result.collections()) {
    unfinished_.erase(collection.id());
    if (collection.dropping()) {
      router_->ForgetCollectionById(collection.id());
    } else if (collection.ready()) {
      router_->LearnCollection(collection);
    } else {
      unfinished_[collection.id()] = collection;
    }
  }
}

template <typename Row>
void MetaClient::ReadRows(
    const ClockReading& now, std::vector<Row> read, Instant deadline,
    std::function<void(const ClockReading&, RangeAnswer, std::vector<Row>)> done) {
  storage::v1::MetaQuery query;
  RowTraits<Row>::Ask(&query);
  const uint64_t from = read.empty() ? 0 : RowTraits<Row>::Id(read.back()) + 1;
  query.set_from_id(from);
  query.set_limit(kPageRows);
  Query(now, query, deadline,
        [this, from, read = std::move(read), deadline, done = std::move(done)](
            const ClockReading& when, RangeAnswer answer,
            storage::v1::MetaQueryResult result) mutable {
          if (answer.response.outcome != Outcome::kOk) return done(when, std::move(answer), {});
          // A store of an older version answers with the first page whatever it is asked for.
          bool has_new_rows = false;
          for (const Row& row : RowTraits<Row>::Rows(result)) {
            if (RowTraits<Row>::Id(row) < from) continue;
            read.push_back(row);
            has_new_rows = true;
          }
          if (!result.more() || !has_new_rows)
            return done(when, std::move(answer), std::move(read));
          ReadRows<Row>(when, std::move(read), deadline, std::move(done));
        });
}

void MetaClient::ReadStores(const ClockReading& now, Instant deadline, StoresDone done) {
  ReadRows<StoreDescriptor>(now, {}, deadline, std::move(done));
}

void MetaClient::ReadCollections(const ClockReading& now, Instant deadline, CollectionsDone done) {
  ReadRows<Collection>(now, {}, deadline, std::move(done));
}

std::string MetaClient::NextKey(const storage::v1::MetaQueryResult& page) {
  if (!page.more() || page.ranges_size() == 0) return "";
  return page.ranges(page.ranges_size() - 1).end_key();
}

void MetaClient::WalkRanges(const ClockReading& now, RangeWalk walk) {
  ReadNextPage(now, std::make_shared<RangeWalk>(std::move(walk)));
}

void MetaClient::ReadNextPage(const ClockReading& now, std::shared_ptr<RangeWalk> walk) {
  storage::v1::MetaQuery query;
  query.set_ranges_from(walk->from);
  query.set_limit(kPageRows);
  Query(now, query, std::min(walk->deadline, now.boot + walk->read_duration),
        [this, walk](const ClockReading& when, RangeAnswer answer,
                     storage::v1::MetaQueryResult result) {
          if (answer.response.outcome != Outcome::kOk) return walk->done(when, std::move(answer));
          if (!walk->page(when, result)) return;
          walk->from = NextKey(result);
          if (walk->from.empty()) return walk->done(when, std::move(answer));
          ReadNextPage(when, walk);
        });
}

template <typename Value>
std::function<void(const ClockReading&, RangeAnswer, Value)> MetaClient::WithDeadline(
    const ClockReading& now, Instant deadline,
    std::function<void(const ClockReading&, RangeAnswer, Value)> done) {
  auto waiting = std::make_shared<decltype(done)>(std::move(done));
  const auto answer_once = [waiting](const ClockReading& when, RangeAnswer answer, Value value) {
    if (*waiting == nullptr) return;
    std::exchange(*waiting, nullptr)(when, std::move(answer), std::move(value));
  };
  dispatcher_->After(now, deadline - now.boot, [answer_once](const ClockReading& when) {
    RangeAnswer late;
    late.response.outcome = Outcome::kNotLeader;
    late.response.message =
        "the directory (range 1) did not answer in time: it needs a majority of its stores up and "
        "connected";
    answer_once(when, std::move(late), Value());
  });
  return answer_once;
}

void MetaClient::LookUp(const ClockReading& now, const std::string& full_key, Instant deadline,
                        LookedUp done) {
  range_waiters_.push_back({full_key, deadline, std::move(done)});
  if (!lookup_under_way_) StartLookup(now, full_key);
}

void MetaClient::StartLookup(const ClockReading& now, const std::string& full_key) {
  lookup_under_way_ = true;
  storage::v1::MetaQuery query;
  query.set_ranges_from(full_key);
  query.set_limit(kLookupRows);
  const Instant ends = now.boot + kLookupDuration;
  Query(now, query, ends,
        [this, full_key, ends](const ClockReading& when, RangeAnswer answer,
                               storage::v1::MetaQueryResult result) {
          lookup_under_way_ = false;
          auto waiting = std::exchange(range_waiters_, {});
          for (RangeWaiter& one : waiting) {
            const RangeDescriptor* known = router_->Locate(one.full_key);
            if (known == nullptr) known = RangeHolding(result, one.full_key);
            // Other keys may lie beyond this page, so they get a lookup of their own.
            const bool beyond = one.full_key != full_key && answer.response.outcome == Outcome::kOk;
            const bool again = TimedOut(when, ends, answer) && when.boot < one.deadline;
            if (known == nullptr && (beyond || again)) {
              LookUp(when, one.full_key, one.deadline, std::move(one.done));
              continue;
            }
            if (known == nullptr) {
              one.done(when, answer, nullptr);
            } else {
              const RangeDescriptor copy = *known;
              one.done(when, answer, &copy);
            }
          }
        });
}

void MetaClient::FindCollection(const ClockReading& now, const std::string& name, Instant deadline,
                                CollectionDone done) {
  const std::string wanted = name.empty() ? kDefaultCollection : name;
  if (const Collection* known = router_->FindCollection(wanted); known != nullptr) {
    const Collection copy = *known;
    return done(now, RangeAnswer(), copy);
  }
  ShareRead(now, wanted, {deadline, WithDeadline(now, deadline, std::move(done))});
}

void MetaClient::ShareRead(const ClockReading& now, const std::string& name,
                           CollectionWaiter caller) {
  auto& waiters = collection_waiters_[name];
  waiters.push_back(std::move(caller));
  if (waiters.size() > 1) return;
  const Instant ends = now.boot + kLookupDuration;
  ReadCollection(
      now, name, ends,
      [this, name, ends](const ClockReading& when, RangeAnswer answer, Collection found) {
        auto shared = collection_waiters_.extract(name);
        const bool timed_out = TimedOut(when, ends, answer);
        for (CollectionWaiter& one : shared.mapped()) {
          if (timed_out && when.boot < one.deadline) {
            ShareRead(when, name, std::move(one));
          } else {
            one.done(when, answer, found);
          }
        }
      });
}

void MetaClient::ReadCollection(const ClockReading& now, const std::string& name, Instant deadline,
                                CollectionDone done) {
  const std::string wanted = name.empty() ? kDefaultCollection : name;
  storage::v1::MetaQuery query;
  query.set_collection_name(wanted);
  Query(now, query, deadline,
        [done = std::move(done), shown = PrintableName(wanted)](
            const ClockReading& when, RangeAnswer answer, storage::v1::MetaQueryResult result) {
          Collection collection;
          if (result.collections_size() > 0) collection = result.collections(0);
          if (answer.response.outcome != Outcome::kOk) return done(when, std::move(answer), {});
          if (collection.id() == 0) {
            answer.response.outcome = Outcome::kNotFound;
            answer.response.message = absl::StrCat("there is no collection ", shown);
          } else if (collection.dropping()) {
            answer.response.outcome = Outcome::kNotFound;
            answer.response.message = absl::StrCat("the collection ", shown, " is being dropped");
          } else if (!collection.ready()) {
            answer.response.outcome = Outcome::kFailedPrecondition;
            answer.response.message =
                "the collection is being created: wait, or create it again to finish an "
                "interrupted creation";
          }
          done(when, std::move(answer), std::move(collection));
        });
}

void MetaClient::FindRange(const ClockReading& now, const std::string& full_key, Instant deadline,
                           RangeDone done) {
  if (const RangeDescriptor* known = router_->Locate(full_key); known != nullptr) {
    const RangeDescriptor copy = *known;
    return done(now, RangeAnswer(), copy);
  }
  LookUp(now, full_key, deadline,
         [once = WithDeadline(now, deadline, std::move(done))](
             const ClockReading& when, RangeAnswer answer, const RangeDescriptor* range) {
           if (range != nullptr) return once(when, RangeAnswer(), *range);
           if (answer.response.outcome == Outcome::kOk) {
             answer.response.outcome = Outcome::kNotFound;
             answer.response.message = "the directory names no range for the key";
           }
           once(when, std::move(answer), {});
         });
}

void MetaClient::FindRangeById(const ClockReading& now, uint64_t range_id, Instant deadline,
                               RangeDone done) {
  if (const RangeDescriptor* known = router_->Find(range_id); known != nullptr) {
    const RangeDescriptor copy = *known;
    return done(now, RangeAnswer(), copy);
  }
  RangeWalk walk;
  walk.deadline = deadline;
  walk.page = [range_id, done](const ClockReading& when, const storage::v1::MetaQueryResult& page) {
    for (const auto& range : page.ranges()) {
      if (range.range_id() != range_id) continue;
      done(when, RangeAnswer(), range);
      return false;
    }
    return true;
  };
  walk.done = [range_id, done](const ClockReading& when, RangeAnswer answer) {
    if (answer.response.outcome == Outcome::kOk) {
      answer.response.outcome = Outcome::kNotFound;
      answer.response.message = absl::StrCat("there is no range ", range_id);
    }
    done(when, std::move(answer), {});
  };
  WalkRanges(now, std::move(walk));
}

void MetaClient::AllocateRangeId(const ClockReading& now, Instant deadline, IdDone done) {
  if (next_range_id_ < range_ids_end_ && next_range_id_ > highest_absorbed_) {
    return done(now, RangeAnswer(), next_range_id_++);
  }
  storage::v1::MetaCommand command;
  command.mutable_allocate_ids()->set_range_ids(kRangeIdBlock);
  Command(now, command, /*repeatable=*/true, deadline,
          [this, done = std::move(done)](const ClockReading& when, RangeAnswer answer,
                                         storage::v1::MetaResult result) {
            if (answer.response.outcome != Outcome::kOk) return done(when, std::move(answer), 0);
            // If two blocks were taken at once, the higher one stays. The rest of the other is
            // never used.
            const uint64_t end = result.first_id() + kRangeIdBlock;
            if (end > range_ids_end_) {
              next_range_id_ = result.first_id() + 1;
              range_ids_end_ = end;
            }
            done(when, std::move(answer), result.first_id());
          });
}

void MetaClient::OnAbsorbed(RangeId range) {
  highest_absorbed_ = std::max(highest_absorbed_, range.value());
}

void MetaClient::OnOldRangeId(uint64_t range_id) {
  const bool of_this_block =
      range_id < range_ids_end_ && range_id + kRangeIdBlock >= range_ids_end_;
  if (of_this_block) next_range_id_ = range_ids_end_;
}

}  // namespace rasputin::server
