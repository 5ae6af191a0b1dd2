// The commands `range ls`, `describe`, `split` and `merge`, and `lease transfer`.
//
// None of them changes which stores have a replica; member_commands.cc does that.

#include <algorithm>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "api/text/amounts.h"
#include "client/admin.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/load_text.h"
#include "client/cli/context/placement_labels.h"
#include "client/cli/context/records.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using type::v1::RangeDescriptor;

constexpr uint32_t kLoadsShown = 1000;

// Of the ranges that the store leads, as far as it knows them.
void AddSizes(const type::v1::StoreLoad& store, std::map<uint64_t, uint64_t>* sizes) {
  for (int i = 0; i < std::min(store.led_range_ids_size(), store.led_bytes_size()); ++i) {
    if (store.led_bytes(i) != 0) (*sizes)[store.led_range_ids(i)] = store.led_bytes(i);
  }
}

}  // namespace

int RangeLs(const Context& context) {
  Admin admin(context.options);
  const auto routes = admin.ListRanges(context.line.Text("collection"));
  if (!routes.ok()) return context.Fail(routes.status(), false);
  const auto collections = admin.ListCollections();
  if (!collections.ok()) return context.Fail(collections.status(), false);
  std::map<uint64_t, std::string> names = {{api::kMetaCollectionId, "(meta)"}};
  for (const auto& one : collections->collections()) names[one.id()] = one.name();

  // The ranges are listed even if their loads cannot be told.
  std::map<uint64_t, type::v1::RangeLoad> loads;
  std::map<uint64_t, uint64_t> sizes;  // In bytes, of those without load, too.
  if (const auto response = admin.ListLoads(kLoadsShown); response.ok()) {
    for (const auto& one : response->ranges()) {
      loads[one.load().range_id()] = one.load();
      if (!one.load().size_unknown()) sizes[one.load().range_id()] = one.load().size_bytes();
    }
    for (const auto& store : response->stores()) AddSizes(store.load(), &sizes);
  }

  return context.Print(ListOf(*routes, [&](const admin::v1::RangeRoute& route) {
    const RangeDescriptor& range = route.range();
    const std::string name = range.vacant() ? "(vacant)" : names[range.collection_id()];
    const auto size = sizes.find(range.range_id());
    const bool sized = size != sizes.end();
    const auto load = loads.find(range.range_id());
    const bool busy = load != loads.end();
    return RangeColumns(range, context.hex())
        .Add("COLLECTION", "collection", name, name)
        .Add("LEADER", "leader_store_id", route.leader_store_id(), OrDash(route.leader_store_id()))
        .Add("SIZE", "size_bytes", sized ? Json(size->second) : Json(),
             sized ? api::SizeText(size->second) : "-")
        .Add("REQUESTS/S", "load", busy ? LoadColumns(load->second).json() : Json(),
             busy ? RateText(load->second.reads_per_second() + load->second.writes_per_second())
                  : "-")
        .Cell("AGE", busy ? TimeText(load->second.age_seconds()) : "-")
        .Keep({"RANGE", "COLLECTION", "START", "END", "GENERATION", "LEADER", "STORES", "SIZE",
               "REQUESTS/S", "AGE"});
  }));
}

int RangeDescribe(const Context& context) {
  const absl::StatusOr<uint64_t> range_id = context.line.OperandNumber(0, "RANGE");
  if (!range_id.ok()) return context.FailUsage(range_id.status());
  const auto response = Admin(context.options).DescribeRange(*range_id);
  if (!response.ok()) return context.Fail(response.status(), false);
  return context.Print(ReportColumns(*response, context.hex(), Context::NowMs()).Description());
}

int RangeSplit(const Context& context) {
  const absl::StatusOr<std::string> key = BytesOf(context.line.Operand(0), context.hex(), "KEY");
  if (!key.ok()) return context.FailUsage(key.status());
  if (key->empty()) return context.FailUsage(absl::InvalidArgumentError("KEY must not be empty"));
  admin::v1::SplitRangeRequest request;
  request.set_collection(context.line.Text("collection"));
  request.set_split_key(*key);
  const auto response = Admin(context.options).SplitRange(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json;
  json["split"] = response->has_left();
  if (response->has_left()) json["left"] = RangeColumns(response->left()).json();
  json["right"] = RangeColumns(response->right()).json();
  const uint64_t right = response->right().range_id();
  context.Write(json, response->has_left()
                          ? absl::StrCat("range ", response->left().range_id(),
                                         " ends where the new range ", right, " begins\n")
                          : absl::StrCat("range ", right, " begins there already\n"));
  return kDone;
}

int RangeMerge(const Context& context) {
  const absl::StatusOr<uint64_t> range_id = context.line.OperandNumber(0, "RANGE");
  if (!range_id.ok()) return context.FailUsage(range_id.status());
  uint64_t right_id = 0;
  if (!context.line.Operand(1).empty()) {
    const absl::StatusOr<uint64_t> named = context.line.OperandNumber(1, "RIGHT");
    if (!named.ok()) return context.FailUsage(named.status());
    right_id = *named;
  }
  const auto response = Admin(context.options).MergeRanges(*range_id, right_id);
  if (!response.ok()) {
    const int code = context.Fail(response.status(), true);
    if (OutcomeIsUnknown(response.status()) && right_id == 0) {
      context.Note(
          "look with `rasputin range ls` before repeating it: a repetition absorbs the next "
          "neighbour");
    }
    return code;
  }
  context.Write(RangeColumns(response->range()).json(),
                absl::StrCat("range ", *range_id,
                             " now holds its right neighbour's keys too, at "
                             "generation ",
                             response->range().generation(), "\n"));
  return kDone;
}

int LeaseTransfer(const Context& context) {
  const absl::StatusOr<uint64_t> range_id = context.line.OperandNumber(0, "RANGE");
  if (!range_id.ok()) return context.FailUsage(range_id.status());
  const absl::StatusOr<uint64_t> store_id = context.line.OperandNumber(1, "STORE");
  if (!store_id.ok()) return context.FailUsage(store_id.status());
  const auto response = Admin(context.options).TransferLease(*range_id, *store_id);
  if (absl::IsDeadlineExceeded(response.status())) {
    // It was asked for, and the target may become leader after all.
    return context.Fail(OutcomeUnknownError(std::string(response.status().message())), true);
  }
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json;
  json["range_id"] = *range_id;
  json["leader_store_id"] = response->route().leader_store_id();
  context.Write(json, absl::StrCat("range ", *range_id, " is led by store ",
                                   response->route().leader_store_id(), "\n"));
  NoteIfTransferWillNotLast(context, response->route().range(), *store_id);
  return kDone;
}

}  // namespace rasputin::client
