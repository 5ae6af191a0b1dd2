// Walks through local folders and puts their files; see object_trees.h.
//
// Links are followed. An empty folder becomes an empty object whose name ends in a slash.

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cli/commands/collections/local_file.h"
#include "client/cli/commands/collections/object_paths.h"
#include "client/cli/commands/collections/object_trees.h"
#include "client/cli/commands/collections/transfer_pool.h"
#include "client/cli/context/interrupt.h"
#include "client/objects.h"
#include "google/protobuf/util/message_differencer.h"

namespace rasputin::client {
namespace {

// The nodes have the same limit. Here it also bounds the depth of the walk.
constexpr size_t kObjectNameBytesMax = 1024;

class TreeUpload {
 public:
  TreeUpload(const Context& context, object::v1::PutRequest request, size_t parallel)
      : objects_(context.options),
        request_(std::move(request)),
        pool_(context, TransferPool::kPut, parallel) {}

  // `name` is for a file, and `prefix` for the contents of a folder.
  void Add(const std::string& path, const std::string& name, const std::string& prefix) {
    if (IsDraftName(LastPart(path)))
      return Refuse(path, "it belongs to an unfinished download: finish that, or remove it");
    struct stat file = {};
    if (stat(path.c_str(), &file) != 0) return Fail(path, LocalFileError("read", path));
    const size_t size = (S_ISDIR(file.st_mode) ? prefix : name).size();
    if (size > kObjectNameBytesMax) {
      return Refuse(path, absl::StrCat("its name would have ", size, " bytes, and at most ",
                                       kObjectNameBytesMax, " are allowed: shorten it"));
    }
    if (S_ISDIR(file.st_mode)) return AddFolder(path, prefix, {file.st_dev, file.st_ino});
    if (!S_ISREG(file.st_mode)) return Refuse(path, "it is a device, pipe or socket: put it alone");
    pool_.Add({path, name, static_cast<uint64_t>(file.st_size),
               [this, path, name](const TransferPool::OnProgress& on_progress) {
                 return PutOne(path, name, on_progress);
               }});
  }

  TransferPool& pool() { return pool_; }

 private:
  using FolderId = std::pair<dev_t, ino_t>;

  void Fail(const std::string& path, const absl::Status& error) {
    pool_.Report(path, TransferResult::Failed(error));
  }
  void Refuse(const std::string& path, absl::string_view why) {
    Fail(path, absl::InvalidArgumentError(why));
  }

  void AddFolder(const std::string& path, const std::string& prefix, const FolderId& id) {
    if (std::find(above_.begin(), above_.end(), id) != above_.end())
      return Refuse(path, "it is a link to a folder above it: remove the link");
    std::vector<std::string> parts;
    std::error_code error;
    for (std::filesystem::directory_iterator entry(path, error), end; !error && entry != end;
         entry.increment(error)) {
      parts.push_back(entry->path().filename());
    }
    if (error) return Fail(path, LocalFileError("read", path, error.value()));
    if (parts.empty() && !prefix.empty()) {
      pool_.Add({AsFolder(path), prefix, 0, [this, prefix](const TransferPool::OnProgress&) {
                   return PutEmptyFolder(prefix);
                 }});
    }
    std::sort(parts.begin(), parts.end());
    above_.push_back(id);
    for (const std::string& part : parts) {
      if (pool_.stopped()) break;
      Add(AsFolder(path) + part, prefix + part, absl::StrCat(prefix, part, "/"));
    }
    above_.pop_back();
  }

  // Returns the object if a put of this many bytes would change at most those bytes. A user who may
  // only write gets none.
  std::optional<object::v1::ObjectInfo> FindAlike(const std::string& name, uint64_t size,
                                                  absl::Status* outage) {
    if (request_.options().expires_after_ms() != 0) return std::nullopt;
    object::v1::StatRequest request;
    request.set_collection(request_.collection());
    request.set_name(name);
    const auto found = objects_.Stat(request);
    if (!found.ok() && ExitCodeOf(found.status(), false) == kNotReached) *outage = found.status();
    if (!found.ok() || !found->has_info()) return std::nullopt;
    const object::v1::ObjectInfo& info = found->info();
    const bool alike = info.size() == size && info.expires() == 0 &&
                       google::protobuf::util::MessageDifferencer::Equals(
                           info.attributes(), request_.options().attributes());
    return alike ? std::optional(info) : std::nullopt;
  }

  // Files whose pages end in their own CRC-32C all have the same one. A time proves nothing either,
  // because a file or a folder above it may have been moved into place.
  bool HasSameBytes(const LocalFile& file, const object::v1::ObjectInfo& info) {
    object::v1::GetRequest request;
    request.set_collection(request_.collection());
    request.set_name(info.name());
    request.set_version(info.version());
    off_t offset = 0;
    std::string own;
    const auto compare = [&](const object::v1::ObjectInfo&, absl::string_view bytes) {
      own.resize(bytes.size());
      const bool is_same = pread(file.fd(), own.data(), own.size(), offset) == std::ssize(own) &&
                           absl::string_view(own) == bytes && Interrupt::signal() == 0;
      offset += std::ssize(own);
      return is_same ? absl::OkStatus() : absl::CancelledError();
    };
    return objects_.Get(request, compare).ok() && static_cast<uint64_t>(offset) == info.size();
  }

  TransferResult PutOne(const std::string& path, const std::string& name,
                        const TransferPool::OnProgress& on_progress) {
    const LocalFile file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    struct stat facts = {};
    if (!file.is_open() || fstat(file.fd(), &facts) != 0)
      return TransferResult::Failed(LocalFileError("read", path));
    absl::Status outage;
    const auto there = FindAlike(name, static_cast<uint64_t>(facts.st_size), &outage);
    if (!outage.ok()) return TransferResult::FailedInCluster(outage, false);
    if (there.has_value() && file.Checksum() == there->crc32c() && HasSameBytes(file, *there))
      return TransferResult::Unchanged();
    return ResultOf(objects_.PutFile(RequestFor(name), file.fd(), on_progress));
  }

  TransferResult PutEmptyFolder(const std::string& name) {
    absl::Status outage;
    if (FindAlike(name, 0, &outage).has_value()) return TransferResult::Unchanged();
    if (!outage.ok()) return TransferResult::FailedInCluster(outage, false);
    return ResultOf(objects_.Put(RequestFor(name)));
  }

  object::v1::PutRequest RequestFor(const std::string& name) const {
    object::v1::PutRequest request = request_;
    request.set_name(name);
    return request;
  }

  static TransferResult ResultOf(const absl::StatusOr<object::v1::PutResponse>& response) {
    if (!response.ok()) return TransferResult::FailedInCluster(response.status(), true);
    if (response->success()) return {};
    return {kNo, absl::StrCat("it was not put: the object has version ", response->version())};
  }

  Objects objects_;
  const object::v1::PutRequest request_;
  std::vector<FolderId> above_;
  TransferPool pool_;  // Its threads use the other members.
};

}  // namespace

int PutTree(const Context& context, const object::v1::PutRequest& request,
            const TreeOperands& operands) {
  TreeUpload upload(context, request, operands.parallel);
  const std::string folder = AsFolder(operands.target);
  for (const std::string& source : operands.sources) {
    if (upload.pool().stopped()) break;
    upload.Add(source, folder + LastPart(source),
               folder + PlaceOfFolder(source, operands.target, operands.sources.size() == 1));
  }
  return upload.pool().Finish();
}

}  // namespace rasputin::client
