// See bucket_folder.h.

#include "client/cli/storage/bucket_folder.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "api/text/reason.h"
#include "client/cli/storage/s3/object_swap.h"

namespace rasputin::client::storage {
namespace {

constexpr size_t kBatchKeysMax = 1000;  // This is the limit of DeleteObjects.

// Leaves only the codes that Storage promises.
absl::Status Plain(const absl::Status& status) {
  if (status.ok() || absl::IsUnavailable(status) || absl::IsCancelled(status) ||
      absl::IsAlreadyExists(status))
    return status;
  return api::Restated(status, absl::StatusCode::kFailedPrecondition, status.message());
}

void AddNames(const XmlElement& page, const std::string& prefix, std::vector<std::string>* names) {
  const bool is_encoded = page["EncodingType"].text == "url";
  for (const XmlElement& entry : page.children) {
    if (entry.name != "Contents" && entry.name != "CommonPrefixes") continue;
    std::string key = entry[entry.name == "Contents" ? "Key" : "Prefix"].text;
    if (is_encoded) key = DecodeField(key);
    absl::string_view name = key;
    // Consoles make an object with the prefix itself as its key, to show an empty folder.
    if (absl::ConsumePrefix(&name, prefix) && !name.empty()) names->emplace_back(name);
  }
}

}  // namespace

BucketFolder::BucketFolder(std::shared_ptr<Bucket> bucket, std::string prefix)
    : bucket_(std::move(bucket)), prefix_(std::move(prefix)) {}

std::unique_ptr<Storage> BucketFolder::Child(const std::string& name) const {
  return std::make_unique<BucketFolder>(bucket_,
                                        absl::StrCat(prefix_, absl::StripSuffix(name, "/"), "/"));
}

absl::Status BucketFolder::ServerFault(absl::string_view fault) const {
  return absl::FailedPreconditionError(
      absl::StrCat("the server of ", absl::Utf8SafeCEscape(location()), " ", fault,
                   "; check AWS_ENDPOINT_URL, or update the server"));
}

absl::StatusOr<std::vector<std::string>> BucketFolder::ListAfter(const std::string& prefix,
                                                                 const std::string& after) {
  BucketRequest request("GET", "list", prefix_);
  request.result = std::string("ListBucketResult");
  request.query = {{"list-type", "2"},
                   {"prefix", prefix_ + prefix},
                   {"delimiter", "/"},
                   {"encoding-type", "url"}};
  if (!after.empty()) request.query.emplace("start-after", prefix_ + after);
  std::vector<std::string> names;
  std::set<std::string> tokens;
  while (true) {
    const absl::StatusOr<BucketAnswer> page = bucket_->Send(request);
    if (!page.ok()) return Plain(page.status());
    AddNames(page->document, prefix_, &names);
    // A page may be short or empty without being the last.
    if (page->document["IsTruncated"].text != "true") break;
    const std::string token = page->document["NextContinuationToken"].text;
    if (token.empty() || !tokens.insert(token).second) return ServerFault("cannot continue a list");
    request.query["continuation-token"] = token;
  }
  std::erase_if(names, [&after](const std::string& name) { return name <= after; });
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

absl::StatusOr<std::string> BucketFolder::Read(const std::string& name, uint64_t offset,
                                               uint64_t bytes_max) {
  offset = std::min<uint64_t>(offset, std::numeric_limits<int64_t>::max() / 2);
  // A range cannot be empty. One beyond the limit makes too long an object an error.
  const uint64_t bytes = std::clamp<uint64_t>(bytes_max, 1, kAnswerBytesMax + 1);
  BucketRequest request("GET", "read", prefix_ + name);
  request.headers["range"] = absl::StrCat("bytes=", offset, "-", offset + bytes - 1);
  absl::StatusOr<BucketAnswer> answer = bucket_->Send(request);
  if (absl::IsOutOfRange(answer.status())) return std::string();

  if (!answer.ok()) return answer.status();
  std::string& body = answer->body;
  if (answer->status != 206) {
    body.erase(0, offset);  // HTTP lets a server ignore the range.
  } else {
    const uint64_t end = offset + body.size();
    const std::string range = FieldOf(answer->headers, "content-range");
    if (!absl::StartsWith(range, absl::StrCat("bytes ", offset, "-")) ||
        (body.size() < bytes && !absl::EndsWith(range, absl::StrCat("/", end)))) {
      return ServerFault("sends the wrong part of a file");
    }
  }
  if (body.size() > bytes_max) body.resize(bytes_max);
  return std::move(body);
}

absl::Status BucketFolder::Write(const std::string& name, absl::string_view bytes) {
  BucketRequest request("PUT", "write", prefix_ + name);
  request.body = bytes;
  return Plain(bucket_->Send(request).status());
}

absl::Status BucketFolder::Swap(const std::string& name, const std::optional<std::string>& expected,
                                absl::string_view bytes) {
  return Plain(SwapObject(bucket_.get(), prefix_ + name, expected, bytes));
}

absl::Status BucketFolder::SendRemoval(const BucketRequest& request) {
  const absl::Status status = bucket_->Send(request).status();
  return absl::IsNotFound(status) ? absl::OkStatus() : status;
}

absl::Status BucketFolder::RemoveBatch(const std::vector<std::string>& names) {
  std::string body = R"(<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)";
  for (const std::string& name : names) {
    const std::string key = absl::StrReplaceAll(
        prefix_ + name,
        {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\r", "&#13;"}, {"\n", "&#10;"}});
    absl::StrAppend(&body, "<Object><Key>", key, "</Key></Object>");
  }
  body += "<Quiet>true</Quiet></Delete>";
  BucketRequest request("POST", "remove files of", prefix_);
  request.query.emplace("delete", "");
  request.result = std::string("DeleteResult");
  request.body = body;
  absl::Status status = SendRemoval(request);
  if (!absl::IsUnimplemented(status)) return status;
  for (const std::string& name : names) {
    status = SendRemoval(BucketRequest("DELETE", "remove", prefix_ + name));
    if (!status.ok()) break;
  }
  return status;
}

absl::Status BucketFolder::Remove(const std::vector<std::string>& names) {
  std::vector<std::string> batch;
  for (const std::string& name : names) {
    batch.push_back(name);
    if (batch.size() < kBatchKeysMax && &name != &names.back()) continue;
    if (const absl::Status removed = RemoveBatch(batch); !removed.ok()) return Plain(removed);
    batch.clear();
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::storage
