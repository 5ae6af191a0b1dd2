// See meta_client.h.
//
// One lookup serves all callers that queue behind it. Its answer holds up to 100 ranges, so a cold
// start costs a handful of reads instead of one for each request.

#include "server/front/directory/meta_client.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/route/full_key.h"
#include "api/text/reason.h"
#include "server/front/directory/cluster_version.h"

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

RangeAnswer DirectoryIsLate(const ClockReading& now, const Dispatcher& dispatcher) {
  RangeAnswer late = RefusedAnswer(Outcome::kNotLeader,
                                   "the directory (range 1) did not answer in time: try again");
  dispatcher.ExplainFailure(now, &late);
  return late;
}

const RangeDescriptor* RangeHolding(const storage::v1::MetaQueryResult& result,
                                    const std::string& full_key) {
  for (const auto& range : result.ranges()) {
    if (api::KeyInBounds(full_key, range.start_key(), range.end_key())) return &range;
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

MetaClient::MetaClient(PartList* parts, const FrontOptions* options, StorePort* store,
                       FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
                       ClusterVersion* version)
    : FrontPart(parts),
      options_(options),
      store_(store),
      counters_(counters),
      router_(router),
      dispatcher_(dispatcher),
      version_(version) {
  const storage::v1::BootstrapRecord& record = store_->manifest().bootstrap();
  const storage::v1::StoreBook& book = options_->book;
  for (const auto& range : record.ranges()) {
    if (range.range_id() == api::kMetaRangeId) meta_range_ = range;
    router_->Learn(range);
  }
  CHECK_EQ(meta_range_.range_id(), api::kMetaRangeId) << "the manifest names the meta range";
  for (const auto& store : record.stores()) router_->LearnStore(store);
  for (const auto& collection : record.collections()) router_->LearnCollection(collection);
  for (const auto& keyspace : book.keyspaces()) router_->LearnCollection(keyspace);
  if (book.stores_size() > 0) router_->ReplaceStores({book.stores().begin(), book.stores().end()});
  if (book.meta_range().generation() > meta_range_.generation()) {
    meta_range_ = book.meta_range();
    router_->Learn(meta_range_);
  }
}

const RangeDescriptor& MetaClient::MetaRange() {
  const RangeDescriptor* known = router_->Find(api::kMetaRangeId);
  if (known == nullptr) {
    router_->Learn(meta_range_);
  } else if (known->generation() > meta_range_.generation()) {
    meta_range_ = *known;
  }
  return meta_range_;
}

RangeCall MetaClient::NewCall(kv::Operation operation, const google::protobuf::MessageLite& body,
                              Instant deadline) {
  MetaRange();
  RangeCall call;
  call.operation = operation;
  call.body = absl::Cord(body.SerializeAsString());
  call.first_key = api::KeyPrefix(api::kMetaCollectionId);
  call.deadline = deadline;
  return call;
}

Task<AnswerOr<MetaClient::QueryResult>> MetaClient::Query(storage::v1::MetaQuery query,
                                                          Instant deadline) {
  ++counters_->directory_reads;
  RangeCall call = NewCall(kv::Operation::kMetaRead, query, deadline);
  call.repeatable = true;
  AnswerOr<QueryResult> result = co_await dispatcher_->Ask<QueryResult>(std::move(call));
  Learn(*result);
  co_return result;
}

Task<AnswerOr<storage::v1::MetaResult>> MetaClient::Command(storage::v1::MetaCommand command,
                                                            bool repeatable, Instant deadline) {
  // The meta range judges other commands by its version, so the raise goes first.
  if (version_->AwaitsRaise() && !command.has_raise_version()) {
    const AnswerOr<uint32_t> raised = co_await version_->Read(deadline);
    if (!raised.ok()) co_return raised;
  }
  RangeCall call = NewCall(kv::Operation::kMeta, command, deadline);
  call.mutates = true;
  call.repeatable = repeatable;
  co_return co_await dispatcher_->Ask<storage::v1::MetaResult>(std::move(call));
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
      router_->ForgetStanding(collection.id());
    } else if (collection.ready()) {
      router_->LearnCollection(collection);
    } else {
      unfinished_[collection.id()] = collection;
    }
  }
}

template <typename Row>
Task<AnswerOr<std::vector<Row>>> MetaClient::ReadRows(Instant deadline) {
  storage::v1::MetaQuery query;
  RowTraits<Row>::Ask(&query);
  query.set_limit(kPageRows);
  std::vector<Row> rows;
  while (true) {
    const AnswerOr<QueryResult> page = co_await Query(query, deadline);
    if (!page.ok()) co_return page;
    const auto& found = RowTraits<Row>::Rows(*page);
    rows.insert(rows.end(), found.begin(), found.end());
    if (!page->more() || found.empty()) co_return rows;
    query.set_from_id(RowTraits<Row>::Id(rows.back()) + 1);
  }
}

Task<AnswerOr<std::vector<StoreDescriptor>>> MetaClient::ReadStores(Instant deadline) {
  return ReadRows<StoreDescriptor>(deadline);
}

Task<AnswerOr<std::vector<Collection>>> MetaClient::ReadCollections(Instant deadline) {
  return ReadRows<Collection>(deadline);
}

Task<AnswerOr<MetaClient::QueryResult>> MetaClient::ReadRanges(std::string from, Instant deadline) {
  storage::v1::MetaQuery query;
  query.set_ranges_from(std::move(from));
  query.set_limit(kPageRows);
  return Query(std::move(query), deadline);
}

std::optional<std::string> MetaClient::NextKey(const QueryResult& page) {
  if (!page.more() || page.ranges().empty()) return std::nullopt;
  const std::string& end = page.ranges().rbegin()->end_key();
  if (end.empty()) return std::nullopt;
  return end;
}

Task<AnswerOr<Collection>> MetaClient::FindCollection(std::string name, Instant deadline) {
  if (name.empty()) name = kDefaultCollection;
  if (const Collection* known = router_->FindCollection(name)) co_return *known;
  while (true) {
    dispatcher_->Mark(range::Phase::kRouting);
    const auto read = co_await collection_reads_.Join(name, ShareCollection(name), deadline);
    if (read == nullptr) co_return DirectoryIsLate(now(), *dispatcher_);
    if (read->answer.ok()) dispatcher_->Mark(range::Phase::kOther);
    // The read may have begun before a swap or a loss that this node knows by now.
    const api::Router::Standing standing = router_->StandingOf(read->answer->id());
    const bool is_overtaken =
        read->answer.ok() && (read->answer->fence() < standing.fence ||
                              (standing.closed && read->answer->closed_by() == 0));
    if (!read->timed_out && !is_overtaken) co_return read->answer;
  }
}

Instant MetaClient::LookupDeadline(Instant deadline) const {
  const bool hurries =
      deadline == Instant::max() && dispatcher_->LacksMajority(now(), RangeId(api::kMetaRangeId));
  return hurries ? now().boot + kStreamMajorityWait : deadline;
}

Task<MetaClient::SharedRead<Collection>> MetaClient::ShareCollection(std::string name) {
  const Instant ends = now().boot + kLookupDuration;
  SharedRead<Collection> read;
  read.answer = co_await ReadCollection(std::move(name), ends);
  read.timed_out = TimedOut(now(), ends, read.answer);
  co_return read;
}

Task<AnswerOr<Collection>> MetaClient::ReadCollection(std::string name, Instant deadline) {
  if (name.empty()) name = kDefaultCollection;
  storage::v1::MetaQuery query;
  query.set_collection_name(std::string(api::NameWithoutId(name)));
  const AnswerOr<QueryResult> result = co_await Query(std::move(query), deadline);
  if (!result.ok()) co_return result;
  AnswerOr<Collection> found(result);
  if (!result->collections().empty()) *found = result->collections(0);
  if (found->id() != 0 && name != found->name() && name != api::ServedName(*found)) {
    *found = Collection();
    found.response = range::Refuse(
        Outcome::kNotFound, absl::StrCat("there is no closed collection ", PrintableName(name),
                                         ": another restore has taken over, or it was opened"));
  } else if (found->id() == 0) {
    found.response = range::Refuse(Outcome::kNotFound,
                                   absl::StrCat("there is no collection ", PrintableName(name)));
  } else if (found->dropping()) {
    found.response =
        range::Refuse(Outcome::kNotFound,
                      absl::StrCat("the collection ", PrintableName(name), " is being dropped"));
  } else if (name != api::ServedName(*found) && found->has_loss()) {
    found.response = range::Refuse(
        Outcome::kNotLeader,
        absl::StrCat("the collection ", PrintableName(name),
                     " is closed, because it has lost data: an operator must run `rasputin restore "
                     "--lost`, or accept the loss; not executed"));
  } else if (name != api::ServedName(*found)) {
    found.response = range::Refuse(
        Outcome::kNotLeader, absl::StrCat("the collection ", PrintableName(name),
                                          " is closed until its restore ends: try again, or repeat "
                                          "the restore if it has broken off; not executed"));
  } else if (!found->ready()) {
    found.response =
        range::Refuse(Outcome::kFailedPrecondition,
                      absl::StrCat(api::PhraseOf(api::Reason::kBeingCreated),
                                   ": wait, or create it again to learn what holds it up"));
  }
  co_return found;
}

Task<AnswerOr<uint64_t>> MetaClient::RaiseRevision(std::string name, uint64_t revision,
                                                   Instant deadline) {
  storage::v1::MetaCommand command;
  command.mutable_raise_revision()->set_name(std::string(api::NameWithoutId(name)));
  command.mutable_raise_revision()->set_revision(revision);
  command.mutable_raise_revision()->set_at_ms(now().wall_us / 1000);
  const auto raised = co_await Command(std::move(command), /*repeatable=*/true, deadline);
  co_return AnswerOr<uint64_t>(raised, raised->number());
}

Task<AnswerOr<RangeDescriptor>> MetaClient::FindRange(std::string full_key, Instant deadline) {
  if (const RangeDescriptor* known = router_->Locate(full_key)) co_return *known;
  co_return co_await LookUp(std::move(full_key), deadline, /*repeats=*/true);
}

void MetaClient::LookUpOnce(const std::string& full_key, Dispatcher::Found found) {
  tasks_.Spawn(LookUpFor(full_key, std::move(found)));
}

Task<> MetaClient::LookUpFor(std::string full_key, Dispatcher::Found found) {
  const auto range = co_await LookUp(std::move(full_key), Instant::max(), /*repeats=*/false);
  found(now(), range.ok() ? &*range : nullptr);
}

Task<AnswerOr<RangeDescriptor>> MetaClient::LookUp(std::string full_key, Instant deadline,
                                                   bool repeats) {
  const std::monostate any_key;
  while (true) {
    dispatcher_->Mark(range::Phase::kRouting);
    const auto read = co_await lookups_.Join(any_key, ShareLookup(full_key), deadline);
    if (read == nullptr) co_return DirectoryIsLate(now(), *dispatcher_);
    if (read->answer.ok()) dispatcher_->Mark(range::Phase::kOther);
    const RangeDescriptor* known = router_->Locate(full_key);
    if (known == nullptr) known = RangeHolding(*read->answer, full_key);
    if (known != nullptr) co_return *known;
    if (!read->answer.ok() && !(read->timed_out && repeats)) co_return read->answer;
    // Another key may lie beyond the page, so it gets a lookup of its own.
    if (read->answer.ok() && read->key == full_key) {
      co_return RefusedAnswer(Outcome::kNotFound, "the directory names no range for the key");
    }
  }
}

Task<MetaClient::SharedRead<MetaClient::QueryResult>> MetaClient::ShareLookup(
    std::string full_key) {
  storage::v1::MetaQuery query;
  query.set_ranges_from(full_key);
  query.set_limit(kLookupRows);
  const Instant ends = now().boot + kLookupDuration;
  SharedRead<QueryResult> read;
  read.key = std::move(full_key);
  read.answer = co_await Query(std::move(query), ends);
  read.timed_out = TimedOut(now(), ends, read.answer);
  co_return read;
}

Task<AnswerOr<RangeDescriptor>> MetaClient::FindRangeById(uint64_t range_id, Instant deadline) {
  if (const RangeDescriptor* known = router_->Find(range_id)) co_return *known;
  for (std::optional<std::string> from = ""; from.has_value();) {
    const AnswerOr<QueryResult> page = co_await ReadRanges(*from, deadline);
    if (!page.ok()) co_return page;
    for (const RangeDescriptor& range : page->ranges()) {
      if (range.range_id() == range_id) co_return range;
    }
    from = NextKey(*page);
  }
  co_return RefusedAnswer(Outcome::kNotFound, absl::StrCat("there is no range ", range_id));
}

Task<AnswerOr<uint64_t>> MetaClient::AllocateRangeId(Instant deadline) {
  if (next_range_id_ < range_ids_end_ && next_range_id_ > highest_absorbed_) {
    co_return next_range_id_++;
  }
  storage::v1::MetaCommand command;
  command.mutable_allocate_ids()->set_range_ids(kRangeIdBlock);
  const auto block = co_await Command(std::move(command), /*repeatable=*/true, deadline);
  if (!block.ok()) co_return block;
  // If two blocks were taken at once, the higher one stays. The rest of the other is never used.
  if (const uint64_t end = block->first_id() + kRangeIdBlock; end > range_ids_end_) {
    next_range_id_ = block->first_id() + 1;
    range_ids_end_ = end;
  }
  co_return block->first_id();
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
